# SPDX-License-Identifier: BSD-3-Clause
"""The build folders of tools/test: how each is configured, and what is compiled in it."""
from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shutil
from collections.abc import Sequence
from typing import Any

from runner.report import ROOT, Cases, Report
from testing.jobs import COMPILE_JOBS

# What was compiled before, here or in another folder, is not compiled again, where there is ccache.
CACHE = {"CCACHE_BASEDIR": str(ROOT), "CCACHE_NOHASHDIR": "1", "CCACHE_DEPEND": "1"}
# .ci/run sets it. For a user, a new compiler's warning must not stop the build.
WARNINGS_ARE_ERRORS = os.environ.get("POSTHASTE_WERROR") == "1"
WERROR = f"-Dwerror={str(WARNINGS_ARE_ERRORS).lower()}"
# Passed on through sudo and chroot.
BUILD_VARIABLES = ("CFLAGS", "CXXFLAGS", "POSTHASTE_JOBS", "POSTHASTE_WERROR")
# The report looks for English messages in the log, and ccache shares no object between locales.
NINJA = ("env", "-uLC_ALL", "-uLC_CTYPE", "-uLC_MESSAGES", "LANG=C.UTF-8", "ninja")
C_COMPILER = {"g++": "gcc", "clang++": "clang"}  # of the same kind, for the same sanitizers


@dataclasses.dataclass(frozen=True)
class Build:
    """One folder: its compiler, its options, and the suites whose programs it compiles."""
    folder: pathlib.Path
    compiler: str
    options: tuple[str, ...]
    suites: tuple[str, ...]
    linker: str = "lld"  # links a sanitized program in a quarter of the time that GNU ld takes

    @property
    def name(self) -> str:
        return self.folder.name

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
        options = ["-Dtests=true", WERROR, *self.options]
        settings, stamp = " ".join([self.compiler, self.linker, *options]), self.folder / "settings"
        if stamp.exists() and stamp.read_text(encoding="utf-8") == settings:
            # Again only where a meson.build changed.
            return report.run(f"{self.name}: configure",
                              ["ninja", "-C", self.folder, "build.ninja"], log, quiet=True)
        shutil.rmtree(self.folder / "meson-private", ignore_errors=True)  # has earlier settings
        cache = "ccache " if shutil.which("ccache") else ""
        if not report.run(f"{self.name}: configure", ["meson", "setup", self.folder, *options], log,
                          env={**CACHE, "CXX": cache + self.compiler, "CXX_LD": self.linker,
                               "CC": cache + C_COMPILER[self.compiler], "CC_LD": self.linker},
                          quiet=quiet):
            return False
        stamp.write_text(settings, encoding="utf-8")
        return True

    def make_unity_files_relative(self) -> None:
        """Meson writes absolute paths into them, so ccache could not share them between clones."""
        for unit in self.folder.glob("**/*.p/*-unity*.c*"):
            text = unit.read_text(encoding="utf-8") if unit.suffix in (".c", ".cpp") else ""
            if sources := re.findall(r"^#include ?<(/.+)>$", text, flags=re.M):
                unit.write_text("".join(f'#include "{os.path.relpath(source, unit.parent)}"\n'
                                        for source in sources), encoding="utf-8")

    def compile(self, report: Report, *, suites: Sequence[str] = (), files: Sequence[str] = (),
                quiet: bool = False) -> bool:
        """Compiles what these suites run, and these files."""
        if not self.configure(report, quiet):
            return False
        if shutil.which("ccache"):
            self.make_unity_files_relative()
        wanted = [*self.targets(suites), *files]
        if not wanted:
            report.count(f"{self.name}: no target to compile", Cases(failed=1))
            return False
        return report.run(f"{self.name}: compile",
                          [*NINJA, "-j", str(COMPILE_JOBS), "-C", self.folder, *wanted],
                          self.folder / "log/compile.txt", env=CACHE, quiet=quiet)


# Its one test depends on the programs that the Python tests run.
PYTHON_SUITE = "python"
# What only slow and timed tests run.
BENCH = "tools/benchmark/posthaste-bench"
BENCHMARKS = (BENCH, "tools/benchmark/forward-worker", "tools/benchmark/request-timer",
              "tools/benchmark/messages/message-load",
              "tools/benchmark/messages/message-load-valkey",
              "tools/benchmark/messages/message-load-zeromq",
              "tools/benchmark/messages/zeromq-proxy", "tools/benchmark/client-agents",
              "tools/benchmark/path-relay", "tools/benchmark/crowd/posthaste-crowd",
              "tools/benchmark/crowd/crowd-peer")
SLOW_SUITES = ("benchmark", "slow")
LINK_CROWD = "tests/e2e/link/link_crowd/link-crowd"
# As users build it, but with assertions. It is not build/, from which users install.
OPTIMIZED = Build(ROOT / "build-test", "g++", (),
                  ("unit", "component", "property", "sim", "memory", "optimized"), linker="bfd")
# To compile with optimisation takes twice as long, which the tests do not win back. Line numbers
# are all that the report of a sanitizer needs. UBSan's checks of pointers compile faster as traps;
# AddressSanitizer reports those as ILL, with their lines.
ADDRESS = Build(
    ROOT / "build-asan", "clang++",
    ("--buildtype=plain", "-Db_sanitize=address,undefined", "-Db_lundef=false",
     "-Dcpp_args=-gline-tables-only -Wthread-safety "
     "-fsanitize-trap=null,alignment,pointer-overflow"),
    ("unit", "component"))
THREAD = Build(
    ROOT / "build-tsan", "clang++",
    ("--buildtype=plain", "-Db_sanitize=thread", "-Db_lundef=false",
     "-Dcpp_args=-gline-tables-only"),
    ("threads",))
# Each source on its own, without optimisation: quick to compile again after a change.
DEVELOPMENT = Build(ROOT / "build-dev", "clang++",
                    ("--buildtype=debug", "--unity=off", "-Dcpp_args=-Wthread-safety"), ())
