# SPDX-License-Identifier: BSD-3-Clause
"""Releases can be told apart: by their programs, in a cluster, and as packages."""
import pathlib
import re
import shutil
import sys

import pytest
from lab.cluster import Cluster
from lab.laboratory import ROOT, Laboratory, program
from lab.namespaces import run

sys.path.append(str(ROOT / "tools/packaging"))
from make_package import package_version  # noqa: E402


def version_of(path: pathlib.Path) -> str:
    name, version = run(path, "--version").stdout.split()
    assert name == path.name
    return version


def git(folder: pathlib.Path, *words: object) -> str:
    return run("git", "-C", folder, "-c", "user.name=Test", "-c", "user.email=test@example.org",
               *words).stdout.strip()


def commit_of(tree: pathlib.Path) -> str:
    return run(tree / "tools/source_commit").stdout.strip()


@pytest.fixture(name="tree")
def small_repository(tmp_path: pathlib.Path) -> pathlib.Path:
    tree = tmp_path / "tree"
    (tree / "tools").mkdir(parents=True)
    for name in (".gitattributes", "tools/source_commit"):
        shutil.copy(ROOT / name, tree / name)
    if "$Format:" not in (tree / "tools/source_commit").read_text():
        pytest.skip("these sources came from git archive")
    (tree / "source").write_text("one")
    git(tree, "init")
    git(tree, "add", ".")
    git(tree, "commit", "-m", "First")
    return tree


@pytest.mark.parametrize("path", ["controlplane/posthaste", "tools/posthastectl",
                                  "tools/benchmark/posthaste-bench"])
def test_a_program_names_its_release_and_commit(build: pathlib.Path, path: str) -> None:
    release, = re.findall(r"^  version: '(.*)'", (ROOT / "meson.build").read_text(), flags=re.M)
    assert re.fullmatch(re.escape(release) + r"\+([0-9a-f]{12}(\.dirty)?|unknown)",
                        version_of(build / path))


def test_routers_tell_their_version_to_operators_and_to_each_other(lab: Laboratory) -> None:
    version = version_of(program(lab.build, "posthaste"))
    router = Cluster(lab, 2).start().routers[1]
    assert router.command("show", "version")["version"] == version
    assert f'posthaste_version{{version="{version}"}} 1' in router.http("/metrics")[1]
    assert [row["version"] for row in router.command("show", "peers")["peers"]] == [version] * 2
    table = run(program(lab.build, "posthastectl"), "--socket", router.socket, "show", "peers")
    assert table.stdout.count(version) == 2


def test_the_commit_follows_the_tree(tree: pathlib.Path) -> None:
    first = git(tree, "rev-parse", "HEAD")[:12]
    (tree / "untracked").touch()
    assert commit_of(tree) == first
    (tree / "source").write_text("two")
    assert commit_of(tree) == f"{first}.dirty"
    git(tree, "commit", "-am", "Second")
    assert commit_of(tree) == git(tree, "rev-parse", "HEAD")[:12] != first


def test_sources_without_git_do_not_name_a_repository_around_them(tree: pathlib.Path) -> None:
    archived = git(tree, "rev-parse", "HEAD")[:12]
    git(tree, "archive", "--prefix=archive/", "-o", "archive.tar", "HEAD")
    run("tar", "-C", tree, "-xf", tree / "archive.tar")
    shutil.copytree(tree / "tools", tree / "copy/tools")
    git(tree, "commit", "--allow-empty", "-m", "Second")
    assert commit_of(tree / "archive") == archived
    assert commit_of(tree / "copy") == "unknown"


def test_later_packages_sort_higher_whatever_their_commits() -> None:
    versions = ["0.1.0+20991231.235959",
                package_version("0.2.0+ffffffffffff.dirty", 1_800_000_000),
                package_version("0.2.0+unknown", 1_800_000_001),
                package_version("0.2.0+000000000000", 1_800_000_002)]
    assert versions[-1] == "0.2.0+20270115.080002.000000000000"
    for lower, higher in zip(versions, versions[1:]):
        run("dpkg", "--validate-version", higher)
        run("dpkg", "--compare-versions", lower, "lt", higher)
