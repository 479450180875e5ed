selftest_sources = files(
  'checks.cpp',
  'child.cpp',
  'device.cpp',
  'device_cable.cpp',
  'direction.cpp',
  'facts.cpp',
  'filter_checks.cpp',
  'load_checks.cpp',
  'network_checks.cpp',
  'plan.cpp',
  'probe.cpp',
  'queue_checks.cpp',
  'report.cpp',
  'request.cpp',
  'selftest.cpp',
  'session.cpp',
)

# It makes and counts frames on lcores.
selftest_load_lib = static_library(
  'selftest_load',
  'load.cpp',
  dependencies: controlplane,
  override_options: lcore_optimization,
)
