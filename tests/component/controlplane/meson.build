test(
  'component-controlplane',
  executable(
    'component-controlplane',
    [
      'cluster_routes_test.cpp',
      'fib_maintenance_test.cpp',
      'patterns_test.cpp',
    ],
    dependencies: [controlplane, eal_fixture, gtest_main],
  ),
  suite: 'component',
  protocol: 'gtest',
)
# A program of its own: EAL gets just the memory that the plan asks for.
test(
  'component-memory-plan',
  executable(
    'component-memory-plan',
    [
      'memory_plan_test.cpp',
    ],
    dependencies: [controlplane, eal_fixture, gtest_main],
  ),
  suite: 'component',
  protocol: 'gtest',
)
