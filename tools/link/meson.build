# The libraries of the router need DPDK, so the link compiles the few files that it shares with it.
# The gate has this part too.
link_base_needs = [compiler.find_library('ev', has_headers: 'ev.h'), threads]
link_base = declare_dependency(
  link_with: [
    static_library(
      'link-base',
      [
        '../../controlplane/process/service_notifier.cpp',
        '../../routing/base/agent_id.cpp',
        'base/address.cpp',
        'base/events.cpp',
        'base/listener.cpp',
        'base/log.cpp',
      ],
      include_directories: root,
      dependencies: link_base_needs,
      cpp_args: '-Wno-free-nonheap-object',
      override_options: usual_optimization + 'unity_size=20',
    ),
    files_lib,
  ],
  dependencies: link_base_needs,
)
link_needs = [
  client,
  dependency('gnutls', include_type: 'system'),
  dependency('libngtcp2', version: '>=0.12', include_type: 'system'),
  dependency('libngtcp2_crypto_gnutls', include_type: 'system'),
  link_base,
]
link_parts = declare_dependency(
  link_with: [
    static_library(
      'link',
      [
        '../../controlplane/config/saved_text.cpp',
        'base/agent.cpp',
        'base/byte_queue.cpp',
        'base/id_list.cpp',
        'connect/connector.cpp',
        'connect/opening.cpp',
        'connect/providers.cpp',
        'connect/search.cpp',
        'expose/callers.cpp',
        'expose/calls.cpp',
        'expose/command_server.cpp',
        'expose/dial.cpp',
        'expose/exposer.cpp',
        'expose/listening.cpp',
        'expose/offer.cpp',
        'expose/presence.cpp',
        'expose/process.cpp',
        'expose/service_id.cpp',
        'expose/socket_server.cpp',
        'keys.cpp',
        'program.cpp',
        'quic/connection.cpp',
        'quic/connections.cpp',
        'quic/credentials.cpp',
        'quic/ending.cpp',
        'quic/introduction.cpp',
        'quic/memory.cpp',
        'quic/pieces.cpp',
        'quic/session.cpp',
        'quic/stream.cpp',
        'relay/endpoint.cpp',
        'relay/relay.cpp',
      ],
      include_directories: root,
      dependencies: link_needs,
      # g++ 12 falsely reports that a tl::expected frees what it did not allocate.
      cpp_args: '-Wno-free-nonheap-object',
      override_options: usual_optimization + 'unity_size=20',
    ),
    files_lib,
  ],
  include_directories: root,
  dependencies: link_needs,
)
posthaste_link = executable(
  'posthaste-link',
  ['main.cpp', 'options.cpp'],
  dependencies: [cli11, link_parts, version],
  override_options: control_optimization,
  install: true,
)
