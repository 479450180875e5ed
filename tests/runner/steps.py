# SPDX-License-Identifier: BSD-3-Clause
"""The steps that tools/test runs in another environment or in a chroot."""
from __future__ import annotations

import pathlib
from collections.abc import Sequence

from runner.report import Report, counts

# These come first, while no tool of the tests is installed that could hide a missing package.
FIRST_STEPS = {"bootstrap": ("tools/bootstrap", "--quickstart"),
               "quickstart": ("tools/quickstart",)}
# Subsets of the quick Python tests. Any other step is a part of tools/test.
SUBSETS = {
    "processes": ("tests/e2e",),
    # Certificates, tokens, stored leases and timestamps.
    "dated": ("test_access", "test_backup", "test_dialling", "test_gate", "test_gate_clients",
              "test_identity", "test_javascript", "test_link_trust", "test_packaging",
              "test_replace", "test_store"),
    "installation": ("test_configs", "test_packaging", "test_python_client_install",
                     "test_quickstart", "test_version")}
COUNTS = "build-test/counts.json"


def run_step(report: Report, where: str, step: str, prefix: Sequence[str | pathlib.Path], *,
             tree: pathlib.Path, logs: pathlib.Path, options: Sequence[str] = ()) -> bool:
    """`prefix` runs a command in the sources that are in the folder `tree`."""
    what, log = f"{where}: {step}", logs / f"{step}.txt"
    if step in FIRST_STEPS:
        return report.run(what, [*prefix, *FIRST_STEPS[step]], log)
    part = ("quick", *SUBSETS[step]) if step in SUBSETS else (step,)
    return report.run(what, [*prefix, "tools/test", "--only", *part, f"--counts={COUNTS}",
                             *options], log, cases=counts(tree / COUNTS))
