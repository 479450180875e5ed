# What programs and bindings call.
client_sources += files(
  'agent_end.c',
  'agent_life.c',
  'agent_messages.c',
  'agent_offers.c',
  'agent_requests.c',
  'binding_calls.c',
  'binding_events.c',
  'binding_life.c',
  'loop.c',
  'version.c',
)
