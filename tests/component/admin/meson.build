test(
  'component-router',
  executable(
    'component-router',
    [
      'admin_golden_test.cpp',
      'admin_socket_test.cpp',
      'posthastectl_test.cpp',
      'reload_keys_test.cpp',
    ],
    cpp_args: '-fno-access-control', # reload_keys_test compares the private copies of settings
    dependencies: [eal_fixture, gtest_main, live_router, programs],
  ),
  depends: posthastectl,
  env: {
    'POSTHASTECTL': posthastectl.full_path(),
    'POSTHASTE_GOLDEN': meson.project_source_root() / 'tests' / 'golden',
  },
  suite: 'component',
  priority: 1,
  protocol: 'gtest',
)
