# The client library for C, and for what can call C. Other projects may use it as a subproject.
add_languages('c', native: false)
client_uuid = dependency('uuid')
client_crypto = dependency('libcrypto', version: '>=3.0', include_type: 'system')
client_threads = dependency('threads')
client_folder = include_directories('.')
client_sources = files(
  'address.c',
  'agent.c',
  'agent_end.c',
  'agent_gather.c',
  'agent_life.c',
  'agent_messages.c',
  'agent_offers.c',
  'agent_state.c',
  'agent_streams.c',
  'answering.c',
  'batch_cutting.c',
  'batches.c',
  'booking.c',
  'congestion.c',
  'core.c',
  'credentials.c',
  'frame.c',
  'framing.c',
  'headers.c',
  'identity.c',
  'inbox.c',
  'jobs.c',
  'memory.c',
  'offers.c',
  'ordering.c',
  'pace.c',
  'paths.c',
  'pattern.c',
  'polling.c',
  'process.c',
  'providers.c',
  'query.c',
  'reading.c',
  'receiving.c',
  'refusals.c',
  'registration.c',
  'reporting.c',
  'reports.c',
  'request.c',
  'router_errors.c',
  'routers.c',
  'search.c',
  'seen.c',
  'send.c',
  'sending.c',
  'signals.c',
  'sizing.c',
  'sockets.c',
  'table.c',
  'timers.c',
  'trace.c',
  'trains.c',
  'transfer.c',
  'transmitting.c',
  'trials.c',
  'waiting.c',
)
client_lib = library(
  'posthaste',
  client_sources,
  c_args: ['-D_GNU_SOURCE'],
  dependencies: [client_crypto, client_uuid, client_threads],
  gnu_symbol_visibility: 'hidden',
  # Threads and the handlers for fork() may outlast dlclose().
  link_args: ['-Wl,-z,nodelete'],
  override_options: ['c_std=c11', 'optimization=3', 'unity=off'],
  version: '1.0.0',
  install: true,
)
install_headers('posthaste.h')
client = declare_dependency(
  link_with: client_lib,
  include_directories: client_folder,
  version: '1.0.0',
)
meson.override_dependency('posthaste', client)
import('pkgconfig').generate(
  client_lib,
  name: 'posthaste',
  version: '1.0.0',
  description: 'Agents for the Posthaste message router',
)
