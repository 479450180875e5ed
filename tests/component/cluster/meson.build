test(
  'component-cluster',
  executable(
    'component-cluster',
    [
      'cluster_test.cpp',
      'route_links_test.cpp',
    ],
    dependencies: [gtest_main, router],
  ),
  suite: 'component',
  protocol: 'gtest',
)
