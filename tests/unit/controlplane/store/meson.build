test(
  'unit-store',
  executable(
    'unit-store',
    [
      'deferred_changes_test.cpp',
      'kept_sessions_test.cpp',
      'pending_acks_test.cpp',
      'saved_agents_test.cpp',
      'session_stream_test.cpp',
      'settled_answer_test.cpp',
      'store_copy_test.cpp',
      'store_file_test.cpp',
      'store_test.cpp',
      'stored_test.cpp',
    ],
    dependencies: [controlplane, gtest_main, sqlite],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
