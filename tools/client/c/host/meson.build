# Sockets, threads, files and libcrypto.
client_sources += files(
  'credentials.c',
  'forks.c',
  'key_files.c',
  'libcrypto.c',
  'lookup.c',
  'process.c',
  'signals.c',
  'system_linux.c',
  'transport.c',
  'transport_read.c',
  'transport_send.c',
)
