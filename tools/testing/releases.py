# SPDX-License-Identifier: BSD-3-Clause
"""Runs the quickstart and the parts of tools/test on a release of Debian, in a chroot."""
from __future__ import annotations

import os
import pathlib
import shutil
import sys
from collections.abc import Sequence

from testing import chroot
from testing.report import ROOT, Cases, Report, Skip, counts

RELEASES = tuple(chroot.RELEASES)
# The steps that are no part of tools/test. They come first, while no tool of the tests is
# installed that could hide a package which they lack.
FIRST_STEPS = {"bootstrap": ("tools/bootstrap", "--quickstart"),
               "quickstart": ("tools/quickstart",)}
COUNTS = "tmp/counts.json"  # in the chroot


def skip_release(report: Report, release: str, why: str) -> None:
    reason = f"{why} (run: sudo tools/test --only {release})"
    report.count(release, Cases(skipped=(Skip(release, reason),)))


def run_release(report: Report, release: str, steps: Sequence[str], kept: pathlib.Path | None,
                options: Sequence[str]) -> None:
    """Runs the steps one after the other; tools/test gets `options` there. The chroot is the
    folder `kept`, or else a new one, which is removed if all steps pass."""
    if os.geteuid() != 0:
        return skip_release(report, release, "a chroot needs root")
    folder = ROOT / f"build-{release}"
    root = kept.resolve() if kept else folder / "chroot"
    if not kept:
        shutil.rmtree(root, ignore_errors=True)

    def run(step: str, *command: str, counted: bool = False) -> bool:
        return report.run(f"{release}: {step}",
                          [sys.executable, chroot.__file__, release, root, *command],
                          folder / f"log/{step}.txt",
                          cases=counts(root / COUNTS) if counted else None)

    if not run("chroot", "true"):
        return
    passed = [run(step, *FIRST_STEPS[step]) if step in FIRST_STEPS else
              run(step, "tools/test", "--only", step, f"--counts=/{COUNTS}", *options, counted=True)
              for step in steps]
    if not all(passed):
        report.say(f"{release}: further logs are in {root / chroot.SOURCES}/build*/log; to run a "
                   f"step again, add: --chroot {root} --step STEP")
    elif not kept:
        shutil.rmtree(root)
