test(
  'unit-gossip-claims',
  executable(
    'unit-gossip-claims',
    [
      'claim_store_changes_test.cpp',
      'claim_store_test.cpp',
      'consistency_test.cpp',
      'message_test.cpp',
      'move_limit_test.cpp',
      'own_claims_test.cpp',
      'record_test.cpp',
      'route_plane_test.cpp',
      'session_checks_test.cpp',
      'session_digest_test.cpp',
      'session_owners_test.cpp',
      'session_questions_test.cpp',
    ],
    include_directories: root,
    dependencies: [gossip_claims, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
