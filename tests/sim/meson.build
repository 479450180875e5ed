# Clusters under a seeded network and virtual time. The suite runs a few thousand schedules; more
# by hand: claims_simulate --schedules 100000.
claims_simulate = executable(
  'claims_simulate',
  ['claims_judge.cpp', 'claims_simulate.cpp', 'claims_world.cpp'],
  include_directories: root,
  dependencies: [controlplane, seeded_getrandom],
  override_options: control_optimization,
)
test('sim-claims', claims_simulate, args: ['--schedules', '2000'], suite: 'sim')

# The goals of a large cluster, at a size that takes seconds; see claims_scale.cpp.
claims_scale = executable(
  'claims_scale',
  ['claims_cluster.cpp', 'claims_scale.cpp'],
  include_directories: root,
  dependencies: gossip_claims,
  override_options: usual_optimization,
)
test('sim-claims-scale', claims_scale, suite: 'sim')
# More than 128 peers get their pushes in turn.
test(
  'sim-claims-in-turn',
  claims_scale,
  args: ['--routers', '135', '--agents', '2', '--heal-agents', '0', '--pushes', '5'],
  suite: 'sim',
)

# Members, whole, on a simulated network. By hand: an hour of the slow one (--scenario slow
# --seconds 3600), and a thousand with loss (--scenario lossy).
membership_simulate = executable(
  'membership_simulate',
  [
    'membership_chaos.cpp',
    'membership_cluster.cpp',
    'membership_measures.cpp',
    'membership_network.cpp',
    'membership_patience.cpp',
    'membership_scenarios.cpp',
    'membership_simulate.cpp',
  ],
  include_directories: root,
  dependencies: [gossip_membership, member_world, routing],
  override_options: control_optimization,
)
foreach name, arguments : {
  'update-100': ['--scenario', 'update', '--seeds', '3'],
  'update-100-lossy': ['--scenario', 'update', '--seeds', '1', '--loss', '25'],
  'update-1000': ['--scenario', 'update', '--seeds', '1', '--members', '1000'],
  'crash-5': ['--scenario', 'crash', '--seeds', '400'],
  'crash-100': ['--scenario', 'crash', '--seeds', '10', '--members', '100'],
  'crash-5-fast': ['--scenario', 'crash', '--fast', '--seeds', '400'],
  'crash-100-fast': ['--scenario', 'crash', '--fast', '--seeds', '2', '--members', '100'],
  'slow': ['--scenario', 'slow'],
  'lossy': ['--scenario', 'lossy', '--members', '300'],
  'heal': ['--scenario', 'heal'],
  'heal-fast': ['--scenario', 'heal', '--fast'],
  'life': ['--scenario', 'life'],
  'poison': ['--scenario', 'poison'],
  'chaos': ['--scenario', 'chaos'],
}
  suite = name in ['lossy', 'update-1000'] ? 'slow' : 'sim'  # the largest clusters
  test('sim-membership-' + name, membership_simulate, args: arguments, suite: suite)
endforeach

# A card that asks for resets, under a whole router. It defines a function of DPDK itself.
test(
  'sim-device-reset',
  executable(
    'device_reset_test',
    'device_reset_test.cpp',
    dependencies: [eal_fixture, gtest_main, live_router],
  ),
  suite: 'sim',
  protocol: 'gtest',
)

# The C client for the simulation in clients/, which the Python tests of this folder run.
client_simulation = shared_module(
  'client-simulation',
  [client_sources, router_choice_source, 'clients/inspection.c', 'clients/seeded_entropy.c'],
  c_args: client_arguments + ['-DPH_INBOX_MAX=200000', '-Dgetentropy=seeded_entropy'],
  dependencies: client_dependencies,
  gnu_symbol_visibility: 'hidden',
  include_directories: [root, client_folder],
  override_options: control_optimization + ['c_std=c11', 'unity=off'],
)

subdir('simulator')
