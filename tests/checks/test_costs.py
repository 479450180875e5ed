# SPDX-License-Identifier: BSD-3-Clause
"""The runner's summary names the test files that use the most CPU time."""
import re
import subprocess

from runner.report import ROOT, Cases, Report, junit
from runner.suites import PYTEST, repeat_in_pytest

BUSY_CHILD = """
import subprocess, sys
def test_child():
    subprocess.run([sys.executable, "-c", "import os\\nwhile sum(os.times()[:2]) < 0.4: pass"])
"""
BUSY_GTEST = """
#include "tests/support/case_costs.cpp"
TEST(a, computes) { for (auto end = std::clock() + CLOCKS_PER_SEC / 4; std::clock() < end;) {} }
"""


def listed(report, capsys):
    assert report.end() == 0
    table = capsys.readouterr().out.partition("most expensive test files")[2]
    return {name: float(seconds)
            for seconds, name in re.findall(r"^ +([\d.]+)  (?:.*/)?(.+)", table, re.M)}


def test_ten_files_are_listed_by_their_total_over_all_steps(capsys):
    report = Report()
    report.count("first", Cases(cpu_seconds={f"f{number}": number for number in range(12)}))
    report.count("second", Cases(cpu_seconds={"f1": 10.5}))
    assert [*listed(report, capsys).items()] == [
        ("f1", 11.5), *((f"f{number}", number) for number in range(11, 2, -1))]


def test_cpp_cases_and_the_child_processes_of_python_cases_are_measured(tmp_path, capsys):
    (tmp_path / "a_test.cpp").write_text(BUSY_GTEST)
    (tmp_path / "test_b.py").write_text(BUSY_CHILD)
    subprocess.run(["g++", f"-I{ROOT}", "a_test.cpp", "-lgtest_main", "-lgtest"], cwd=tmp_path,
                   check=True)
    report, results = Report(), tmp_path / "results.xml"
    for command in ([tmp_path / "a.out", f"--gtest_output=xml:{results}"],
                    [*PYTEST, "-p", "conftest", f"--junitxml={results}", tmp_path]):
        report.run("cases", command, tmp_path / "log", cases=junit(results, repeat_in_pytest()),
                   env={"PYTHONPATH": f"{ROOT}/tests:{ROOT}/tools"})
    seconds = listed(report, capsys)
    assert seconds["a_test.cpp"] >= 0.2 and seconds["test_b.py"] >= 0.3
