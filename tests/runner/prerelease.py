# SPDX-License-Identifier: BSD-3-Clause
"""The part `prerelease` of tools/test: a sequence of other parts that can be resumed."""
from __future__ import annotations

import hashlib
import os
import pathlib
import subprocess
from collections.abc import Mapping, Sequence

from runner.builds import BUILD_VARIABLES
from runner.environments.table import ENVIRONMENTS
from runner.report import ROOT, Report, counts, read_counts
from testing.sources import is_checkout, source_files

FUZZ_SECONDS = 60  # per target
PARTS = ("timed-extra", "benchmarks", "asan-e2e", "lint", "fuzz", "search", "package", "image",
         "container")


def prerelease_steps(fuzz_seconds: int) -> dict[str, list[str]]:
    """The command of each step, by name."""
    only = [str(ROOT / "tools/test"), "--only"]
    steps = {part: [*only, part] for part in PARTS}
    steps["fuzz"].append(f"--fuzz-seconds={fuzz_seconds or FUZZ_SECONDS}")
    return steps | {f"environment-{name}": [*only, "environments", f"--environment={name}"]
                    for name in ENVIRONMENTS}


def fingerprint(root: pathlib.Path, command: Sequence[str]) -> str:
    """Identifies the inputs of a step. The user is one of them: without root, tests are skipped."""
    commit = subprocess.run(["git", "rev-parse", "HEAD"], cwd=root, capture_output=True,
                            check=False).stdout if is_checkout(root) else b""
    files = [(name, (root / name).stat().st_mode,
              hashlib.sha256((root / name).read_bytes()).digest()) for name in source_files(root)]
    variables = [os.environ.get(name) for name in BUILD_VARIABLES]
    inputs = (commit, files, [*command], variables, os.geteuid())
    return hashlib.sha256(ascii(inputs).encode()).hexdigest()[:16]


def run_prerelease(report: Report, steps: Mapping[str, Sequence[str]],
                   root: pathlib.Path = ROOT) -> None:
    """Runs the steps that have not yet passed with these sources, and counts the cases of all.
    Each command gets the option --counts=FILE."""
    folder = root / "build-prerelease"
    (folder / "passed").mkdir(parents=True, exist_ok=True)
    for name, command in steps.items():
        inputs = fingerprint(root, command)
        kept, results = folder / f"passed/{name}-{inputs}.json", folder / "counts.json"
        if kept.exists():
            report.count(f"prerelease: {name} (from an earlier run)", read_counts(kept))
            continue
        passed = report.run(f"prerelease: {name}", [*command, f"--counts={results}"],
                            folder / f"log/{name}.txt", cases=counts(results))
        # If the sources changed meanwhile, it is unknown which version the step has tested.
        if passed and not read_counts(results).failed and fingerprint(root, command) == inputs:
            results.replace(kept)
