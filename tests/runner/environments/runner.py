# SPDX-License-Identifier: BSD-3-Clause
"""The part `environments` of tools/test."""
from __future__ import annotations

import argparse
import shutil
from collections.abc import Sequence

from lab.entry_point import ENTER
from lab.namespaces import failure_of
from runner.builds import OPTIMIZED, PYTHON_SUITE
from runner.environments.table import ENVIRONMENTS
from runner.environments.tree import copy_tree
from runner.releases import RELEASES, run_release
from runner.report import ROOT, Report
from runner.steps import FIRST_STEPS, run_step
from runner.suites import as_root, install

FOLDER = ROOT / "build-environments"
ODD_NAME = "my pöst haste"
# The order in which `enter` applies them. Those that drop privileges come late.
CONDITIONS = ("small", "uptime", "no-apt", "path", "fortify", "container", "user", "date")


def parse_row(text: str) -> tuple[str, ...]:
    """One environment, or a combination such as container+small."""
    names = tuple(text.split("+"))
    if not set(names) <= set(ENVIRONMENTS):
        raise argparse.ArgumentTypeError(f"{text!r}: choose from {', '.join(ENVIRONMENTS)}")
    if len(names) > 1 and set(names) & set(RELEASES):
        raise argparse.ArgumentTypeError("a chroot cannot be combined with other environments")
    return names


def prefix_of(names: Sequence[str]) -> list[str]:
    return [word for name in CONDITIONS if name in names for word in (ENTER, name)]


def can_enter(report: Report, what: str, prefix: Sequence[str]) -> bool:
    if cause := failure_of(*prefix, "true"):
        report.skip(what, f"this machine cannot provide the environment ({cause})")
    return not cause


def run_environments(report: Report, rows: Sequence[Sequence[str]], steps: Sequence[str]) -> None:
    """By default all environments, each with the quickstart and its own steps."""
    if cause := failure_of("unshare", "--mount", "true"):
        return report.skip("environments", f"they need root with CAP_SYS_ADMIN ({cause})")
    if not (install(report, "--chroot") and install(report, "--lint")):
        return
    for names in rows or [(name,) for name in ENVIRONMENTS]:
        own = dict.fromkeys(step for name in names for step in ENVIRONMENTS[name].steps)
        needed = [step for step in own if "quick" not in own or step in ("sources", "quick")]
        chosen = steps or ["quickstart", *needed]
        if names[0] in RELEASES:
            run_release(report, names[0], chosen, None, ())
        else:
            run_row(report, names, chosen)


def update_builds(report: Report, steps: Sequence[str]) -> bool:
    """Compiles in the working tree, once for all environments that reuse its builds."""
    if "quickstart" in steps and not report.run(
            "build-release: compile",
            [ROOT / "tools/build_release", "controlplane/posthaste", "libposthaste"],
            FOLDER / "compile.txt", quiet=True):
        return False
    return set(steps) <= {*FIRST_STEPS, "sources"} or OPTIMIZED.compile(
        report, suites=[*OPTIMIZED.suites, PYTHON_SUITE], quiet=True)


def run_row(report: Report, names: Sequence[str], steps: Sequence[str]) -> None:
    """The copy of the working tree is removed if all steps pass."""
    what = "+".join(names)
    reuses = not any(ENVIRONMENTS[name].compiles for name in names)
    if not can_enter(report, what, prefix_of(names)) or reuses and not update_builds(report, steps):
        return
    tree = FOLDER / what / "tree"
    copy_tree(tree, names, with_builds=reuses)
    # A build folder works only at the path where it was configured.
    place = FOLDER / ODD_NAME if "path" in names else ROOT
    prefix = [ENTER, "tree", str(tree), str(place),
              *(word.replace(str(ROOT), str(place), 1) for word in prefix_of(names))]
    if all([run_step(report, what, step, prefix, tree=tree, logs=FOLDER / what / "log")
            for step in steps]):
        shutil.rmtree(tree)
    else:
        report.say(f"{what}: further logs are in {tree}/build*/log")


def low_uptime(report: Report) -> list[str]:
    """The prefix with which CI starts pytest, so that it sees a newly booted machine."""
    prefix = prefix_of(["uptime"])
    return prefix if can_enter(report, "low uptime", [*(as_root() or []), *prefix]) else []
