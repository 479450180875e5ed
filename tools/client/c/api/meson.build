# What programs and bindings call.
client_sources += files(
  'agent_end.c',
  'agent_gather.c',
  'agent_leave.c',
  'agent_life.c',
  'agent_messages.c',
  'agent_offers.c',
  'agent_state.c',
  'agent_streams.c',
  'binding_calls.c',
  'binding_events.c',
  'binding_life.c',
  'loop.c',
  'version.c',
)
