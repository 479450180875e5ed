test(
  'unit-cluster',
  executable(
    'unit-cluster',
    [
      'backoff_test.cpp',
      'claims_clock_test.cpp',
      'cluster_options_test.cpp',
      'keyring_file_test.cpp',
      'keyring_writer_test.cpp',
      'member_streams_test.cpp',
      'routers_test.cpp',
      'seed_names_test.cpp',
      'sockets_test.cpp',
      'watch_test.cpp',
    ],
    dependencies: [cluster, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
test(
  'unit-cluster-routes',
  executable(
    'unit-cluster-routes',
    [
      'agent_queue_test.cpp',
      'cluster_routes_members_test.cpp',
      'cluster_routes_holder_test.cpp',
      'cluster_routes_resolve_test.cpp',
      'cluster_routes_start_test.cpp',
      'cluster_routes_test.cpp',
    ],
    dependencies: [controlplane, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
