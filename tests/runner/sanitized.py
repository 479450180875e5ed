# SPDX-License-Identifier: BSD-3-Clause
"""Runs the end-to-end tests of the gate, the link and the C library under ASan and UBSan.

The tests get an overlay of build-test, in which scripts start the programs of build-asan. The
router, and the library that Python loads, remain those of build-test. Some client histories run
with the core of build-asan.
"""
from __future__ import annotations

import pathlib
import re
import shlex
import shutil
import subprocess
from collections.abc import Sequence

from runner.builds import ADDRESS, OPTIMIZED, PYTHON_SUITE
from runner.fuzzing import SANITIZERS
from runner.report import Cases, Failure, Report
from runner.suites import PARALLEL, run_pytest

PROGRAM = re.compile(r".*/(posthaste-(gate|link)|c-client-\w+|client-adapter|example-[\w-]+)")
LIBRARY = "tools/client/c"
POSIX_LIBRARY = "tests/e2e/c_client/posix"  # its tests select it with LD_LIBRARY_PATH
SIMULATED_CORE = "tests/sim/libclient-simulation.so"
HISTORIES = "tests/sim/protocol/test_client_simulation.py"
SAMPLE = ("gate/test_gate.py", "link/test_link_streams.py", "link/test_link_trust.py",
          *(f"c_client/test_c_{name}.py"
            for name in ("calls", "closing", "offers", "transport", "wakeups")))
ALL = ("gate", "link", "c_client",
       *(f"messaging/test_{name}.py"
         for name in ("clients", "client_contract", "client_streams", "to_all")))
# Keywords of tests that run only without sanitizers.
EXCLUDED = (
    # They load the library into Python or link it themselves, so nothing would be instrumented.
    "test_c_agent.py", "test_c_core_host.py", "test_c_hosts.py", "test_c_linking.py",
    # They run ldd, which cannot read a script.
    "test_the_link_needs_no_dpdk", "test_the_programs_get_this_library",
    # They would measure the memory of the sanitizer.
    "test_an_agent_is_small", "memory_stays_flat")
REPORT_LINE = re.compile(r"^.*(Sanitizer|runtime error:).*", re.M)


def sanitized_targets(sample: bool) -> list[str]:
    """What the tests need from build-asan, which must be configured."""
    programs = [name for name in ADDRESS.targets([PYTHON_SUITE]) if PROGRAM.fullmatch(name)]
    programs.append(SIMULATED_CORE)
    if sample:
        return [name for name in programs if not name.startswith("tools/client/")]
    return [*programs, f"{POSIX_LIBRARY}/libposthaste.so.2"]


def launcher(build: pathlib.Path, program: str, reports: pathlib.Path) -> str:
    """The script sets the variables itself, because tests clear the environment or point
    LD_LIBRARY_PATH at the uninstrumented library."""
    options = " ".join(f"{name}=" + shlex.quote(f'{value}:log_path="{reports}/report"')
                       for name, value in SANITIZERS.items())
    return f"""\
#!/bin/sh
build={shlex.quote(str(build))}
case $LD_LIBRARY_PATH in
    */{POSIX_LIBRARY}) library={POSIX_LIBRARY} ;;
    *) library={LIBRARY} ;;
esac
export {options} LD_LIBRARY_PATH="$build/$library${{LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}}"
exec "$build/{program}" "$@"
"""


def make_overlay(overlay: pathlib.Path, plain: pathlib.Path, sanitized: pathlib.Path,
                 programs: Sequence[str]) -> pathlib.Path:
    """Returns the empty folder to which the sanitizers will write their reports."""
    shutil.rmtree(overlay, ignore_errors=True)
    reports = overlay / "reports"
    reports.mkdir(parents=True)
    reports.chmod(0o1777)  # tests also start programs without privileges
    for program in programs:
        (overlay / program).parent.mkdir(parents=True, exist_ok=True)
        (overlay / program).write_text(launcher(sanitized, program, reports), encoding="utf-8")
        (overlay / program).chmod(0o755)
    for folder in {parent for program in programs for parent in pathlib.Path(program).parents}:
        for entry in (plain / folder).iterdir():
            if not (overlay / folder / entry.name).exists():
                (overlay / folder / entry.name).symlink_to(entry)
    return reports


def check_reports(report: Report, part: str, reports: pathlib.Path) -> None:
    """Each report is a failed case, whether or not a test has noticed it."""
    for path in sorted(reports.iterdir()):
        try:
            found = REPORT_LINE.search(path.read_text(errors="replace"))
            message, log = found[0] if found else "", path
        except PermissionError:  # the tests have run under sudo
            message, log = "only root can read this report", None
        if message:
            failure = Failure(str(path), message, f"tools/test --only {part}")
            report.count(f"{part}: sanitizer report", Cases(failed=1, failures=(failure,)), log)


def run_histories(report: Report, part: str, count: int, reports: pathlib.Path) -> None:
    """Python is not instrumented, so it must preload the runtime, and its leaks do not count."""
    runtime = subprocess.run([ADDRESS.compiler, "-print-file-name=libclang_rt.asan-x86_64.so"],
                             check=True, capture_output=True, text=True).stdout.strip()
    options = [f'{name}={value}:detect_leaks=0:log_path="{reports}/report"'
               for name, value in SANITIZERS.items()]
    run_pytest(report, f"{part}: client histories", f"{part}-histories",
               ["-k", "keep_the_contract and first", HISTORIES], privileged=False,
               inside=["env", f"LD_PRELOAD={runtime}", *options, "POSTHASTE_FIRST_SEED=1000",
                       f"POSTHASTE_HISTORIES={count}",
                       f"POSTHASTE_SIMULATED_CORE={ADDRESS.folder / SIMULATED_CORE}"])


def run_sanitized(report: Report, part: str) -> None:
    """Runs asan-e2e, or asan-sample, which shares the CPUs with other steps."""
    sample, overlay = part == "asan-sample", ADDRESS.folder / part
    programs = [name for name in sanitized_targets(sample) if PROGRAM.fullmatch(name)]
    reports = make_overlay(overlay, OPTIMIZED.folder, ADDRESS.folder, programs)
    selection = ("-m", "not timed and not slow") if sample else ("-m", "not timed", *PARALLEL)
    run_pytest(report, f"{part}: Python tests", part,
               [*selection, "-k", f"not ({' or '.join(EXCLUDED)})",
                *(f"tests/e2e/{path}" for path in (SAMPLE if sample else ALL))], build=overlay)
    run_histories(report, part, 24 if sample else 240, reports)
    check_reports(report, part, reports)
