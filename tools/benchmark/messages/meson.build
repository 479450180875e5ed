message_load = static_library(
  'message_load',
  ['main.cpp', 'party.cpp'],
  include_directories: root,
  dependencies: threads,
  override_options: usual_optimization,
  build_by_default: false,
)
# The other systems' libraries are not looked for: the router builds without them, and a build
# folder may be older than their packages.
executable(
  'message-load',
  ['nats_client.cpp', 'posthaste_client.cpp', 'nats_single_client.cpp'],
  include_directories: root,
  dependencies: [client, threads],
  link_with: message_load,
  link_args: ['-lnats', '-lssl', '-lcrypto'],
  override_options: usual_optimization,
  build_by_default: false,
)
foreach source, library : {'valkey_client.cpp': '-lhiredis', 'zeromq_client.cpp': '-lzmq'}
  executable(
    'message-load-' + source.split('_')[0],
    source,
    include_directories: root,
    dependencies: threads,
    link_with: message_load,
    link_args: [library],
    override_options: usual_optimization,
    build_by_default: false,
  )
endforeach
executable(
  'zeromq-proxy',
  'zeromq_proxy.cpp',
  include_directories: root,
  link_args: ['-lzmq'],
  override_options: usual_optimization,
  build_by_default: false,
)
