# The checks need no DPDK, so that their tests run on a model of two cards.
selftest_checks = declare_dependency(
  link_with: static_library(
    'selftest_checks',
    [
      'checks.cpp',
      'child.cpp',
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
    ],
    dependencies: controlplane,
    override_options: control_optimization,
  ),
  dependencies: controlplane,
)

# It makes and counts frames on lcores.
selftest_load_lib = static_library(
  'selftest_load',
  'load.cpp',
  dependencies: selftest_checks,
  override_options: lcore_optimization,
)

selftest = declare_dependency(
  link_with: [
    static_library(
      'selftest',
      ['device.cpp', 'device_cable.cpp', 'selftest.cpp', 'session.cpp'],
      dependencies: [router, selftest_checks],
      override_options: control_optimization,
    ),
    selftest_load_lib,
  ],
  dependencies: [router, selftest_checks],
)
