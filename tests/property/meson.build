test(
  'property-controlplane',
  executable(
    'property-controlplane',
    [
      'identity_property_test.cpp',
      'numa_property_test.cpp',
      'config_roundtrip_test.cpp',
      'rule_spelling_property_test.cpp',
    ],
    dependencies: [controlplane, crypto, gtest_main, rapidcheck, test_frames],
  ),
  env: property_runs,
  suite: 'property',
  protocol: 'gtest',
)
test(
  'property-frame',
  executable(
    'property-frame',
    [
      'frame_property_test.cpp',
    ],
    dependencies: [gtest_main, rapidcheck, routing, test_frames],
  ),
  env: property_runs,
  suite: 'property',
  protocol: 'gtest',
)
