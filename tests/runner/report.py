# SPDX-License-Identifier: BSD-3-Clause
"""Runs commands side by side, counts their cases and their time, and says how they ended."""
from __future__ import annotations

import collections
import dataclasses
import json
import os
import pathlib
import re
import shlex
import subprocess
import threading
import time
import xml.etree.ElementTree as ElementTree
from collections.abc import Callable, Mapping, Sequence

from runner.skips import NOT_QUICK, PRERELEASE, Skip
from testing.jobs import Resources

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRESS_SECONDS = 30
TAIL_LINES = 40
NAMES_SHOWN = 3  # of the cases that were skipped for one reason
FAILURES_SHOWN = 20
EXPENSIVE_FILES_SHOWN = 10
MESSAGE_CHARACTERS = 400  # of each
FAILURE_LINE = re.compile(r"\berror:|FAILED|^E  |ERROR: |^==\d+==|WARNING: ThreadSanitizer")

# From the names of a case's suite, class and itself in a JUnit file to the command that runs it.
Repeat = Callable[[str, str, str], str]


@dataclasses.dataclass(frozen=True)
class Failure:
    """A test case or a command that failed, and the command line that repeats it."""
    name: str
    message: str
    repeat: str


@dataclasses.dataclass(frozen=True)
class Cases:
    """How many test cases passed and failed, and which were not run."""
    passed: int = 0
    failed: int = 0
    skipped: tuple[Skip, ...] = ()
    failures: tuple[Failure, ...] = ()
    excuses: tuple[str, ...] = ()  # late results that the history check attributes to a stall
    cpu_seconds: Mapping[str, float] = dataclasses.field(default_factory=dict)  # by test file


@dataclasses.dataclass(frozen=True)
class Timing:
    """What one command took: seconds on the clock, and of processors."""
    what: str
    seconds: float
    processor_seconds: float


class Report:
    """What has run and what is running; usable from several threads."""

    def __init__(self) -> None:
        self._started = time.monotonic()
        self._lock = threading.Lock()
        self._running: dict[str, pathlib.Path] = {}
        self._processes: set[subprocess.Popen[bytes]] = set()
        self._stopping = False
        self._cases: list[Cases] = []
        self._failed: list[str] = []
        self._timings: list[Timing] = []
        self._ended = threading.Event()
        threading.Thread(target=self._show_progress, daemon=True).start()

    def say(self, text: str) -> None:
        elapsed = int(time.monotonic() - self._started)
        print(f"[{elapsed // 60:2d}:{elapsed % 60:02d}] {text}", flush=True)

    def run(self, what: str, command: Sequence[str | pathlib.Path], log: pathlib.Path, *,
            env: Mapping[str, str] | None = None,
            cases: Callable[[], Cases] | None = None, quiet: bool = False) -> bool:
        """Runs one command with its output in `log`. `cases` reads the result files it leaves;
        without it the command itself is one case, where `quiet` only if it fails. True where it
        ended with status 0."""
        log.parent.mkdir(parents=True, exist_ok=True)
        began = time.monotonic()
        with open(log, "wb") as stream:
            process = subprocess.Popen(command, cwd=ROOT, stdout=stream, stderr=subprocess.STDOUT,
                                       stdin=subprocess.DEVNULL, env={**os.environ, **(env or {})})
            with self._lock:
                self._running[what] = log
                self._processes.add(process)
                if self._stopping:
                    process.terminate()
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
        good = process.returncode == 0
        found = cases() if cases else Cases(int(good), int(not good))
        if not good and not found.failures:
            failure = Failure(what, f"status {process.returncode}", command_line(command, env))
            found = dataclasses.replace(found, failed=found.failed or 1, failures=(failure,))
        timing = Timing(what, time.monotonic() - began, usage.ru_utime + usage.ru_stime)
        with self._lock:
            del self._running[what]
            self._processes.discard(process)
            self._timings.append(timing)
        if not (quiet and good):
            self.count(what, found, log, timing.seconds)
        return good

    def count(self, what: str, cases: Cases, log: pathlib.Path | None = None,
              seconds: float = 0.0) -> None:
        """Adds up the cases of a step, says how it ended, and shows the log of a bad one."""
        text = f"{what}: {cases.passed} passed, {cases.failed} failed"
        text += f", {len(cases.skipped)} skipped" if cases.skipped else ""
        with self._lock:
            self._cases.append(cases)
            if self._stopping:
                return
            self.say(f"{text} ({seconds:.1f} s)")
            if cases.failed:
                self._failed.append(what)
                if log is not None:
                    show_tail(log)

    def skip(self, what: str, reason: str, deferred: bool = False) -> None:
        """Counts a whole step as one skipped case."""
        self.count(what, Cases(skipped=(Skip(what, reason, deferred),)))

    def fail_unexpected_skips(self, repeat: str) -> None:
        """Counts each skipped case as failed unless CI accepts its reason."""
        failures = tuple(Failure(skip.name, "skipped for a reason that tests/runner/skips.py does "
                                 f"not list: {skip.reason}", repeat)
                         for skip in self._sums().skipped if not skip.is_accepted_in_ci)
        if failures:
            self.count("unexpected skips", Cases(failed=len(failures), failures=failures))

    def stop(self) -> None:
        """Ends all commands that run, and those that are about to start."""
        with self._lock:
            self._stopping = True
            for process in self._processes:
                process.terminate()

    def end(self) -> int:
        """Prints the times and the sums; the exit status."""
        self._ended.set()
        self._print_times()
        sums = self._sums()
        show_expensive_files(sums.cpu_seconds)
        for deferred, title in ((True, "belongs to the full suite"), (False, "cannot run here")):
            if skipped := [skip for skip in sums.skipped if skip.deferred == deferred]:
                self.say(f"{title}, {len(skipped)} cases skipped:")
                show_reasons(skipped)
        if self._failed:
            self.say(f"failed: {', '.join(self._failed)}")
        for failure in sums.failures[:FAILURES_SHOWN]:
            print(f"    {failure.name}: {failure.message}\n        repeat: {failure.repeat}")
        if len(sums.failures) > FAILURES_SHOWN:
            print(f"    and {len(sums.failures) - FAILURES_SHOWN} more; see the logs")
        for excuse in sums.excuses:
            print(f"    excused: {excuse}")
        print(f"{sums.passed} passed, {sums.failed} failed", flush=True)
        return 1 if sums.failed else 0

    def write_counts(self, path: pathlib.Path) -> None:
        """Writes the sums for counts() of another process."""
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(dataclasses.asdict(self._sums())), encoding="utf-8")

    def _sums(self) -> Cases:
        cpu_seconds: dict[str, float] = collections.defaultdict(float)
        for cases in self._cases:
            for file, seconds in cases.cpu_seconds.items():
                cpu_seconds[file] += seconds
        return Cases(sum(cases.passed for cases in self._cases),
                     sum(cases.failed for cases in self._cases),
                     tuple(skip for cases in self._cases for skip in cases.skipped),
                     tuple(each for cases in self._cases for each in cases.failures),
                     tuple(each for cases in self._cases for each in cases.excuses),
                     dict(cpu_seconds))

    def _print_times(self) -> None:
        """Commands whose names begin alike, up to a colon, are one part."""
        parts: dict[str, list[Timing]] = {}
        for timing in self._timings:
            parts.setdefault(timing.what.split(" (")[0], []).append(timing)
        whole = time.monotonic() - self._started
        width = max([len(name) for name in parts], default=0)
        print(f"\n{'part':{width}}  seconds    CPU seconds")
        for name, timings in parts.items():
            print(f"{name:{width}}  {sum(each.seconds for each in timings):7.0f}  "
                  f"{sum(each.processor_seconds for each in timings):13.0f}")
        used = sum(timing.processor_seconds for timing in self._timings)
        cores = Resources().cpus()
        print(f"{'total':{width}}  {whole:7.0f}  {used:13.0f}  "
              f"({100 * used / (whole * cores):.0f}% of {cores} CPUs)\n")

    def _show_progress(self) -> None:
        while not self._ended.wait(PROGRESS_SECONDS):
            with self._lock:
                running = list(self._running.items())
            if running:
                self.say("  " + "; ".join(f"{what}: {last_line(log)}" for what, log in running))


def command_line(command: Sequence[str | pathlib.Path],
                 env: Mapping[str, str] | None = None) -> str:
    """As one types it in the top folder."""
    variables = [f"{name}={shlex.quote(value)}" for name, value in (env or {}).items()]
    words = [os.path.relpath(word, ROOT) if str(word).startswith(f"{ROOT}/") else str(word)
             for word in command]
    return " ".join([*variables, shlex.join(words)])


def last_line(log: pathlib.Path) -> str:
    """The start of the last line in a log, without the file names that ninja prints."""
    lines = log.read_bytes()[-2000:].decode(errors="replace").strip().splitlines()
    if not lines:
        return "no output yet"
    step = re.match(r"\[\d+/\d+\]", lines[-1])
    return step.group(0) if step else lines[-1].strip()[:60]


def show_tail(log: pathlib.Path) -> None:
    """The end of a log, and before it the first line that looks like a failure."""
    lines = log.read_text(errors="replace").splitlines()
    marked = next((number for number, line in enumerate(lines) if FAILURE_LINE.search(line)), None)
    first = max(0, len(lines) - TAIL_LINES)
    if marked is not None and marked < first:
        print("\n".join(f"    {line}" for line in lines[marked:marked + 15]))
        print("    ...")
    print("\n".join(f"    {line}" for line in lines[first:]))
    print(f"    (full log: {os.path.relpath(log, ROOT)})", flush=True)


def show_reasons(skipped: Sequence[Skip]) -> None:
    for reason in dict.fromkeys(skip.reason for skip in skipped):
        names = [skip.name for skip in skipped if skip.reason == reason]
        more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
        print(f"    {reason}\n        {', '.join(names[:NAMES_SHOWN])}{more}")


def show_expensive_files(cpu_seconds: Mapping[str, float]) -> None:
    if len(cpu_seconds) > 1:
        print("most expensive test files, in CPU seconds:")
        for file in sorted(cpu_seconds, key=lambda it: -cpu_seconds[it])[:EXPENSIVE_FILES_SHOWN]:
            print(f"{cpu_seconds[file]:9.1f}  {file}")
        print()


def cost_of(case: ElementTree.Element) -> tuple[str, float]:
    """The file and the CPU time that conftest.py or case_costs.cpp has recorded. A program without
    GoogleTest only computes, so its name and its elapsed time stand in."""
    recorded = {it.get("name"): it.get("value", "") for it in case.iter("property")}
    if "cpu_seconds" not in recorded:
        return case.get("name", "").rpartition(" ")[2], float(case.get("time", 0))
    # The compiler's paths are relative to a build directory, next to tests/.
    path = os.path.relpath(ROOT / "build" / recorded["source"], ROOT)
    return path, float(recorded["cpu_seconds"])


def skip_of(case: ElementTree.Element) -> Skip | None:
    """None for a case of a JUnit file that has run."""
    name = case.get("name", "")
    if case.get("status") == "notrun":
        return Skip(name, "disabled in its source")
    if (skipped := case.find("skipped")) is None:
        return None
    # GoogleTest names the source line first. For a whole program, meson has only its output.
    said = skipped.get("message") or case.findtext("system-out") or ""
    reason = said.strip().rpartition("\n")[2]
    return Skip(name, "no reason given" if re.fullmatch(r"(\S+:\d+)?", reason) else reason,
                deferred=reason in (NOT_QUICK, PRERELEASE))


def junit(path: pathlib.Path, repeat: Repeat) -> Callable[[], Cases]:
    """A reader of the cases in a JUnit file; a suite that ended badly without cases is one."""
    def read() -> Cases:
        passed = failed = 0
        skipped = []
        failures = []
        cpu_seconds: dict[str, float] = collections.defaultdict(float)
        if not path.exists():
            return Cases()
        for suite in ElementTree.parse(path).getroot().iter("testsuite"):
            cases = suite.findall("testcase")
            if not cases and suite.find("error") is not None:
                failed += 1
            for case in cases:
                file, seconds = cost_of(case)
                cpu_seconds[file] += seconds
                place = f"{case.get('classname')} {case.get('name')}"
                if faults := [*case.findall("failure"), *case.findall("error")]:
                    failed += 1
                    message = " ".join(faults[0].get("message", "").split())[:MESSAGE_CHARACTERS]
                    failures.append(Failure(place, message or "see the log", repeat(
                        suite.get("name", ""), case.get("classname", ""), case.get("name", ""))))
                elif skip := skip_of(case):
                    skipped.append(skip)
                else:
                    passed += 1
        return Cases(passed, failed, tuple(skipped), tuple(failures), cpu_seconds=cpu_seconds)
    path.unlink(missing_ok=True)
    return read


def read_counts(path: pathlib.Path) -> Cases:
    """What Report.write_counts() has written. A run that leaves no file has failed."""
    if not path.exists():
        return Cases(failed=1)
    sums = json.loads(path.read_text(encoding="utf-8"))
    return Cases(sums["passed"], sums["failed"], tuple(Skip(**skip) for skip in sums["skipped"]),
                 tuple(Failure(**failure) for failure in sums["failures"]), tuple(sums["excuses"]),
                 sums.get("cpu_seconds", {}))


def counts(path: pathlib.Path) -> Callable[[], Cases]:
    """Removes the counts of an earlier run, and returns a reader for the next ones."""
    path.unlink(missing_ok=True)
    return lambda: read_counts(path)
