test(
  'unit-ports',
  executable(
    'unit-ports',
    [
      'ports/driver_check_test.cpp',
      'ports/drivers_test.cpp',
      'ports/interface_watch_test.cpp',
      'ports/local_addresses_test.cpp',
      'ports/reconnect_test.cpp',
      'ports/transmit_rings_test.cpp',
      'ports/vdev_test.cpp',
      'trains/train_test.cpp',
    ],
    cpp_args: '-DPOSTHASTE_SOURCE="@0@"'.format(meson.project_source_root()),
    dependencies: [ports, gtest_main, test_frames],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
# It defines functions of DPDK itself, so it is a program of its own.
test(
  'unit-cards',
  executable('unit-cards', 'ports/card_test.cpp', dependencies: [ports, gtest_main]),
  suite: 'unit',
  protocol: 'gtest',
)
test(
  'unit-dataplane',
  executable(
    'unit-dataplane',
    [
      'burst/lane_mask_test.cpp',
      'burst/tx_backlog_test.cpp',
      'overload/shed_budget_test.cpp',
      'poll_time_test.cpp',
      'stages/conservation_test.cpp',
      'stages/frames_test.cpp',
      'stages/misrouted_test.cpp',
      'stages/name_check_test.cpp',
      'stages/detours_test.cpp',
      'stages/path_tests_test.cpp',
      'stages/punt_test.cpp',
      'stages/resolve_test.cpp',
      'stages/ask_routers_test.cpp',
      'stages/verdicts_test.cpp',
      'vlans/vlan_sorter_test.cpp',
    ],
    dependencies: [gtest_main, pipeline, test_frames],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
