test(
  'property-routing',
  executable(
    'property-routing',
    [
      'pattern_directory_property_test.cpp',
      'pattern_property_test.cpp',
      'policy_property_test.cpp',
      'possible_choices_test.cpp',
      'provider_routers_property_test.cpp',
      'provider_set_property_test.cpp',
      'provider_updates_test.cpp',
      'rib_property_test.cpp',
    ],
    include_directories: root,
    dependencies: [routing, gtest_main, rapidcheck],
  ),
  suite: 'property',
  protocol: 'gtest',
  env: property_runs,
)
# Much to compute: every order of steps in models of what threads share, ids by the hundred
# thousand, 50 000 patterns.
property_large = executable(
  'property-large',
  [
    'key_hash_statistics_test.cpp',
    'next_hop_interleavings_test.cpp',
    'pattern_counts_test.cpp',
    'slot_interleavings_test.cpp',
    'tenant_parts_test.cpp',
  ],
  include_directories: root,
  dependencies: [gtest_main_optimized, routing],
)
test('property-large', property_large, suite: 'property', protocol: 'gtest')
