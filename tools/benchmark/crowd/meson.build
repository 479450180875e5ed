# Without DPDK's devices and without a clock, so that a test can run it beside the client library.
crowd_agents = declare_dependency(
  link_with: static_library(
    'crowd_agents',
    ['agents.cpp', 'curve.cpp', 'datagrams.cpp', 'keys.cpp', 'pace.cpp', 'roster.cpp'],
    dependencies: [crypto, routing],
    override_options: lcore_optimization,
    build_by_default: false,
  ),
  dependencies: [crypto, routing],
)
crowd_on_link = static_library(
  'crowd_on_link',
  ['crowd.cpp', 'hosts.cpp', 'memif_link.cpp'],
  dependencies: crowd_agents,
  override_options: lcore_optimization,
  build_by_default: false,
)
executable(
  'posthaste-crowd',
  ['main.cpp', '../common/eal.cpp'],
  link_with: crowd_on_link,
  dependencies: [cli11, crowd_agents, threads],
  override_options: control_optimization,
  build_by_default: false,
)
executable(
  'crowd-peer',
  'peer_main.cpp',
  dependencies: [crowd_agents, router],
  override_options: control_optimization,
  build_by_default: false,
)
