xxhash = dependency('libxxhash', include_type: 'system')

gossip_claims_lib = static_library(
  'gossip_claims',
  [
    'capability_sets.cpp',
    'claim_store.cpp',
    'claim_store_best.cpp',
    'claim_store_checks.cpp',
    'claim_store_records.cpp',
    'claim_store_work.cpp',
    'claim_table.cpp',
    'consistency.cpp',
    'frame_reader.cpp',
    'message.cpp',
    'message_decode.cpp',
    'message_parts.cpp',
    'move_limit.cpp',
    'own_claims.cpp',
    'record.cpp',
    'route_plane.cpp',
    'session.cpp',
    'session_checks.cpp',
    'session_digest.cpp',
    'session_owners.cpp',
    'session_questions.cpp',
    'session_ranges.cpp',
    'session_streams.cpp',
    'set_text.cpp',
  ],
  include_directories: root,
  dependencies: [routing, xxhash],
  cpp_args: steering,
)
gossip_claims = declare_dependency(
  link_with: gossip_claims_lib,
  include_directories: root,
  dependencies: [routing, xxhash],
)
