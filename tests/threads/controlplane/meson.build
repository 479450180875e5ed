# Meant for a build with -Db_sanitize=thread; plainly they check the same, less sharply.
test(
  'threads-controlplane',
  executable(
    'threads-controlplane',
    ['builder_test.cpp', 'control_calls_test.cpp'],
    dependencies: [controlplane, gtest_main, monitoring, threads],
  ),
  suite: 'threads',
  protocol: 'gtest',
  env: {'TSAN_OPTIONS': 'suppressions=' + meson.project_source_root() / 'tests/tsan.supp'},
  timeout: 120,
)
