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
  ['nats_client.cpp', 'posthaste_client.cpp'],
  include_directories: root,
  dependencies: [client, threads],
  link_with: message_load,
  link_args: ['-lnats'],
  override_options: usual_optimization,
  build_by_default: false,
)
