# SPDX-License-Identifier: BSD-3-Clause
"""The prerelease run resumes where it stopped. Shell scripts replace its steps."""
import sys

import pytest

from checks.scratch import Repository
from runner import main
from runner.prerelease import prerelease_steps, run_prerelease
from runner.report import Report

STEP = """
cd "$1"
printf "$0" >>../started
echo '{"passed": 2, "failed": 0, "failures": [], "excuses": [],
       "skipped": [{"name": "x", "reason": "no NIC"}]}' >"${2#--counts=}"
[ "$0" != b ] || eval "$END_OF_B"
"""


@pytest.fixture(name="tree")
def repository(tmp_path):
    tree = Repository(tmp_path / "tree")
    tree.commit({"source": "1"})
    return tree


@pytest.fixture(name="run")
def run_of_three_steps(tree, tmp_path, monkeypatch, capsys):
    def run(end_of_b="", report_class=Report):
        """Returns the steps that were started, and the last line."""
        monkeypatch.setenv("END_OF_B", end_of_b)
        (tmp_path / "started").write_text("")
        report = report_class()
        try:
            run_prerelease(report, {name: ["sh", "-c", STEP, name, str(tree.root)]
                                    for name in "abc"}, tree.root)
        finally:
            report.end()
            output = capsys.readouterr().out
        assert "no NIC" in output
        return (tmp_path / "started").read_text(), output.splitlines()[-1]
    return run


def test_an_interrupted_run_resumes_and_counts_the_earlier_steps(run):
    class Interrupted(Report):
        def count(self, what, *arguments):
            if what.endswith(": b"):
                raise KeyboardInterrupt
            super().count(what, *arguments)
    with pytest.raises(KeyboardInterrupt):
        run(report_class=Interrupted)
    assert run() == ("bc", "6 passed, 0 failed")
    assert run() == ("", "6 passed, 0 failed")


@pytest.mark.parametrize("end", ["exit 1", "kill -KILL $$", 'rm "${2#--counts=}"'])
def test_a_failed_step_stops_no_other_and_runs_again(run, end):
    started, total = run(end)
    assert started == "abc" and total.endswith(" 1 failed")
    assert run() == ("b", "6 passed, 0 failed")


def test_each_change_of_the_sources_or_the_commit_restarts_the_run(run, tree):
    run()
    for change in (lambda: tree.write({"source": "2"}), lambda: tree.write({"untracked": ""}),
                   lambda: tree.commit({}), (tree.root / "source").unlink):
        change()
        assert run()[0] == "abc"


def test_a_step_is_not_kept_if_the_sources_change_while_it_runs(run, tree):
    run("echo 2 >source")
    tree.write({"source": "1"})
    assert run()[0] == "bc"


def test_the_real_steps_are_valid_commands_and_fuzz_with_new_seeds(monkeypatch):
    for name, command in prerelease_steps(0).items():
        monkeypatch.setattr(sys, "argv", command)
        assert bool(main.parse_arguments().fuzz_seconds) == (name == "fuzz")
