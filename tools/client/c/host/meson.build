# Sockets, threads, files and libcrypto.
client_sources += files(
  'credentials.c',
  'process.c',
  'reading.c',
  'routers.c',
  'signals.c',
  'sockets.c',
  'trains.c',
)
