# SPDX-License-Identifier: BSD-3-Clause
"""How the tests in Python are run, and the history check."""
from __future__ import annotations

import contextlib
import functools
import importlib.util
import os
import pathlib
import re
import sys
from collections.abc import Sequence

from lab.namespaces import why_no_namespaces
from runner.builds import BUILD_VARIABLES, OPTIMIZED
from runner.report import ROOT, Cases, Repeat, Report, command_line, junit
from runner.skips import Skip
from testing import earlier_release, npm
from testing.jobs import TEST_JOBS

# Parts that pytest runs: their names in the report, and their files in tests/.
PYTEST_PARTS = {"vm": ("emulated NICs", "vm/test_*.py"),
                "numa": ("NUMA nodes", "vm/numa_matrix.py"),
                "link": ("limits of the link", "e2e/link/link_limits.py"),
                "congestion": ("congestion sweep", "sim/congestion/sweep.py"),
                "package": ("Debian packages", "appliance/test_package.py"),
                "image": ("disk image", "appliance/test_image.py"),
                "container": ("container image", "appliance/test_container.py")}
PYTEST = (sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider")
# An empty value lets Python keep its compiled modules, which each started agent would compile anew.
PYTHON_VARIABLES = {"PYTHONHASHSEED": "0", "PYTHONDONTWRITEBYTECODE": "", "PYTHONUTF8": "1"}
MODULES = ("cryptography", "prometheus_client", "pytest", "scapy", "yaml")  # that the tests import


def in_parallel(workers: int) -> tuple[str, ...]:
    has_xdist = importlib.util.find_spec("xdist")
    return ("-n", str(min(workers, 8)), "--dist", "loadgroup") if has_xdist else ()


# The tests wait for much of their time, so more of them run than there are processors.
PARALLEL = in_parallel(TEST_JOBS + 1)
QUICK_PARALLEL = in_parallel(2 * TEST_JOBS)  # quick tests have no time limits


def repeat_in_pytest(prefix: Sequence[str] = ()) -> Repeat:
    def command(_suite: str, module: str, name: str) -> str:
        # A module that could not be imported has no class name. xdist appends "@group" to a name.
        words = (module or name).split(".")
        classes = [words.pop()] if words[-1].startswith("Test") else []
        case = [re.sub(r"@\w+$", "", name)] if module else []
        test = "::".join(["/".join(words) + ".py", *classes, *case])
        return command_line([*prefix, "env", "PYTHONHASHSEED=0", *PYTEST, test])
    return command


@functools.lru_cache(maxsize=None)
def as_root() -> list[str] | None:
    """The prefix with which a command may make network namespaces; None where nothing can."""
    ways: list[list[str]] = [
        [], ["sudo", "-n"], ["unshare", "--user", "--map-root-user", "--net", "--mount",
                             str(ROOT / "tools/lab/in_namespace")]]
    return next((way for way in ways if not why_no_namespaces(*way)), None)


def skip_pytest(report: Report, part: str, why: str, deferred: bool = False) -> None:
    """Counts each test function of a part as skipped."""
    what, files = PYTEST_PARTS[part]
    reason = f"{why} (run: sudo tools/test --only {part})"
    report.count(what, Cases(skipped=tuple(
        Skip(name, reason, deferred) for path in sorted((ROOT / "tests").glob(files))
        for name in re.findall(r"^ *def (test_\w+)", path.read_text("utf-8"), flags=re.M))))


def install(report: Report, packages: str) -> bool:
    """Installs what an option of tools/bootstrap names."""
    return report.run(f"install ({packages})", [ROOT / "tools/bootstrap", packages],
                      OPTIMIZED.folder / "log/install.txt", quiet=True)


def build_last_release(report: Report) -> None:
    """Runs earlier_release.py, which compiles only what is not in the cache."""
    try:
        earlier_release.full_name(earlier_release.RELEASE)
    except earlier_release.MissingCommit:
        return  # each test that needs the release is skipped with this reason
    report.run(f"release {earlier_release.VERSION}: compile",
               [sys.executable, earlier_release.__file__, "--quick", "--clients"],
               OPTIMIZED.folder / "log/last-release.txt", quiet=True)


def run_pytest(report: Report, what: str, log: str, arguments: Sequence[str], *,
               privileged: bool = True, build: pathlib.Path = OPTIMIZED.folder,
               inside: Sequence[str] = ()) -> None:
    """Runs Python tests with the programs of a build folder. A `privileged` run is made as
    root where that is possible; elsewhere its tests that need root are skipped. `inside` is the
    prefix of a command that enters an environment."""
    if missing := [name for name in MODULES if not importlib.util.find_spec(name)]:
        return report.skip(what, f"{sys.executable} lacks the modules {', '.join(missing)}")
    results = OPTIMIZED.folder / f"{log}.junit.xml"
    prefix = (as_root() or []) if privileged else []
    if "--net" in prefix:  # no download works in there; the tests report one that fails here
        with contextlib.suppress(npm.MissingProgram, npm.InstallFailure):
            npm.packages(ROOT / "tools/client/javascript")
            npm.packages(npm.JAVASCRIPT_HOSTS)
            npm.packages(npm.TYPEDOC)
    # sudo drops the environment, and root has another cache for the last release.
    variables = {**PYTHON_VARIABLES, "POSTHASTE_BUILD": str(build),
                 "XDG_CACHE_HOME": str(earlier_release.cache_home())}
    variables |= {name: os.environ[name] for name in ("POSTHASTE_WRITE_GOLDEN", *BUILD_VARIABLES)
                  if name in os.environ}
    if prefix:
        variables["PYTHONDONTWRITEBYTECODE"] = "1"  # the user could not remove root's files
    prefix = [*prefix, *inside]
    other_build = [] if build == OPTIMIZED.folder else ["env", f"POSTHASTE_BUILD={build}"]
    repeat = repeat_in_pytest([*prefix, *other_build])
    report.run(what, [*prefix, "env", *(f"{key}={value}" for key, value in variables.items()),
                      *PYTEST, "--rootdir=.", f"--junitxml={results}", *arguments],
               OPTIMIZED.folder / f"log/{log}.txt", cases=junit(results, repeat))


def run_part(report: Report, part: str, *options: str) -> None:
    """Runs one of PYTEST_PARTS, and prints the times that its tests have measured."""
    what, files = PYTEST_PARTS[part]
    if as_root() is None:
        return skip_pytest(report, part, why_no_namespaces())
    paths = [str(path.relative_to(ROOT)) for path in sorted((ROOT / "tests").glob(files))]
    run_pytest(report, what, part, [*options, *paths])
    log = (OPTIMIZED.folder / f"log/{part}.txt").read_text(errors="replace")
    for line in re.findall(r"^measured: .*", log, flags=re.M):
        report.say(line)


def run_history(report: Report, *arguments: str) -> None:
    """Runs the history check, and prints its tables."""
    if (prefix := as_root()) is None:
        return report.skip("history", why_no_namespaces())
    log = OPTIMIZED.folder / "log/history.txt"
    report.run("history", [*prefix, sys.executable, "-B", ROOT / "tests/history/run.py",
                           f"--build={OPTIMIZED.name}", *arguments], log)
    said = log.read_text(errors="replace")
    if excuses := re.findall(r"^excused: (.*)", said, re.M):
        report.count("history: excuses", Cases(excuses=tuple(f"history: {it}" for it in excuses)))
    if tables := re.search(r"^\| fault .*", said, re.M | re.S):
        print(tables.group(0), flush=True)
