client_adapter = executable(
  'client-adapter',
  'adapter.c',
  dependencies: client,
  override_options: usual_optimization + 'c_std=c11',
  build_by_default: false,
)
