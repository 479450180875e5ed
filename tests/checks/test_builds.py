# SPDX-License-Identifier: BSD-3-Clause
"""Warnings stop a build only in CI, and clones share their compiled objects."""
import os
import shutil
import subprocess
import sys

import pytest

from checks.scratch import Repository
from runner.report import ROOT

pytestmark = pytest.mark.slow

PROJECT = {"meson_options.txt": (ROOT / "meson_options.txt").read_text(),
           "meson.build": "project('p', 'cpp', default_options: 'unity=on')\n"
                          "executable('p', 'a.cpp')\n",
           "a.cpp": "int main() { int unused; }\n"}
COMPILE = ("from runner.builds import OPTIMIZED; from runner.report import Report; "
           "exit(not OPTIMIZED.compile(Report(), files=['p']))")


@pytest.fixture(autouse=True)
def empty_cache(tmp_path, monkeypatch):
    monkeypatch.setenv("CCACHE_DIR", str(tmp_path / "cache"))


def compiles(folder, **variables):
    if not folder.exists():
        Repository(folder).write(PROJECT)
    environment = {**os.environ, "POSTHASTE_WERROR": "", "PYTHONPATH": "../tests", **variables}
    return subprocess.call([sys.executable, "-c", COMPILE], cwd=folder / "tools",
                           env=environment) == 0


def test_a_warning_is_an_error_only_with_the_variable_of_ci(tmp_path):
    assert not compiles(tmp_path / "ci", POSTHASTE_WERROR="1")
    assert compiles(tmp_path / "user")
    assert "-Werror=unused-variable" in (tmp_path / "ci/build-test/log/compile.txt").read_text()


@pytest.mark.skipif(not shutil.which("ccache"), reason="ccache is not installed")
def test_a_clone_at_another_path_takes_its_objects_from_the_cache(tmp_path):
    assert compiles(tmp_path / "one") and compiles(tmp_path / "an other/clöne")
    assert "\ndirect_cache_hit\t1\n" in subprocess.getoutput("ccache --print-stats")


@pytest.mark.skipif(not shutil.which("ccache"), reason="ccache is not installed")
def test_ci_reuses_a_cached_object_but_fails_for_its_warning_in_each_run(tmp_path):
    assert compiles(tmp_path / "user")
    assert not compiles(tmp_path / "ci", POSTHASTE_WERROR="1")
    assert "\ndirect_cache_hit\t1\n" in subprocess.getoutput("ccache --print-stats")
    assert not compiles(tmp_path / "ci", POSTHASTE_WERROR="1")
