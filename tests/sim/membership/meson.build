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
  is_long = name in ['crash-100', 'lossy', 'slow', 'update-100-lossy', 'update-1000']
  suite = is_long ? 'slow' : 'sim'
  test('sim-membership-' + name, membership_simulate, args: arguments, suite: suite)
endforeach
