# SPDX-License-Identifier: BSD-3-Clause
"""How the tests of a build folder are run: meson's suites, and those of pytest."""
from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence

from testing import earlier_release
from testing.builds import BEHIND_TESTS, Build
from testing.report import ROOT, Cases, Report, Skip, junit

# Compilers and other tests take their share of the processors meanwhile.
PATIENCE = 5
# Parts that pytest runs: their names in the report, and their files in tests/.
PYTEST_PARTS = {"e2e": ("end to end", "e2e/test_*.py"), "vm": ("emulated cards", "vm/test_*.py"),
                "numa": ("NUMA nodes", "vm/numa_matrix.py"),
                "package": ("Debian packages", "appliance/test_package.py"),
                "image": ("disk image", "appliance/test_image.py"),
                "container": ("container image", "appliance/test_container.py")}
PYTEST = ("/usr/bin/python3", "-m", "pytest", "-q", "-rs", "-p", "no:cacheprovider")
EARLIER_BUILD = "POSTHASTE_EARLIER_BUILD"


def run_suites(report: Report, build: Build, names: Sequence[str]) -> None:
    """Runs meson suites, as many programs at a time as there are processors."""
    label = ", ".join(names)
    log = "-".join(names)
    report.run(f"{build.name}: {label}",
               ["meson", "test", "-C", build.folder, "--no-rebuild", "--logbase", log,
                "--print-errorlogs", "--timeout-multiplier", str(PATIENCE),
                *(word for name in names for word in ("--suite", name))],
               build.folder / f"log/{log}.txt", env=build.env,
               cases=junit(build.folder / f"meson-logs/{log}.junit.xml"))


def as_root() -> list[str] | None:
    """The prefix with which a command may make network namespaces; None where nothing can."""
    if os.geteuid() == 0:
        return []
    ways = [["sudo", "-n"], ["unshare", "--user", "--map-root-user", "--net", "--mount",
                             str(ROOT / "tools/lab/in_namespace")]]
    for way in ways:
        if shutil.which(way[0]) and subprocess.run([*way, "true"], capture_output=True,
                                                   check=False).returncode == 0:
            return way
    return None


def skip_pytest(report: Report, part: str, why: str) -> None:
    """Counts each test function of a part as skipped."""
    what, files = PYTEST_PARTS[part]
    reason = f"{why} (run: sudo tools/test --only {part})"
    report.count(what, Cases(skipped=tuple(
        Skip(name, reason) for path in sorted((ROOT / "tests").glob(files))
        for name in re.findall(r"^ *def (test_\w+)", path.read_text(), flags=re.M))))


def build_earlier_release(report: Report, build: Build) -> None:
    """Provides the release that upgrades begin with. Tests may run as another user, who has
    another cache, so they get its folder in the environment."""
    if EARLIER_BUILD in os.environ or as_root() is None:
        return
    try:
        if not earlier_release.kept_build(optimized=False):
            report.run("earlier release: compile",
                       [*BEHIND_TESTS, sys.executable, earlier_release.__file__, "--quick"],
                       build.folder / "log/earlier-release.txt")
        if folder := earlier_release.kept_build(optimized=False):
            os.environ[EARLIER_BUILD] = str(folder)
    except earlier_release.MissingCommit:
        pass  # each test that needs the release is skipped with this reason


def run_pytest(report: Report, build: Build, arguments: Sequence[str], part: str = "e2e") -> None:
    """Runs Python tests with the programs of a build; `part` names their logs."""
    prefix = as_root()
    if prefix is None:
        skip_pytest(report, part, "network namespaces need root")
        return
    results = build.folder / f"{part}.junit.xml"
    variables = {**build.env, "POSTHASTE_BUILD": str(build.folder)}
    if EARLIER_BUILD in os.environ:
        variables[EARLIER_BUILD] = os.environ[EARLIER_BUILD]
    report.run(PYTEST_PARTS[part][0],
               [*prefix, "env", *(f"{key}={value}" for key, value in variables.items()),
                *PYTEST, f"--junitxml={results}", *arguments],
               build.folder / f"log/{part}.txt", cases=junit(results))


def say_measured(report: Report, log: pathlib.Path) -> None:
    text = log.read_text(errors="replace") if log.exists() else ""
    for line in re.findall(r"^measured: .*", text, flags=re.M):
        report.say(line)


def run_appliance(report: Report, build: Build, part: str) -> None:
    """Tests the packages or an image, and prints the times that the tests have measured."""
    log = build.folder / f"log/{part}.txt"
    tools = "--podman" if part == "container" else "--appliance"
    if report.run(f"{part}: install tools", [ROOT / "tools/bootstrap", tools], log, quiet=True):
        run_pytest(report, build, [f"tests/{PYTEST_PARTS[part][1]}"], part)
        say_measured(report, log)


def run_numa_matrix(report: Report, build: Build) -> None:
    """Starts routers in emulated servers with NUMA nodes, and prints how many."""
    run_pytest(report, build, ["-s", f"tests/{PYTEST_PARTS['numa'][1]}"], "numa")
    say_measured(report, build.folder / "log/numa.txt")


def run_history(report: Report, build: Build, *arguments: str) -> None:
    """Runs the history check, and prints its tables."""
    def skip(why: str) -> None:
        report.count("history", Cases(skipped=(Skip("history", why),)))

    if (prefix := as_root()) is None:
        return skip("network namespaces need root")
    try:
        earlier_release.full_name(earlier_release.RELEASE)
    except earlier_release.MissingCommit as missing:
        return skip(str(missing))
    log = build.folder / "log/history.txt"
    report.run("history", [*prefix, sys.executable, "-B", ROOT / "tests/history/run.py",
                           f"--build={build.folder}", *arguments], log)
    if tables := re.search(r"^\| fault .*", log.read_text(errors="replace"), re.M | re.S):
        print(tables.group(0), flush=True)
