#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Builds Posthaste and runs its checks and tests; called by tools/test.

Folders are compiled one after the other. What is compiled is tested while the next one compiles.
The last line of all is the number of passed and failed cases; a build or a tool that fails counts
as one case.
"""
from __future__ import annotations

import argparse
import concurrent.futures
import os
import pathlib
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from testing.builds import ADDRESS, OPTIMIZED, THREAD  # noqa: E402
from testing.fuzzing import fuzz_targets, run_fuzzer  # noqa: E402
from testing.one import run_one  # noqa: E402
from testing.releases import FIRST_STEPS, RELEASES, run_release, skip_release  # noqa: E402
from testing.report import ROOT, Cases, Report, Skip, junit  # noqa: E402
from testing.suites import (PYTEST, build_earlier_release, run_appliance,  # noqa: E402
                            run_history, run_numa_matrix, run_pytest, run_suites, skip_pytest)

HISTORY_SECONDS = 3600
END_TO_END = ("-n", "3", "--dist", "loadgroup", "tests/e2e", "tests/scapy")
PARTS = ("sources", "build", "e2e", "vm", "asan", "fuzz", "tsan")
# They download a Debian system, so they run only by name.
APPLIANCE = ("package", "image", "container")
NAMED = ("release", *APPLIANCE, "numa", "history")
CHROOT_STEPS = (*FIRST_STEPS, *PARTS, "package", "image")  # unless others are named
FAST = {"sources", "asan"}


class Plan:
    """The steps that a command line asks for, side by side where they do not need each other."""

    def __init__(self, report: Report, fuzz_seconds: int) -> None:
        self.report = report
        self.fuzz_seconds = fuzz_seconds
        self.tests = concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0)))
        self.pending: list[concurrent.futures.Future[None]] = []

    def start(self, step: Callable[..., None], *arguments: Any) -> None:
        self.pending.append(self.tests.submit(step, self.report, *arguments))

    def run(self, parts: set[str]) -> None:
        """Compiles folder after folder; returns when the last test has ended."""
        if "sources" in parts:
            self.start(check_sources)
        if parts == set(PARTS):
            skip_named_parts(self.report)
        if "e2e" in parts:
            build_earlier_release(self.report, OPTIMIZED)
        if parts & {"build", "e2e", "vm", "numa", *APPLIANCE} and OPTIMIZED.compile(
                self.report, files=OPTIMIZED.programs,
                suites=OPTIMIZED.suites if "build" in parts else ()):
            if "e2e" in parts:
                self.start(run_end_to_end)
            if "build" in parts:
                self.start(run_suites, OPTIMIZED, OPTIMIZED.suites)
            if "vm" in parts:
                self.start(run_pytest, OPTIMIZED, ("tests/vm",), "vm")
            if "numa" in parts:
                self.start(run_numa_matrix, OPTIMIZED)
            for part in parts.intersection(APPLIANCE):
                self.start(run_appliance, OPTIMIZED, part)
        if "asan" in parts and ADDRESS.compile(self.report):
            self.start(run_suites, ADDRESS, ADDRESS.suites)
        if "fuzz" in parts and ADDRESS.compile(self.report, suites=("fuzz",)):
            self.start(run_suites, ADDRESS, ("fuzz",))
            for target in fuzz_targets(ADDRESS):
                self.start(run_fuzzer, ADDRESS, target, self.fuzz_seconds)
        if "tsan" in parts and THREAD.compile(self.report):
            self.start(run_suites, THREAD, THREAD.suites)
        if "release" in parts:
            self.report.run("release: compile", [ROOT / "tools/build_release"],
                            ROOT / "build-release/log/compile.txt")
        for step in self.pending:
            step.result()


def run_end_to_end(report: Report) -> None:
    """One after the other, since both need processors in time."""
    run_pytest(report, OPTIMIZED, END_TO_END)
    run_history(report, OPTIMIZED, "--short")


def skip_named_parts(report: Report) -> None:
    """Counts what even a full run leaves out."""
    for part in APPLIANCE:
        skip_pytest(report, part, "they download a Debian system")
    skip_pytest(report, "numa", "they boot seven emulated servers")
    reason = "it compiles the router again (run: tools/test --only release)"
    report.count("release", Cases(skipped=(Skip("release: compile", reason),)))
    reason = "it takes an hour (run: sudo tools/test --only history)"
    report.count("history", Cases(skipped=(Skip("history: goals", reason),)))
    for release in RELEASES:
        skip_release(report, release, "it builds and tests everything again in a chroot")


def check_format(report: Report) -> None:
    """Each version of clang-format breaks some lines in its own way, so only one can judge."""
    wanted, = re.findall(r"^# .*clang-format (\d+)", (ROOT / ".clang-format").read_text(), re.M)
    said = subprocess.run(["clang-format", "--version"], check=True, capture_output=True,
                          text=True).stdout
    if f"version {wanted}." not in said:
        reason = f"the sources are formatted by clang-format {wanted}; this is {said.strip()}"
        report.count("sources: format", Cases(skipped=(Skip("sources: format", reason),)))
        return
    listed = subprocess.run(["git", "ls-files", "*.cpp", "*.c", "*.h"], cwd=ROOT, check=True,
                            capture_output=True, text=True).stdout.split()
    report.run(f"sources: format ({len(listed)} files)",
               ["clang-format", "--dry-run", "--Werror", *listed],
               OPTIMIZED.folder / "log/format.txt")


def check_sources(report: Report) -> None:
    check_format(report)
    for tool in ("tidy", "lint"):
        log = OPTIMIZED.folder / f"log/{tool}.txt"
        report.run(f"sources: {tool}", [sys.executable, f"tools/{tool}.py"], log)
        left_out = re.findall(r"^skipped: (.+?): (.+)", log.read_text(errors="replace"), flags=re.M)
        if left_out:
            report.count(f"sources: {tool}", Cases(skipped=tuple(Skip(*it) for it in left_out)))
    results = OPTIMIZED.folder / "checks.junit.xml"
    report.run("sources: tests of the checks", [*PYTEST, f"--junitxml={results}", "tests/checks"],
               OPTIMIZED.folder / "log/checks.txt", cases=junit(results))


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tools/test", description="Installs what is missing, builds, runs all tests.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="examples:\n"
        "  tools/test                               everything\n"
        "  tools/test routing/rib/rib.cpp               the tests of that file\n"
        "  tools/test tests/e2e/test_routes.py      that file's\n"
        "  tools/test a_lease_ends                  those whose name has these words\n\n"
        "logs: build*/log/; the last line of output is 'N passed, N failed'")
    parser.add_argument("subject", nargs="*", metavar="FILE_OR_NAME",
                        help="run only the tests of this file, or those with this in their name")
    parser.add_argument("--fast", action="store_true",
                        help="only the checks of the sources, unit and component tests")
    parser.add_argument("--only", choices=(*PARTS, *NAMED, *RELEASES), metavar="PART",
                        help="one of %(choices)s: "
                        "checks of the sources; property tests, simulations and "
                        "benchmarks; end to end; a virtual machine with emulated network cards; "
                        "unit and component tests with AddressSanitizer; fuzzing; thread tests "
                        "with ThreadSanitizer. Only by name: whether a release compiles; the "
                        "Debian packages in a container; the disk image in virtual machines; "
                        "the container image under Podman; "
                        "starts in emulated servers with up to eight NUMA nodes; "
                        "an hour of faults on a whole site, with goals for the gaps; "
                        "bootstrap, quickstart, tests, packages and image on that release of "
                        "Debian, in a chroot")
    parser.add_argument("--step", action="append", choices=(*FIRST_STEPS, *PARTS, *NAMED),
                        metavar="STEP", help="in the chroot, run only bootstrap, quickstart or "
                        "this part; may be repeated")
    parser.add_argument("--chroot", type=pathlib.Path, metavar="FOLDER",
                        help="keep the chroot in this folder, and use the one that is there")
    parser.add_argument("--counts", type=pathlib.Path, metavar="FILE",
                        help="also write the sums, the skipped and the failed cases there, as JSON")
    parser.add_argument("--fuzz-seconds", type=int, default=0,
                        help="search this long with each fuzz target, from a new seed; without it "
                        "each gets a fixed number of inputs from a fixed seed")
    parser.add_argument("--history-seconds", type=int, default=HISTORY_SECONDS,
                        help="of --only history (%(default)s)")
    parser.add_argument("--history-seed", type=int, default=1,
                        help="of the faults of --only history (%(default)s)")
    options = parser.parse_args()
    if (options.step or options.chroot) and options.only not in RELEASES:
        parser.error(f"--step and --chroot need --only {' or --only '.join(RELEASES)}")
    return options


def main() -> int:
    options = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    report = Report()
    try:
        if options.subject:
            run_one(report, options.subject)
        elif options.only in RELEASES:
            run_release(report, options.only, options.step or CHROOT_STEPS, options.chroot,
                        [f"--fuzz-seconds={options.fuzz_seconds}",
                         f"--history-seconds={options.history_seconds}",
                         f"--history-seed={options.history_seed}"])
        elif options.only == "history":
            if OPTIMIZED.compile(report, files=OPTIMIZED.programs):
                run_history(report, OPTIMIZED, f"--seconds={options.history_seconds}",
                            f"--seed={options.history_seed}")
        else:
            parts = {options.only} if options.only else FAST if options.fast else set(PARTS)
            Plan(report, options.fuzz_seconds).run(parts)
    except KeyboardInterrupt:
        report.stop()
        return 130
    if options.counts:
        report.write_counts(options.counts)
    return report.end()


if __name__ == "__main__":
    sys.exit(main())
