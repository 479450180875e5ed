# Meant for a build with -Db_sanitize=thread; plainly they check the same, less sharply.
threads_routing = executable(
  'threads-routing',
  [
    'fib_test.cpp',
    'pattern_directory_test.cpp',
    'published_test.cpp',
    'resolver_test.cpp',
  ],
  include_directories: root,
  dependencies: [eal_fixture, gtest_main, routing, threads],
)
test(
  'threads-routing',
  threads_routing,
  suite: 'threads',
  protocol: 'gtest',
)
