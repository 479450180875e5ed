# SPDX-License-Identifier: BSD-3-Clause
"""Builds of earlier commits are kept, and never half finished. A script replaces the compiler."""
import pathlib
import subprocess

import pytest

from checks.scratch import Repository
from testing.earlier_release import RELEASE, VERSION

BUILD = """
echo compiling
mkdir -p build-release/controlplane build-release/tools
printf '#!/bin/sh\\necho NAME\\n' >build-release/controlplane/posthaste
cp build-release/controlplane/posthaste build-release/tools/posthastectl
chmod -R +x build-release
eval "$AT_THE_END"
"""


@pytest.fixture(name="tree")
def two_releases(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Repository:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    tree = Repository(tmp_path / "tree")
    for name in ("earlier", "later"):
        tree.commit({"tools/build_release": BUILD.replace("NAME", name)})
    return tree


def build(tree: Repository, *words: str, end: str = "") -> subprocess.CompletedProcess[str]:
    return tree.run("testing/earlier_release", *words, AT_THE_END=end)


def router_of(done: subprocess.CompletedProcess[str]) -> pathlib.Path:
    assert done.returncode == 0, done.stderr
    return pathlib.Path(done.stdout.strip(), "controlplane/posthaste")


def test_a_commit_is_built_once_for_all_clones(tree: Repository) -> None:
    first = build(tree, "HEAD~")
    assert subprocess.check_output(router_of(first), text=True) == "earlier\n"
    again = build(tree.clone(), "HEAD~", "--quick")
    assert router_of(again) == router_of(first) and "compiling" not in again.stderr


@pytest.mark.parametrize("end", ["exit 1", "kill -KILL $PPID"])
def test_a_build_that_did_not_finish_is_not_used(tree: Repository, end: str) -> None:
    assert build(tree, "HEAD", end=end).returncode != 0
    again = build(tree, "HEAD")
    assert router_of(again).exists() and "compiling" in again.stderr


def test_programs_that_no_longer_start_are_built_again(tree: Repository) -> None:
    router_of(build(tree, "HEAD")).write_text("#!/bin/sh\nexit 127\n")
    assert subprocess.check_output(router_of(build(tree, "HEAD")), text=True) == "later\n"


def test_a_commit_that_the_history_lacks_is_named(tree: Repository) -> None:
    earlier = tree.git("rev-parse", "HEAD~")
    done = build(tree.clone("--depth=1"), earlier)
    assert done.returncode == 3 and f"the history has no commit {earlier[:12]}" in done.stderr


def test_the_last_release_is_named_by_its_number(tree: Repository) -> None:
    assert f"the history has no commit {RELEASE[:12]}" in build(tree, VERSION).stderr
