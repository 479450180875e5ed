# These are built only by name, as tools/bench does.
benchmark_needs = [
  cli11,
  controlplane,
  dpdk,
  hyperscan,
  nlohmann_json,
  pipeline,
  ports,
  routing,
  threads,
]

# A library, so that tests reach the parts.
benchmark_lib = static_library(
  'bench_parts',
  [
    'clocked_ring.cpp',
    'dialogue.cpp',
    'eal.cpp',
    'forward.cpp',
    'forward_plan.cpp',
    'forward_run.cpp',
    'generator.cpp',
    'instructions.cpp',
    'l3fwd.cpp',
    'lookup_bench.cpp',
    'lookup_providers.cpp',
    'lookup_tables.cpp',
    'machine.cpp',
    'matched_names.cpp',
    'overload.cpp',
    'pages.cpp',
    'plain_loops.cpp',
    'policy_bench.cpp',
    'population.cpp',
    'replay_files.cpp',
    'report.cpp',
    'rig.cpp',
    'rivals.cpp',
    'scenario.cpp',
    'slices.cpp',
    'tables.cpp',
    'tenants.cpp',
    'testpmd.cpp',
    'traffic.cpp',
    'variants.cpp',
  ],
  include_directories: root,
  dependencies: benchmark_needs,
  override_options: lcore_optimization,
  build_by_default: false,
)
benchmark_parts = declare_dependency(
  link_with: benchmark_lib,
  include_directories: root,
  dependencies: benchmark_needs,
)
posthaste_bench = executable(
  'posthaste-bench',
  'main.cpp',
  dependencies: [benchmark_parts, version],
  override_options: lcore_optimization,
  build_by_default: false,
)
executable(
  'forward-worker',
  'forward_worker.cpp',
  dependencies: benchmark_parts,
  override_options: control_optimization,
  build_by_default: false,
)
# For the compiler's checks. rival_builds.py links the source with DPDK's l3fwd.
static_library(
  'l3fwd_ports',
  'l3fwd_ports.cpp',
  dependencies: dpdk,
  include_directories: root,
  build_by_default: false,
)
# On kernel sockets, without DPDK.
request_timer = executable(
  'request-timer',
  'request_timer.cpp',
  override_options: control_optimization,
  build_by_default: false,
)
executable(
  'client-agents',
  'client_agents.cpp',
  dependencies: [client, threads],
  override_options: usual_optimization,
  build_by_default: false,
)
executable(
  'path-relay',
  'path_relay.cpp',
  override_options: usual_optimization,
  build_by_default: false,
)
subdir('crowd')
subdir('messages')
