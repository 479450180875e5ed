message_load = static_library(
  'message_load',
  ['main.cpp', 'party.cpp'],
  include_directories: root,
  dependencies: threads,
  override_options: usual_optimization,
  build_by_default: false,
)
# request_trace.py preloads it into message-load.
request_trace = shared_module(
  'request-trace',
  ['request_trace.c', '../../client/c/frames/cutting.c', '../../client/c/frames/frame.c'],
  c_args: ['-D_GNU_SOURCE'],
  include_directories: [root, client_folder],
  override_options: ['c_std=c11', 'unity=off'],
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
  link_depends: request_trace,  # so that they are built together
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
