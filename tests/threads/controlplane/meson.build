# Meant for a build with -Db_sanitize=thread; plainly they check the same, less sharply.
test(
  'threads-controlplane',
  executable(
    'threads-controlplane',
    [
      'builder_test.cpp',
      'control_calls_test.cpp',
      # Not their libraries, which would be compiled with the sanitizer for these few files.
      '../../../controlplane/monitoring/control_calls.cpp',
      '../../../controlplane/process/builder.cpp',
      '../../../controlplane/process/thread_cpus.cpp',
    ],
    include_directories: root,
    dependencies: [gtest_main, nlohmann_json, threads],
  ),
  suite: 'threads',
  protocol: 'gtest',
)
