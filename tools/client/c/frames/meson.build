# Frames and their parts, as bytes.
client_sources += files(
  'address.c',
  'cutting.c',
  'errors.c',
  'frame.c',
  'headers.c',
  'ids.c',
  'pattern.c',
  'trace.c',
)
