test(
  'component-bench',
  executable(
    'component-bench',
    [
      'bench_forward_test.cpp',
      'bench_lookup_test.cpp',
      'bench_policy_test.cpp',
    ],
    dependencies: [gtest_main, nlohmann_json, programs],
    include_directories: root,
  ),
  depends: posthaste_bench,
  env: {'POSTHASTE_BENCH': posthaste_bench.full_path()},
  suite: 'benchmark',
  protocol: 'gtest',
)
