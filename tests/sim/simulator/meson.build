# The router's own objects, with main(), the gate and the C client, in a simulated operating system.
simulator_wraps = []
foreach name : [
  'ev_default_loop',
  'ev_signal_start',
  'main',
  'plain_failed',
  'rte_eal_cleanup',
  'rte_eal_hotplug_add',
  'rte_eal_hotplug_remove',
  'rte_eal_init',
  'rte_eal_mp_wait_lcore',
  'rte_eal_remote_launch',
  'rte_eth_dev_get_port_by_name',
  'rte_eth_dev_start',
  'rte_eth_dev_stop',
  'rte_eth_link_get_nowait',
  'rte_eth_rx_queue_setup',
  'rte_eth_stats_get',
  'rte_eth_xstats_get',
  'rte_eth_xstats_get_names',
  'rte_free',
  'rte_get_tsc_hz',
  'rte_hash_create',
  'rte_hash_free',
  'rte_mempool_create_empty',
  'rte_mempool_free',
  'rte_openlog_stream',
  'rte_zmalloc_socket',
  'sysconf',
]
  simulator_wraps += '-Wl,--wrap=' + name
endforeach

simulated_system = static_library(
  'simulated_system',
  [
    'calls/dpdk.cpp',
    'calls/files.cpp',
    'calls/fortified.cpp',
    'calls/sockets.cpp',
    'calls/time_and_threads.cpp',
    'kernel/clock.cpp',
    'kernel/disk.cpp',
    'kernel/file.cpp',
    'kernel/process.cpp',
    'kernel/thread.cpp',
    'kernel/unix_socket.cpp',
    'network/card.cpp',
    'network/host.cpp',
    'network/interface.cpp',
    'network/packet.cpp',
    'network/switch.cpp',
    'network/tcp.cpp',
    'network/tcp_connection.cpp',
    'network/udp.cpp',
  ],
  cpp_args: [
    '-U_FORTIFY_SOURCE',  # its inline functions have the names of those in calls/
    '-ftree-vectorize',  # for checksums
  ],
  dependencies: router,
  override_options: usual_optimization,
  pic: false,
)
simulated_gate = static_library(
  'simulated_gate',
  'programs/gate.cpp',
  dependencies: gate_parts,
  override_options: control_optimization,
)
simulator = executable(
  'simulator',
  [
    '../clients/inspection.c',
    'main.cpp',
    'outside_sockets.cpp',
    'programs/agent.cpp',
    'programs/caller.cpp',
    'programs/payload.cpp',
    'programs/plain_sends.c',
    'programs/provider.cpp',
    'programs/router.cpp',
    'world.cpp',
  ],
  objects: posthaste.extract_all_objects(recursive: false),
  c_args: client_arguments,
  dependencies: [client_internals, compiler.find_library('boost_context'), router],
  export_dynamic: true,  # for the names in the report of a crash
  # The gate's libraries contain copies of a few sources of the router and the client.
  link_args: simulator_wraps + '-Wl,--allow-multiple-definition',
  link_whole: simulated_system,
  link_with: simulated_gate,
  override_options: control_optimization,
)
