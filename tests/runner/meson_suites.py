# SPDX-License-Identifier: BSD-3-Clause
"""How the test programs of a build folder are run, by `meson test`."""
from __future__ import annotations

import dataclasses
import json
import re
import shlex
from collections.abc import Sequence

from runner.builds import Build
from runner.report import ROOT, Cases, Failure, Report, junit
from runner.skips import NOT_QUICK, Skip
from testing.jobs import TEST_JOBS

TIMED = "_in_time"  # ends the name of each case that judges real time


def run_suites(report: Report, build: Build, names: Sequence[str]) -> None:
    """Runs suites without their timed cases, several programs at a time."""
    run_meson(report, build, ", ".join(names), f"-*{TIMED}",
              [f"--num-processes={TEST_JOBS}",
               *(word for name in names for word in ("--suite", name))])


def run_timed_cases(report: Report, build: Build, names: Sequence[str]) -> None:
    """Runs the cases that run_suites() leaves out, one program at a time."""
    wanted = {f"posthaste:{name}" for name in names}
    # A test with arguments has a filter of its own, and run_suites() has run all of it.
    programs = [test["name"] for test in build.introspect("tests") if wanted & set(test["suite"])
                and test["protocol"] == "gtest" and len(test["cmd"]) == 1]
    run_meson(report, build, "timed cases", f"*{TIMED}", ["--num-processes=1", *programs])


def skip_timed_cases(report: Report) -> None:
    case = re.compile(rf"^TEST\w*\(\s*\w+,\s*(\w+{TIMED})\s*\)", re.M)
    report.count("timed cases", Cases(skipped=tuple(
        Skip(name, NOT_QUICK, deferred=True)
        for path in sorted((ROOT / "tests").rglob("*_test.cpp"))
        for name in case.findall(path.read_text(encoding="utf-8")))))


def bare_name(test: str) -> str:
    """Meson's logs put the project and the suite before the name of a test."""
    return re.split("[ :]", test)[-1]


def repeat_command(build: Build, program: str, case: str = "") -> str:
    chosen = f"GTEST_FILTER={shlex.quote(case)} " if case else ""
    return f"{chosen}meson test -C {build.name} --verbose {bare_name(program)}"


def run_meson(report: Report, build: Build, what: str, cases: str, choice: Sequence[str]) -> None:
    log = "-".join(re.findall(r"\w+", what))
    programs = build.folder / f"meson-logs/{log}.json"
    programs.unlink(missing_ok=True)
    # Meson would count an earlier run's cases for a program that crashes.
    for test in build.introspect("tests"):
        if test["name"] in choice or any(it.partition(":")[2] in choice for it in test["suite"]):
            (build.folder / f"{test['name']}.xml").unlink(missing_ok=True)

    def repeat(suite: str, group: str, name: str) -> str:
        # A suite of GoogleTest is named PROJECT.PROGRAM.GROUP. Other programs are one case each.
        if "." in suite:  # a failure before its first case has no name
            return repeat_command(build, suite.split(".")[1], f"{group}.{name}" if name else "")
        return repeat_command(build, name)
    read_cases = junit(programs.with_suffix(".junit.xml"), repeat)

    def read() -> Cases:
        said = programs.read_text(errors="replace") if programs.exists() else ""
        return with_ended_programs(read_cases(), build, said)
    report.run(f"{build.name}: {what}",
               ["meson", "test", "-C", build.folder, "--no-rebuild", "--logbase", log,
                "--print-errorlogs", *choice],
               build.folder / f"log/{log}.txt", env={"GTEST_FILTER": cases}, cases=read)


def with_ended_programs(cases: Cases, build: Build, log: str) -> Cases:
    """Adds the programs of Meson's JSON log that crashed, hung, or failed after their last case.
    Meson's JUnit file names no case of theirs, or counts them as passed."""
    failures = list(cases.failures)
    for run in map(json.loads, log.splitlines()):
        program = bare_name(run["name"])
        whole = repeat_command(build, program)
        if run["result"] in ("OK", "SKIP") or any(
                each.repeat != whole and each.repeat.endswith(f" {whole}") for each in failures):
            continue
        marks = re.findall(r"^\[ +(RUN|OK|FAILED|SKIPPED) +\] (\S+)", run["stdout"], flags=re.M)
        case = marks[-1][1] if marks and marks[-1][0] == "RUN" else ""
        failures = [each for each in failures if each.repeat != whole]
        failures.append(Failure(f"{program} {case}".strip(),
                                f"{run['result']}, status {run['returncode']}",
                                repeat_command(build, program, case)))
    return dataclasses.replace(cases, failed=max(cases.failed, len(failures)),
                               failures=tuple(failures))
