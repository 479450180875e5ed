# SPDX-License-Identifier: BSD-3-Clause
"""The summary tells the two kinds of skips apart, and CI fails for an unexpected one."""
import re
import sys

import pytest

from runner import main
from runner.report import ROOT, Report, junit
from runner.suites import PYTEST, repeat_in_pytest

TESTS = """
import subprocess, pytest
@pytest.mark.slow
def test_long(): pass
def test_program(): subprocess.run(["no-such-program"])
def test_built_program(): subprocess.run(["build/no-such-program"])
def test_file(): open("no-such-file")
"""


def test_the_summary_separates_the_full_suite_from_what_cannot_run_here(tmp_path, capsys):
    (tmp_path / "test_a.py").write_text(TESTS)
    report, results = Report(), tmp_path / "results.xml"
    report.run("cases", [*PYTEST, "-p", "conftest", "--quick", f"--junitxml={results}", tmp_path],
               tmp_path / "log", env={"PYTHONPATH": str(ROOT / "tests")},
               cases=junit(results, repeat_in_pytest()))
    report.end()
    said = capsys.readouterr().out
    assert re.search(r"belongs to the full suite, 1 cases skipped:\n.*--rest.*\n +test_long\n"
                     r".*cannot run here, 1 cases skipped:\n +no-such-program is not installed\n"
                     r" +test_program\n", said), said
    assert said.endswith("\n0 passed, 2 failed\n")


@pytest.mark.parametrize("options, reason, status", [
    ([], "Node.js 20 or later is missing", 0),
    (["--ci"], "Node.js 20 or later is missing", 1),
    (["--ci"], "cargo is not installed", 1),
    (["--ci"], "this CPU has no AVX-512", 0),
    (["--ci", "--rest"], "go is not installed", 0)])
def test_only_listed_reasons_pass_in_ci(monkeypatch, options, reason, status):
    monkeypatch.setattr(main.Plan, "run", lambda plan: plan.report.skip("a test", reason))
    monkeypatch.setattr(main.signal, "signal", lambda *_: None)
    monkeypatch.setattr(main, "low_uptime", lambda _: [])
    monkeypatch.setattr(sys, "argv", ["tools/test", *options])
    assert main.main() == status
