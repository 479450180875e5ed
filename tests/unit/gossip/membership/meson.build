test(
  'unit-gossip-membership',
  executable(
    'unit-gossip-membership',
    [
      'lzw_test.cpp',
      'msgpack_test.cpp',
      'packet_test.cpp',
      'serf_codec_test.cpp',
      'serf_filter_test.cpp',
      'serf_intents_test.cpp',
      'serf_layer_test.cpp',
      'serf_queries_test.cpp',
      'stream_test.cpp',
    ],
    include_directories: root,
    dependencies: [gossip_membership, zlib, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
test(
  'unit-gossip-swim',
  executable(
    'unit-gossip-swim',
    [
      'broadcast_queue_test.cpp',
      'gossip_round_test.cpp',
      'membership_test.cpp',
      'presence_test.cpp',
      'probe_test.cpp',
      'push_pull_test.cpp',
      'rivals_test.cpp',
      'rules_test.cpp',
      'streams_test.cpp',
      'suspicion_test.cpp',
    ],
    include_directories: root,
    dependencies: [gossip_membership, gtest_main, member_world],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
