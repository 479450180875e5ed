# SPDX-License-Identifier: BSD-3-Clause
"""How the tests in Python are run, and the history check."""
from __future__ import annotations

import functools
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence

from testing import earlier_release
from testing.builds import OPTIMIZED
from testing.report import ROOT, Cases, Repeat, Report, Skip, command_line, junit

# Parts that pytest runs: their names in the report, and their files in tests/.
PYTEST_PARTS = {"vm": ("emulated cards", "vm/test_*.py"),
                "numa": ("NUMA nodes", "vm/numa_matrix.py"),
                "link": ("limits of the link", "e2e/link_limits.py"),
                "package": ("Debian packages", "appliance/test_package.py"),
                "image": ("disk image", "appliance/test_image.py"),
                "container": ("container image", "appliance/test_container.py")}
PYTEST = ("/usr/bin/python3", "-m", "pytest", "-q", "-p", "no:cacheprovider")
# An empty value lets Python keep its compiled modules, which each started agent would compile anew.
PYTHON_VARIABLES = {"PYTHONHASHSEED": "0", "PYTHONDONTWRITEBYTECODE": ""}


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


def install(report: Report, packages: str) -> bool:
    """Installs what an option of tools/bootstrap names."""
    return report.run(f"install ({packages})", [ROOT / "tools/bootstrap", packages],
                      OPTIMIZED.folder / "log/install.txt", quiet=True)


def build_earlier_releases(report: Report) -> None:
    """Compiles the releases that tests run beside today's programs, unless they are kept."""
    for release, commit in earlier_release.RELEASES.items():
        try:
            earlier_release.full_name(commit)
        except earlier_release.MissingCommit:
            continue  # each test that needs the release is skipped with this reason
        report.run(f"earlier releases: compile ({release})",
                   [sys.executable, earlier_release.__file__, release, "--quick", "--clients"],
                   OPTIMIZED.folder / f"log/release-{release}.txt", quiet=True)


def run_pytest(report: Report, what: str, log: str, arguments: Sequence[str], *,
               privileged: bool = True, build: pathlib.Path = OPTIMIZED.folder) -> None:
    """Runs Python tests with the programs of a build folder. A `privileged` run is made as
    root where that is possible; elsewhere its tests that need root are skipped."""
    results = OPTIMIZED.folder / f"{log}.junit.xml"
    prefix = (as_root() or []) if privileged else []
    # sudo drops the environment, and root has another cache of earlier releases.
    variables = {**PYTHON_VARIABLES, "POSTHASTE_BUILD": str(build),
                 "XDG_CACHE_HOME": str(earlier_release.cache_home())}
    if "POSTHASTE_WRITE_GOLDEN" in os.environ:
        variables["POSTHASTE_WRITE_GOLDEN"] = "1"
    if prefix:
        variables["PYTHONDONTWRITEBYTECODE"] = "1"  # the user could not remove root's files
    report.run(what, [*prefix, "env", *(f"{key}={value}" for key, value in variables.items()),
                      *PYTEST, "--rootdir=.", f"--junitxml={results}", *arguments],
               OPTIMIZED.folder / f"log/{log}.txt", cases=junit(results, repeat_in_pytest(prefix)))


def run_part(report: Report, part: str, *options: str) -> None:
    """Runs one of PYTEST_PARTS, and prints the times that its tests have measured."""
    what, files = PYTEST_PARTS[part]
    if as_root() is None:
        return skip_pytest(report, part, "network namespaces need root")
    paths = [str(path.relative_to(ROOT)) for path in sorted((ROOT / "tests").glob(files))]
    run_pytest(report, what, part, [*options, *paths])
    log = (OPTIMIZED.folder / f"log/{part}.txt").read_text(errors="replace")
    for line in re.findall(r"^measured: .*", log, flags=re.M):
        report.say(line)


def run_history(report: Report, *arguments: str) -> None:
    """Runs the history check, and prints its tables."""
    def skip(why: str) -> None:
        report.count("history", Cases(skipped=(Skip("history", why),)))

    if (prefix := as_root()) is None:
        return skip("network namespaces need root")
    try:
        earlier_release.full_name(earlier_release.RELEASE)
    except earlier_release.MissingCommit as missing:
        return skip(str(missing))
    log = OPTIMIZED.folder / "log/history.txt"
    report.run("history", [*prefix, "env", f"XDG_CACHE_HOME={earlier_release.cache_home()}",
                           sys.executable, "-B", ROOT / "tests/history/run.py",
                           f"--build={OPTIMIZED.name}", *arguments], log)
    said = log.read_text(errors="replace")
    if excuses := re.findall(r"^excused: (.*)", said, re.M):
        report.count("history: excuses", Cases(excuses=tuple(f"history: {it}" for it in excuses)))
    if tables := re.search(r"^\| fault .*", said, re.M | re.S):
        print(tables.group(0), flush=True)
