# What tests share, compiled once: dependencies of test programs.

# Drivers are no part of DPDK's pkg-config.
net_ring = [compiler.find_library('rte_net_ring'), compiler.find_library('rte_bus_vdev')]

# Linked whole: it starts EAL for a program that calls nothing of it.
eal_fixture = declare_dependency(
  link_whole: static_library(
    'eal_fixture',
    'eal_fixture.cpp',
    include_directories: root,
    dependencies: [dpdk, gtest],
    override_options: unoptimized,
  ),
)

# Frames, and the small network that most tests send them through.
test_frames = declare_dependency(
  link_with: static_library(
    'test_frames',
    ['frame_builder.cpp', 'pcap_file.cpp', 'small_world.cpp'],
    include_directories: root,
    dependencies: [routing, worker_setup],
    override_options: control_optimization,
  ),
  dependencies: [routing, worker_setup],
)
ring_router = declare_dependency(
  link_with: static_library(
    'ring_router',
    'ring_router.cpp',
    dependencies: [net_ring, pipeline, test_frames],
    override_options: control_optimization,
  ),
  dependencies: [net_ring, pipeline, test_frames],
)

crc_colliding_ids = declare_dependency(
  link_with: static_library(
    'crc_colliding_ids',
    'crc_colliding_ids.cpp',
    include_directories: root,
    dependencies: routing,
    override_options: control_optimization,
  ),
)

# A whole router, for its commands.
live_router = declare_dependency(
  link_with: static_library(
    'live_router',
    ['admin_server.cpp', 'json_shape.cpp', 'live_router.cpp'],
    dependencies: [gtest, router, test_frames],
    override_options: unoptimized,
  ),
  dependencies: [router, test_frames],
)

member_world = declare_dependency(
  link_with: static_library(
    'member_world',
    'member_world.cpp',
    include_directories: root,
    dependencies: gossip_membership,
    override_options: control_optimization,
  ),
)

# Programs as a person starts them, in a terminal too.
programs = declare_dependency(
  link_with: static_library(
    'programs',
    'programs.cpp',
    include_directories: root,
    dependencies: gtest,
    override_options: unoptimized,
  ),
  dependencies: compiler.find_library('util'),
)

# A card with the habits of real drivers: for test programs, and for LD_PRELOAD in a router.
stand_in_card_lib = static_library(
  'stand_in_card',
  ['stand_in_calls.cpp', 'stand_in_card.cpp', 'stand_in_link.cpp'],
  cpp_args: '-DALLOW_EXPERIMENTAL_API',  # rte_eth_dev_conf_get()
  include_directories: root,
  dependencies: dpdk,
  override_options: control_optimization,
  pic: true,
)
stand_in_card = declare_dependency(link_whole: stand_in_card_lib, dependencies: [dpdk, threads])
preloaded_card = shared_module('preloaded_card', dependencies: stand_in_card)

# The C client with its private names.
client_internals = declare_dependency(
  link_with: static_library(
    'client_internals',
    objects: client_lib.extract_all_objects(recursive: false),
    link_language: 'c',
  ),
  dependencies: client_dependencies,
  include_directories: [root, client_folder],
)

source_root = static_library(
  'source_root',
  'source_root.cpp',
  cpp_args: '-DPOSTHASTE_SOURCE="@0@"'.format(meson.project_source_root()),
  include_directories: root,
)
