test(
  'unit-link',
  executable(
    'unit-link',
    [
      'link_ack_delay_test.cpp',
      'link_address_test.cpp',
      'link_byte_queue_test.cpp',
      'link_credentials_test.cpp',
      'link_id_list_test.cpp',
      'link_liveness_test.cpp',
      'link_loopback_test.cpp',
      'link_memory_test.cpp',
      'link_paths_test.cpp',
    ],
    dependencies: [gtest_main, link_parts],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
test(
  'unit-gate',
  executable(
    'unit-gate',
    ['gate_registrations_test.cpp', 'gate_sockets_test.cpp'],
    dependencies: [gate_parts, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)
if not get_option('router')
  subdir_done()
endif

test(
  'unit-tools',
  executable(
    'unit-tools',
    [
      'check_test.cpp',
      'completion_test.cpp',
      'payload_test.cpp',
      'render_test.cpp',
      'trace_text_test.cpp',
      'verdict_test.cpp',
      'words_test.cpp',
    ],
    dependencies: [ctl, gtest_main, router],
  ),
  suite: 'unit',
  protocol: 'gtest',
)

# A program of its own: the doctor's library has some of the router's sources.
test(
  'unit-doctor',
  executable(
    'unit-doctor',
    'doctor_test.cpp',
    cpp_args: dpdk_abi_define,
    dependencies: [doctor, gtest_main],
  ),
  suite: 'unit',
  protocol: 'gtest',
)

test(
  'unit-benchmark',
  executable(
    'unit-benchmark',
    [
      'forward_plan_test.cpp',
      'generator_test.cpp',
      'nic_model_test.cpp',
      'testpmd_test.cpp',
    ],
    dependencies: [benchmark_parts, gtest_main, test_frames],
  ),
  suite: 'benchmark',
  protocol: 'gtest',
)

# A program of its own: it replaces the client's random numbers, so that its jitter is known.
test(
  'unit-crowd',
  executable(
    'unit-crowd',
    ['crowd_test.cpp', 'replaceable_random.c'],
    c_args: client_arguments,
    dependencies: [client_internals, crowd_agents, gtest_needs],  # no precompiled C++ for its C
    override_options: unoptimized,
  ),
  suite: 'benchmark',
  protocol: 'gtest',
)
