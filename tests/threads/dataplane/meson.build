test(
  'threads-dataplane',
  executable(
    'threads-dataplane',
    [
      'capability_test.cpp',
      'idle_wait_test.cpp',
      'policy_test.cpp',
      'recording_test.cpp',
      'ring_test.cpp',
      'worker_test.cpp',
    ],
    dependencies: [eal_fixture, gtest_main, pipeline, ring_router, threads],
  ),
  suite: 'threads',
  protocol: 'gtest',
)
