# SPDX-License-Identifier: BSD-3-Clause
"""How libFuzzer's targets are run: with a fixed seed, or in a search for a given time."""
from __future__ import annotations

import pathlib
import shutil
import subprocess

from runner.builds import Build
from runner.report import ROOT, Report

SEED = 1
# As tests/meson.build sets them for the tests.
SANITIZERS = {
    "ASAN_OPTIONS": "abort_on_error=1:detect_stack_use_after_return=1:strict_string_checks=1"
                    ":handle_sigill=1",
    "LSAN_OPTIONS": f"suppressions='{ROOT}/tests/support/lsan.supp':print_suppressions=0",
    "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1",
}
# Inputs of a seeded run, those of the corpus included.
RUNS = {"admin": 130, "claims_frame": 7_000, "claims_session": 200, "client": 3_500,
        "dial": 2_000, "frame": 600_000, "gate": 4_000, "ini": 1_000, "membership": 150,
        "membership_packet": 30_000, "membership_stream": 4_500, "neighbour": 550,
        "pattern": 1_500, "peer_message": 60_000, "pipeline": 550, "policy": 1_200, "register": 220,
        "sealed_stream": 10_000, "serf_layer": 450, "serf_message": 30_000,
        "shared_datagram": 200_000}


def fuzz_targets(build: Build) -> list[pathlib.Path]:
    """The policy target comes first, since it takes over a third of the time of all seeded runs."""
    found = (path for path in (build.folder / "tests/fuzz").glob("*_fuzz") if path.is_file())
    return sorted(found, key=lambda path: (path.name != "policy_fuzz", path))


def run_fuzzer(report: Report, build: Build, target: pathlib.Path, seconds: int) -> None:
    """One target, from its corpus. With `seconds` it searches with a new seed, and goes on from
    what earlier searches left in fuzz/. With 0 it makes a seeded run."""
    name = target.name.removesuffix("_fuzz")
    found = build.folder / "fuzz" / target.name
    found.mkdir(parents=True, exist_ok=True)
    corpus = ROOT / "tests/fuzz/corpus" / name
    # In LLVM 14, the entropic choice of inputs takes up to seven eighths of the time.
    common = ["-print_final_stats=1", "-timeout=60", "-entropic=0",
              f"-artifact_prefix={found}/crash-"]
    command: list[str | pathlib.Path]
    if seconds:
        extent = f"{seconds} s"
        command = [target, *common, f"-max_total_time={seconds}", found,
                   *([corpus] if corpus.is_dir() else [])]
    else:
        extent = f"seed {SEED}, {RUNS[name]} inputs"
        # The order of a folder differs between file systems, so the corpus is a sorted list.
        listed = found.with_suffix(".list")
        inputs = sorted(str(path.relative_to(ROOT)) for path in corpus.glob("*"))
        listed.write_text(",".join(inputs))
        command = [*fixed_addresses(), target, *common, f"-seed={SEED}", f"-runs={RUNS[name]}",
                   f"-seed_inputs=@{listed}"]
    report.run(f"{build.name}: fuzzing ({target.name}, {extent})", command,
               build.folder / f"log/{target.name}.txt", env=SANITIZERS)


def fixed_addresses() -> list[str]:
    """libFuzzer puts values that a target compares into inputs, and pointers are among them. A
    container may forbid this prefix, which turns random addresses off."""
    prefix = ["setarch", "--addr-no-randomize"]
    works = shutil.which(prefix[0]) and subprocess.run(
        [*prefix, "true"], capture_output=True, check=False).returncode == 0
    return prefix if works else []
