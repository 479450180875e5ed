# The router's libraries need DPDK, so this compiles the few files that it shares with them.
daemon_base_needs = [compiler.find_library('ev', has_headers: 'ev.h'), threads]
daemon_base = declare_dependency(
  link_with: [
    static_library(
      'daemon',
      [
        '../../controlplane/process/service_notifier.cpp',
        '../../routing/base/agent_id.cpp',
        'address.cpp',
        'events.cpp',
        'listener.cpp',
        'log.cpp',
      ],
      include_directories: root,
      dependencies: daemon_base_needs,
      cpp_args: '-Wno-free-nonheap-object',
      override_options: usual_optimization + 'unity_size=20',
    ),
    files_lib,
  ],
  dependencies: daemon_base_needs,
)
