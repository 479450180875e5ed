gossip_seal_lib = static_library(
  'gossip_seal',
  files('keyring.cpp', 'sealed_stream.cpp'),
  include_directories: root,
  dependencies: crypto,
  cpp_args: [keep_assertions, steering],
  override_options: usual_optimization,
)
gossip_seal = declare_dependency(
  link_with: gossip_seal_lib,
  include_directories: root,
  dependencies: crypto,
)
