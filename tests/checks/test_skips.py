# SPDX-License-Identifier: BSD-3-Clause
"""The summary tells the two kinds of skips apart, and CI fails for an unexpected one."""
import os
import re
import subprocess
import sys

import pytest

from runner import main
from runner.report import ROOT, Report, junit
from runner.suites import PARALLEL, PYTEST, QUICK_PARALLEL, repeat_in_pytest

TESTS = """
import subprocess, pytest
@pytest.mark.slow
def test_long(): pass
def test_program(): subprocess.run(["no-such-program"])
def test_built_program(): subprocess.run(["build/no-such-program"])
def test_file(): open("no-such-file")
"""
KINDS = """
import pytest
KINDS = "virtual slow bench timed timed+slow timed+smoke timed+smoke+bench".split()
@pytest.mark.parametrize("kind", [
    pytest.param(kind, marks=[getattr(pytest.mark, name) for name in kind.split("+")])
    for kind in KINDS])
def test_kind(kind): pass
"""
SAMPLED = """
import pytest
@pytest.mark.sampled
@pytest.mark.parametrize("kind", [pytest.param("a", marks=pytest.mark.slow), "b", "c", "d"])
def test_kind(kind): pass
"""
IMPORT_PATHS = {"PYTHONPATH": f"{ROOT}/tests:{ROOT}/tools"}


@pytest.mark.slow
@pytest.mark.parametrize("part, kinds, deferred", [
    ("e2e", "virtual", 6), ("slow", "slow", 1), ("smoke", "timed+smoke", 3),
    ("benchmarks", "bench", 0),
    ("timed-extra", "timed timed+slow timed+smoke+bench", 0),
    ("timed", "timed timed+slow timed+smoke timed+smoke+bench", 0)])
def test_each_kind_of_test_runs_in_its_part(tmp_path, part, kinds, deferred):
    assert "timed" not in kinds or "-n" not in main.SELECTIONS[part]
    (tmp_path / "test_a.py").write_text(KINDS)
    options = [word for word in main.SELECTIONS[part] if word not in PARALLEL + QUICK_PARALLEL]
    read = junit(tmp_path / "results.xml", repeat_in_pytest())
    output = subprocess.check_output(
        [*PYTEST, "-p", "conftest", "-rp", "--junitxml=results.xml", *options], cwd=tmp_path,
        env=os.environ | IMPORT_PATHS, text=True)
    assert re.findall(r"^PASSED .*\[(.+)\]", output, flags=re.M) == kinds.split()
    assert [skip.deferred for skip in read().skipped] == [True] * deferred


@pytest.mark.parametrize("options, kinds", [(["--quick"], ["b"]), (["-m", "slow"], [*"acd"])])
def test_a_sampled_test_has_one_quick_case_and_the_others_are_slow(tmp_path, options, kinds):
    (tmp_path / "test_a.py").write_text(SAMPLED)
    output = subprocess.check_output([*PYTEST, "-p", "conftest", "-rp", *options], cwd=tmp_path,
                                     env=os.environ | IMPORT_PATHS, text=True)
    assert re.findall(r"^PASSED .*\[(.+)\]", output, flags=re.M) == kinds


def test_the_summary_separates_the_full_suite_from_what_cannot_run_here(tmp_path, capsys):
    (tmp_path / "test_a.py").write_text(TESTS)
    report, results = Report(), tmp_path / "results.xml"
    report.run("cases", [*PYTEST, "-p", "conftest", "--quick", f"--junitxml={results}", tmp_path],
               tmp_path / "log", env=IMPORT_PATHS,
               cases=junit(results, repeat_in_pytest()))
    report.end()
    said = capsys.readouterr().out
    assert re.search(r"belongs to the full suite, 1 cases skipped:\n.*--rest.*\n +test_long\n"
                     r".*cannot run here, 1 cases skipped:\n +no-such-program is not installed\n"
                     r" +test_program\n", said), said
    assert said.endswith("\n0 passed, 2 failed\n")


@pytest.mark.parametrize("options, reason, status", [
    ([], "Node.js 26 or later is missing", 0),
    (["--ci"], "Node.js 26 or later is missing", 1),
    (["--ci"], "cargo is not installed", 1),
    (["--ci"], "this CPU has no AVX-512", 0),
    (["--ci", "--rest"], "go is not installed", 0)])
def test_only_listed_reasons_pass_in_ci(monkeypatch, options, reason, status):
    monkeypatch.setattr(main.Plan, "run", lambda plan: plan.report.skip("a test", reason))
    monkeypatch.setattr(main.signal, "signal", lambda *_: None)
    monkeypatch.setattr(main, "low_uptime", lambda _: [])
    monkeypatch.setattr(sys, "argv", ["tools/test", *options])
    assert main.main() == status
