# libnats is not looked for: the router builds without it, and a build folder may be older than
# the package.
executable(
  'message-load',
  ['main.cpp', 'nats_client.cpp', 'posthaste_client.cpp'],
  include_directories: root,
  dependencies: [client, threads],
  link_args: ['-lnats'],
  override_options: usual_optimization,
  build_by_default: false,
)
