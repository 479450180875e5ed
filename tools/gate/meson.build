# The gate loads wslay as the C library does, so it is no dependency of the build.
gate_needs = [
  dependency('libssl', version: '>=3.0', include_type: 'system'),
  crypto,
  daemon_base,
  client_dependencies,
]
router_choice_source = files('router_choice.c')
batching_sources = files(
  '../client/c/host/send_burst.c',
  '../client/c/protocol/transport/gso_layout.c',
)
gate_parts = declare_dependency(
  link_with: [
    static_library(
      'gate',
      [
        '../../routing/base/address.cpp',
        '../../routing/base/text.cpp',
        'addresses.cpp',
        'certificates.cpp',
        'client_chain.cpp',
        'client_socket.cpp',
        'connection.cpp',
        'frames.cpp',
        'gate.cpp',
        'listen_check.cpp',
        'monitor.cpp',
        'registrations.cpp',
        'reports.cpp',
        'router_socket.cpp',
        'router_watch.cpp',
        'socket_check.cpp',
        'sources.cpp',
        'trust.cpp',
        'upgrade.cpp',
        'validity.cpp',
      ],
      include_directories: [root, client_folder],
      dependencies: gate_needs,
      cpp_args: '-Wno-free-nonheap-object',
      override_options: usual_optimization + 'unity_size=20',
    ),
    static_library(
      'gate-c',
      [router_choice_source, batching_sources, websocket_sources],
      c_args: client_arguments,
      include_directories: [root, client_folder],
      override_options: client_options,
    ),
  ],
  include_directories: [root, client_folder],
  dependencies: gate_needs,
)
posthaste_gate = executable(
  'posthaste-gate',
  ['main.cpp', 'options.cpp'],
  dependencies: [cli11, gate_parts, version],
  override_options: control_optimization,
  install: true,
)
