# SPDX-License-Identifier: BSD-3-Clause
"""The build folders of tools/test: how each is configured, and what is compiled in it."""
from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import shutil
from collections.abc import Sequence
from typing import Any

from testing.report import ROOT, Cases, Report

# What was compiled before, here or in another folder, is not compiled again, where there is ccache.
CACHE = {"CCACHE_BASEDIR": str(ROOT), "CCACHE_NOHASHDIR": "1"}
# Tests go before compilers: what waits for the clock must not wait for them, too.
BEHIND_TESTS = ("nice", "-n", "15")
# More compilers than processors would only push each other out of the caches.
PROCESSORS = len(os.sched_getaffinity(0))
C_COMPILER = {"g++": "gcc", "clang++": "clang"}  # of the same kind, for the same sanitizers
# Many sources in one translation unit: their headers are read once.
UNITY = ("--unity=on", "--unity-size=20")

# Abort on the first report, so that a test cannot pass over it. Leaks are looked for too.
SANITIZERS = {
    "ASAN_OPTIONS": "abort_on_error=1:detect_stack_use_after_return=1:strict_string_checks=1",
    "LSAN_OPTIONS": f"suppressions={ROOT}/tests/support/lsan.supp:print_suppressions=0",
    "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1",
    "TSAN_OPTIONS": f"halt_on_error=1:suppressions={ROOT}/tests/tsan.supp",
}


@dataclasses.dataclass(frozen=True)
class Build:
    """One folder: its compiler, its options, and the suites whose programs it compiles."""
    folder: pathlib.Path
    compiler: str
    options: tuple[str, ...]
    suites: tuple[str, ...]
    programs: tuple[str, ...] = ()  # beside those of the suites
    sanitized: bool = True
    linker: str = "lld"  # links a sanitized program in a quarter of the time that GNU ld takes

    @property
    def name(self) -> str:
        return self.folder.name

    @property
    def env(self) -> dict[str, str]:
        return SANITIZERS if self.sanitized else {}

    def introspect(self, what: str) -> list[dict[str, Any]]:
        """What meson knows of the configured folder: its "targets" or its "tests"."""
        text = (self.folder / f"meson-info/intro-{what}.json").read_text(encoding="utf-8")
        return list(json.loads(text))

    def targets(self, suites: Sequence[str]) -> list[str]:
        """The programs that these suites run, by the names that ninja has for them."""
        wanted = {f"posthaste:{suite}" for suite in suites}
        ids = {target for test in self.introspect("tests") if wanted & set(test["suite"])
               for target in test["depends"]}
        files = [pathlib.Path(target["filename"][0]).relative_to(self.folder)
                 for target in self.introspect("targets") if target["id"] in ids]
        return sorted(map(str, files))

    def configure(self, report: Report, quiet: bool = False) -> bool:
        log = self.folder / "log/setup.txt"
        if (self.folder / "build.ninja").exists():  # again only where a meson.build changed
            return report.run(f"{self.name}: configure",
                              ["ninja", "-C", self.folder, "build.ninja"], log, quiet=True)
        cache = "ccache " if shutil.which("ccache") else ""
        return report.run(f"{self.name}: configure",
                          ["meson", "setup", self.folder, "-Dwerror=true", *self.options], log,
                          env={**CACHE, "CXX": cache + self.compiler, "CXX_LD": self.linker,
                               "CC": cache + C_COMPILER[self.compiler], "CC_LD": self.linker},
                          quiet=quiet)

    def compile(self, report: Report, *, suites: Sequence[str] | None = None,
                files: Sequence[str] | None = None, quiet: bool = False) -> bool:
        """Compiles what these suites run, and these files; without either, all that the folder is
        for."""
        if not self.configure(report, quiet):
            return False
        if suites is None and files is None:
            suites, files = self.suites, self.programs
        wanted = [*self.targets(suites or ()), *(files or ())]
        if not wanted:
            report.count(f"{self.name}: no target to compile", Cases(failed=1))
            return False
        command: list[str | pathlib.Path] = [
            *BEHIND_TESTS, "ninja", "-j", str(PROCESSORS), "-C", self.folder, *wanted]
        return report.run(f"{self.name}: compile", command,
                          self.folder / "log/compile.txt", env=CACHE, quiet=quiet)


# What the end-to-end tests run.
PROGRAMS = ("controlplane/posthaste", "tools/posthastectl", "tests/support/libpreloaded_card.so",
            "tools/client/conformance/client-adapter", "tools/client/examples/example-greeter-c",
            "tools/client/examples/example-hello-c", "tools/client/examples/example-hello-cpp",
            "tests/sim/libclient-simulation.so", "tools/link/posthaste-link")
BENCHMARKS = ("tools/benchmark/posthaste-bench", "tools/benchmark/request-timer",
              "tools/benchmark/messages/message-load", "tools/benchmark/client-agents",
              "tools/benchmark/path-relay", "tools/benchmark/crowd/posthaste-crowd",
              "tools/benchmark/crowd/crowd-peer")
# As users run it, but with assertions: the programs, and tests whose worth grows with their number.
OPTIMIZED = Build(
    ROOT / "build", "g++", (*UNITY, "-Ddebug=false"),
    ("property", "sim", "benchmark", "memory", "optimized"),
    PROGRAMS + BENCHMARKS, sanitized=False, linker="bfd")
# To compile with optimisation takes twice as long, which the tests do not win back. Line numbers
# are all that the report of a sanitizer needs.
ADDRESS = Build(
    ROOT / "build-asan", "clang++",
    (*UNITY, "-Db_sanitize=address,undefined", "-Db_lundef=false", "-Doptimization=0",
     "-Ddebug=false", "-Dcpp_args=-gline-tables-only -Wthread-safety"),
    ("unit", "component"))
THREAD = Build(
    ROOT / "build-tsan", "clang++",
    (*UNITY, "-Db_sanitize=thread", "-Db_lundef=false", "-Doptimization=0",
     "-Ddebug=false", "-Dcpp_args=-gline-tables-only"),
    ("threads",))
# Each source on its own, without optimisation: quick to compile again after a change.
DEVELOPMENT = Build(
    ROOT / "build-dev", "clang++", ("-Doptimization=0", "-Dcpp_args=-Wthread-safety"), (),
    sanitized=False)
