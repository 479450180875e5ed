test(
  'component-routing',
  executable(
    'component-routing',
    [
      'cache_admission_test.cpp',
      'capability_index_test.cpp',
      'crc_flood_test.cpp',
      'fib_rekey_test.cpp',
      'fib_test.cpp',
      'resolver_announce_test.cpp',
      'resolver_test.cpp',
      'route_table_test.cpp',
    ],
    dependencies: [crc_colliding_ids, eal_fixture, gtest_main, routing],
  ),
  suite: 'component',
  priority: 1,  # long programs begin first
  protocol: 'gtest',
)
# It asks jemalloc what was taken; a sanitizer's allocator stands in its place.
if get_option('b_sanitize') == 'none'
  test(
    'component-memory-estimate',
    executable(
      'component-memory-estimate',
      [
        'memory_estimate_test.cpp',
      ],
      dependencies: [dependency('jemalloc'), dpdk, eal_fixture, gtest_main, routing],
    ),
    suite: 'memory',
    protocol: 'gtest',
  )
endif
