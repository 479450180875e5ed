c_client_programs += shared_library(
  'posthaste',
  client_sources,
  c_args: client_arguments + ['-DPH_POSIX', '-U_GNU_SOURCE', '-D_DEFAULT_SOURCE'],
  dependencies: client_dependencies,
  gnu_symbol_visibility: 'hidden',
  include_directories: client_folder,
  link_args: ['-Wl,-z,nodelete'],
  override_options: unoptimized + ['unity=off'],
  soversion: '2',
)
