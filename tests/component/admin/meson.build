test(
  'component-operations',
  executable(
    'component-operations',
    [
      'admin_golden_test.cpp',
    ],
    dependencies: [eal_fixture, gtest_main, live_router],
  ),
  env: {'POSTHASTE_GOLDEN': meson.project_source_root() / 'tests' / 'golden'},
  suite: 'component',
  protocol: 'gtest',
  timeout: 60,
)
test(
  'component-reload',
  executable(
    'component-reload',
    [
      'reload_keys_test.cpp',
    ],
    cpp_args: '-fno-access-control', # it compares the private copies of settings
    dependencies: [eal_fixture, gtest_main, live_router],
  ),
  suite: 'component',
  protocol: 'gtest',
  timeout: 300,
)
test(
  'component-admin',
  executable(
    'component-admin',
    [
      'admin_socket_test.cpp',
    ],
    dependencies: [controlplane, gtest_main],
  ),
  suite: 'component',
  protocol: 'gtest',
)
test(
  'component-posthastectl',
  executable(
    'component-posthastectl',
    [
      'posthastectl_test.cpp',
    ],
    dependencies: [eal_fixture, gtest_main, live_router, programs],
  ),
  depends: posthastectl,
  env: {'POSTHASTECTL': posthastectl.full_path()},
  suite: 'component',
  protocol: 'gtest',
  timeout: 120,
)
