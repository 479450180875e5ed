# A card that asks for resets, under a whole router. It defines a function of DPDK itself.
test(
  'sim-device-reset',
  executable(
    'device_reset_test',
    'device_reset_test.cpp',
    dependencies: [eal_fixture, gtest_main, live_router],
  ),
  suite: 'sim',
  protocol: 'gtest',
)
