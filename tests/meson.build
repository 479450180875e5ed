gtest = dependency('gtest', main: false)
gtest_main = dependency('gtest', main: true)
rapidcheck = compiler.find_library('rapidcheck')

# Under a sanitizer RapidCheck's cases take the longer the more there are: its fake stacks grow.
property_runs = {
  'RC_PARAMS': 'max_success=' + (get_option('b_sanitize') == 'none' ? '2000' : '300'),
}

subdir('support')
subdir('unit/routing')
subdir('unit/dataplane')
subdir('unit/gossip/seal')
subdir('unit/gossip/membership')
subdir('unit/gossip/claims')
subdir('unit/controlplane')
subdir('unit/controlplane/cluster')
subdir('unit/controlplane/store')
subdir('unit/tools')
subdir('property/routing')
subdir('property/gossip')
subdir('component/admin')
subdir('component/cluster')
subdir('component/controlplane')
subdir('component/dataplane')
subdir('component/routing')
subdir('component/tools')
subdir('property')
subdir('threads/controlplane')
subdir('threads/dataplane')
subdir('threads/routing')
subdir('sim')
subdir('fuzz')
subdir('e2e/c_client')
