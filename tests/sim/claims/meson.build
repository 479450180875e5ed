# Clusters under a seeded network and virtual time. The suite runs a few thousand schedules; more
# by hand: claims_simulate --schedules 100000.
claims_simulate = executable(
  'claims_simulate',
  ['claims_judge.cpp', 'claims_simulate.cpp', 'claims_world.cpp'],
  include_directories: root,
  dependencies: [controlplane, test_hooks],
  override_options: control_optimization,
)
test('sim-claims-sample', claims_simulate, args: ['--schedules', '200'], suite: 'sim')
test('sim-claims', claims_simulate, args: ['--schedules', '2000'], suite: 'slow')

# The goals of a large cluster, at a size that takes seconds; see claims_scale.cpp.
claims_scale = executable(
  'claims_scale',
  ['claims_cluster.cpp', 'claims_scale.cpp'],
  include_directories: root,
  dependencies: gossip_claims,
  override_options: usual_optimization,
)
test('sim-claims-scale', claims_scale, suite: 'slow')
# More than 128 peers get their pushes in turn.
test(
  'sim-claims-in-turn',
  claims_scale,
  args: ['--routers', '135', '--agents', '2', '--heal-agents', '0', '--pushes', '5'],
  suite: 'slow',
)
