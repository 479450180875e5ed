# One precompiled header for all unoptimized test programs. Meson's cpp_pch would make one for each
# program, which costs more than it saves. It is compiled as an object file to get Meson's flags.
is_clang = compiler.get_id() == 'clang'
precompiled_needs = [
  dpdk.partial_dependency(compile_args: true),
  gtest.partial_dependency(compile_args: true),
  threads,
]
precompiled_object = executable(
  'precompiled',
  'headers.cpp',
  cpp_args: ['-O0', '-xc++-header', is_clang ? '-fpch-instantiate-templates' : '-fpch-deps'],
  dependencies: precompiled_needs,
  override_options: 'unity=off',
  build_by_default: false,
).extract_all_objects(recursive: false)

# g++ accepts a precompiled header only in place of the first include, and DPDK's flags include
# rte_config.h first.
precompiled_name = 'rte_config.h.gch'
configure_file(input: 'rte_config.h.in', output: 'rte_config.h', copy: true)
precompiled_file = custom_target(
  input: precompiled_object,
  output: precompiled_name,
  command: ['ln', '--force', '@INPUT@', '@OUTPUT@'],
)
# See tools/testing/compiler_cache.py.
configure_file(input: 'headers.cpp', output: precompiled_name + '.sum', copy: true)
precompiled_headers = declare_dependency(
  compile_args: (
    is_clang ? ['-include-pch', 'tests/support/precompiled' / precompiled_name] : '-fpch-deps'
  ),
  dependencies: precompiled_needs,
  include_directories: '.',
  sources: precompiled_file,
)
