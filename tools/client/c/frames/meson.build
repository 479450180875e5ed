# Frames and their parts, as bytes.
client_sources += files(
  'address.c',
  'frame.c',
  'headers.c',
  'pattern.c',
  'trace.c',
)
