rapidcheck = compiler.find_library('rapidcheck')

test(
  'property-frame',
  executable(
    'property-frame',
    [
      'frame_property_test.cpp',
    ],
    include_directories: root,
    dependencies: [gtest_main, rapidcheck, routing, test_frames],
  ),
  env: property_runs,
  suite: 'property',
  protocol: 'gtest',
)
test(
  'property-config',
  executable(
    'property-config',
    ['config_roundtrip_test.cpp'],
    dependencies: [controlplane, gtest_main],
  ),
  suite: 'property',
  protocol: 'gtest',
)
test(
  'property-numa',
  executable(
    'property-numa',
    ['numa_property_test.cpp'],
    dependencies: [controlplane, gtest_main, rapidcheck],
  ),
  env: property_runs,
  suite: 'property',
  protocol: 'gtest',
)
test(
  'property-identity',
  executable(
    'property-identity',
    ['identity_property_test.cpp'],
    dependencies: [controlplane, crypto, gtest_main, test_frames],
  ),
  suite: 'property',
  protocol: 'gtest',
)
