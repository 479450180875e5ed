test(
  'unit-selftest',
  executable(
    'unit-selftest',
    [
      'checks_test.cpp',
      'child_test.cpp',
      'facts_test.cpp',
      'plan_test.cpp',
      'probe_test.cpp',
    ],
    dependencies: [selftest_checks, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
