# Membership and the route plane behind kernel sockets.
cluster_sources = files(
  'address_check.cpp',
  'cluster.cpp',
  'cluster_alarm.cpp',
  'cluster_options.cpp',
  'datagrams.cpp',
  'keyring_writer.cpp',
  'member_streams.cpp',
  'route_links.cpp',
  'routers.cpp',
  'seed_names.cpp',
  'sockets.cpp',
  'tcp_stream.cpp',
  'transport.cpp',
  'watch.cpp',
)
