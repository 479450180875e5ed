# SPDX-License-Identifier: BSD-3-Clause
# The files for CMake's find_package(posthaste). Meson's cmake module would require CMake itself.
client_cmake_values = {
  'VERSION': meson.project_version(),
  'POINTER_SIZE': client_compiler.sizeof('void*'),
  'LIBDIR': get_option('prefix') / get_option('libdir'),
  'INCLUDEDIR': get_option('prefix') / get_option('includedir'),
  'KIND': client_kind == 'static' ? 'STATIC' : 'SHARED',
  'LIBRARY': import('fs').name(client_linked.full_path()),
}
foreach name : ['posthaste-config.cmake', 'posthaste-config-version.cmake']
  configure_file(
    input: name + '.in',
    output: name,
    configuration: client_cmake_values,
    install_dir: get_option('libdir') / 'cmake/posthaste',
    install_tag: 'devel',
  )
endforeach
