# SPDX-License-Identifier: BSD-3-Clause
"""The copy of the working tree that an environment gets, uncommitted changes included."""
from __future__ import annotations

import pathlib
import shutil
from collections.abc import Collection

from lab.namespaces import run
from runner.report import ROOT
from testing.sources import is_checkout, source_files
from testkit.users import NOBODY

BUILDS = ("build-release", "build-test")


def copy_tree(copy: pathlib.Path, names: Collection[str], with_builds: bool) -> None:
    """Files keep their times, so that ninja finds the copied builds up to date."""
    shutil.rmtree(copy, ignore_errors=True)
    copy.mkdir(parents=True)
    if "archive" not in names and is_checkout(ROOT):
        origin = ("--depth=1", ROOT.as_uri()) if "shallow" in names else ("--no-hardlinks", ROOT)
        run("git", "clone", "--no-checkout", *origin, copy)
        run("git", "-C", copy, "read-tree", "HEAD")
    reused = [name for name in (*BUILDS, ".cache") if with_builds and (ROOT / name).exists()]
    run("cp", "--archive", "--parents", *source_files(ROOT), *reused, copy, cwd=ROOT)
    if "user" in names:
        run("chown", "--recursive", f"{NOBODY}:{NOBODY}", copy)
