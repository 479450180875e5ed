# The client library for C, and for what can call C. Other projects may use it as a subproject.
add_languages('c', native: false)
# libcrypto is no dependency: the library loads it at run time.
client_dependencies = [
  dependency('threads'),
  meson.get_compiler('c').find_library('dl', required: false),
]
client_arguments = ['-D_GNU_SOURCE', '-DPOSTHASTE_VERSION="@0@"'.format(meson.project_version())]
client_folder = include_directories('.')
client_sources = []
subdir('frames')
subdir('protocol')
subdir('host')
subdir('api')
client_lib = library(
  'posthaste',
  client_sources,
  c_args: client_arguments,
  dependencies: client_dependencies,
  gnu_symbol_visibility: 'hidden',
  # Threads and the handlers for fork() may outlast dlclose().
  link_args: ['-Wl,-z,nodelete'],
  override_options: ['c_std=c11', 'optimization=3', 'unity=off'],
  soversion: '1',  # of the ABI; it does not follow the version
  version: meson.project_version(),
  install: true,
)
install_headers('posthaste.h', 'posthaste_loop.h', 'posthaste_missed.h', 'posthaste_tenant.h')
client = declare_dependency(
  link_with: client_lib,
  include_directories: client_folder,
  version: meson.project_version(),
)
meson.override_dependency('posthaste', client)
import('pkgconfig').generate(
  client_lib,
  name: 'posthaste',
  version: meson.project_version(),
  description: 'Agents for the Posthaste message router',
)
