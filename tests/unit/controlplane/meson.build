test(
  'unit-admin',
  executable(
    'unit-admin',
    [
      'admin/admin_session_test.cpp',
      'admin/change_event_test.cpp',
      'admin/change_log_test.cpp',
      'admin/command_tree_test.cpp',
      'admin/event_stream_test.cpp',
      'cluster/address_check_test.cpp',
      'cluster/cluster_alarm_test.cpp',
      'cluster/cluster_commands_test.cpp',
      'cluster/cluster_text_test.cpp',
      'cluster/fake_cluster.cpp',
      'command/event_log_test.cpp',
      'monitoring/health_test.cpp',
      'monitoring/open_metrics_test.cpp',
      'monitoring/rates_test.cpp',
      'monitoring/stall_watch_test.cpp',
      'routes/top_talkers_test.cpp',
      'start_check_test.cpp',
    ],
    dependencies: [gtest_main, router],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
test(
  'unit-controlplane',
  executable(
    'unit-controlplane',
    [
      'agents/registrar_leave_test.cpp',
      'agents/registrar_patterns_test.cpp',
      'agents/registrar_query_test.cpp',
      'agents/registrar_test.cpp',
      'identity/holder_probe_test.cpp',
      'neighbours/hold_queue_test.cpp',
      'neighbours/neighbour_frames_test.cpp',
      'neighbours/neighbours_hold_test.cpp',
      'neighbours/neighbours_test.cpp',
      'routes/path_tests_test.cpp',
      'routes/route_waits_test.cpp',
      'routes/router_table_test.cpp',
      'shared_address/advertisement_test.cpp',
      'shared_address/shared_addresses_test.cpp',
      'shared_address/virtual_router_test.cpp',
      'trace/tracing_test.cpp',
    ],
    dependencies: [controlplane, gtest_main, test_frames],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
test(
  'unit-start',
  executable(
    'unit-start',
    [
      'admin/lookup_report_test.cpp',
      'agents/places_test.cpp',
      'agents/share_reports_test.cpp',
      'checksum_alarm_test.cpp',
      'config/memory_plan_test.cpp',
      'memory/hugepages_test.cpp',
      'memory/machine_memory_test.cpp',
      'memory/memory_caps_test.cpp',
      'memory/table_alarm_test.cpp',
      'process/builder_test.cpp',
      'process/eal_test.cpp',
      'process/instance_test.cpp',
      'routes/warm_list_test.cpp',
    ],
    dependencies: [controlplane, dpdk, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)

test(
  'unit-policies',
  executable(
    'unit-policies',
    [
      'policy/policies_test.cpp',
      'policy/policy_rules_test.cpp',
      'reload_test.cpp',
    ],
    dependencies: [controlplane, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)

# The configuration, and what reads files of the source tree.
test(
  'unit-config',
  executable(
    'unit-config',
    [
      'config/config_compare_test.cpp',
      'config/config_print_test.cpp',
      'config/config_test.cpp',
      'config/endpoint_text_test.cpp',
      'config/ini_scan_test.cpp',
      'config/near_word_test.cpp',
      'config/queue_owners_test.cpp',
      'options_test.cpp',
      'process/drain_test.cpp',
      'process/log_test.cpp',
      'process/log_writer_test.cpp',
    ],
    cpp_args: '-DPOSTHASTE_SOURCE="@0@"'.format(meson.project_source_root()),
    dependencies: [controlplane, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
