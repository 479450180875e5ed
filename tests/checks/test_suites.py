# SPDX-License-Identifier: BSD-3-Clause
"""Each test program runs in a build of tools/test, and what does not run is reported."""
import argparse
import pathlib
import re
import subprocess
import threading

import pytest

from lab.namespaces import wait_until
from lab.timing import assert_in_time
from runner import meson_suites, main
from runner.builds import (
    ADDRESS, BENCHMARK_SUITES, DEVELOPMENT, OPTIMIZED, SLOW_SUITES, THREAD, Build)
from runner.report import ROOT, Report, junit
from runner.suites import PYTEST, repeat_in_pytest

SKIPPING_GTEST = """
#include <gtest/gtest.h>
TEST(a, passes) { EXPECT_EQ(1 + 1, 2); }
TEST(a, needs_a_card) { GTEST_SKIP() << "no card"; }
TEST(a, DISABLED_forgotten) { FAIL(); }
"""
SKIPPING_PYTEST = "import pytest\ndef test_needs_a_disk():\n    pytest.skip('no disk')\n"
FAILING_PYTEST = """
import pytest
@pytest.mark.parametrize("text", ["a b", "it's"])
def test_sum(text):
    if text != "a b":
        raise ValueError("no\\nsum")
"""
FAILING_GTEST = """
#include <gtest/gtest.h>
TEST(a, passes) {}
TEST(a, comes_in_time) { FAIL() << "late"; }
TEST(a, depends) {
    const std::string wanted = std::getenv("ENDING");
    EXPECT_NE(wanted, "fails");
    if (wanted == "crashes") std::abort();
    if (wanted == "leaks") std::atexit([] { std::_Exit(23); });
}
"""
PROJECT = """
project('posthaste', 'cpp')
add_test_setup('patient', is_default: true)
program = executable('unit-a', 'a.cpp', dependencies: dependency('gtest', main: true))
test('unit-a', program, protocol: 'gtest', suite: 'unit')
test('other', program, suite: 'component')
"""


@pytest.fixture(scope="module")
def configured() -> None:
    assert DEVELOPMENT.configure(Report(), quiet=True)


def sources_of(suites: tuple[str, ...]) -> set[pathlib.Path]:
    programs = {str(DEVELOPMENT.folder / name) for name in DEVELOPMENT.targets(suites)}
    return {pathlib.Path(source) for target in DEVELOPMENT.introspect("targets")
            if target["filename"][0] in programs
            for group in target["target_sources"] for source in group.get("sources", ())}


@pytest.mark.slow
@pytest.mark.usefixtures("configured")
def test_each_test_file_is_in_a_suite_that_a_full_run_has() -> None:
    run = sources_of((*OPTIMIZED.suites, *ADDRESS.suites, *THREAD.suites, *SLOW_SUITES,
                      *BENCHMARK_SUITES))
    assert set((ROOT / "tests").rglob("*_test.cpp")) - run == set()


@pytest.mark.slow
@pytest.mark.usefixtures("configured")
def test_allocations_and_the_fast_path_are_tested_in_the_optimised_build() -> None:
    folder = ROOT / "tests/component/dataplane"
    fast_path = {folder / "fast_path_test.cpp", *folder.glob("fast_path_*.cpp")}
    assert {folder / "silence_test.cpp", *fast_path} <= sources_of(OPTIMIZED.suites)
    assert fast_path <= sources_of(ADDRESS.suites)


def test_skipped_cases_are_counted_and_their_reasons_shown(
        tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "a.cpp").write_text(SKIPPING_GTEST)
    (tmp_path / "test_b.py").write_text(SKIPPING_PYTEST)
    subprocess.run(["g++", "a.cpp", "-lgtest_main", "-lgtest"], cwd=tmp_path, check=True)
    report, results = Report(), tmp_path / "results.xml"
    for command in ([f"{tmp_path}/a.out", f"--gtest_output=xml:{results}"],
                    [*PYTEST, f"--junitxml={results}", f"{tmp_path}/test_b.py"]):
        report.run("cases", command, tmp_path / "log", cases=junit(results, repeat_in_pytest()))
    assert report.end() == 0
    assert " ".join(capsys.readouterr().out.split()).endswith(
        "3 cases skipped: no card needs_a_card disabled in its source DISABLED_forgotten "
        "no disk test_needs_a_disk 1 passed, 0 failed")


def repeated(command, folder):
    return subprocess.run(command, shell=True, cwd=folder, capture_output=True, text=True)


def test_the_last_lines_name_failures_with_their_commands(tmp_path, capsys):
    (tmp_path / "test_b.py").write_text(FAILING_PYTEST)
    report, results = Report(), tmp_path / "results.xml"
    report.run("cases", [*PYTEST, f"--junitxml={results}", f"--rootdir={tmp_path}", tmp_path],
               tmp_path / "log", cases=junit(results, repeat_in_pytest()))
    report.run("tool", ["sh", "-c", 'exit "$STATUS"'], tmp_path / "log", env={"STATUS": "7"})
    assert report.end() == 1
    case, repeat, tool, repeat_tool, *last = map(str.strip,
                                                 capsys.readouterr().out.splitlines()[-5:])
    assert (case, tool) == ("test_b test_sum[it's]: ValueError: no sum", "tool: status 7")
    assert last == ["1 passed, 2 failed"]
    assert "\n1 failed in " in repeated(repeat.removeprefix("repeat: "), tmp_path).stdout
    assert repeated(repeat_tool.removeprefix("repeat: "), tmp_path).returncode == 7


@pytest.fixture(name="small_build", scope="module")
def build_of_one_program(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    (folder / "meson.build").write_text(PROJECT)
    (folder / "a.cpp").write_text(FAILING_GTEST)
    subprocess.run("meson setup build && ninja -C build", shell=True, cwd=folder, check=True)
    return Build(folder / "build", "g++", (), ("unit",))


@pytest.mark.parametrize("run, ending, name, case", [
    (meson_suites.run_suites, "fails", "a depends", "a.depends"),
    (meson_suites.run_suites, "crashes", "unit-a a.depends", "a.depends"),
    (meson_suites.run_suites, "leaks", "unit-a", ""),
    (meson_suites.run_timed_cases, "fails", "a comes_in_time", "a.comes_in_time")])
def test_a_failed_program_is_named_with_its_command(small_build, monkeypatch, capsys,
                                                    run, ending, name, case):
    monkeypatch.setenv("ENDING", ending)
    report = Report()
    run(report, small_build, ["unit"])
    assert report.end() == 1
    said = capsys.readouterr().out
    (named, command), = re.findall(r"^    (.+?): .*\n +repeat: (.+)", said, flags=re.M)
    assert (named, command) == (name, meson_suites.repeat_command(small_build, "unit-a", case))
    assert said.endswith(" 1 failed\n")
    again = repeated(command, small_build.folder.parent)
    assert again.returncode != 0 and ("a.passes" in again.stdout) == (not case)


def test_a_quick_test_can_have_no_time_limit():
    assert wait_until(lambda: True)
    with pytest.raises(AssertionError, match="a quick test cannot have a time limit"):
        wait_until(lambda: True, 59)
    with pytest.raises(AssertionError, match="a quick test cannot have a time limit"):
        assert_in_time(0, 1, "nothing")


def test_no_step_of_the_rest_runs_beside_a_timed_one_and_no_compiler_beside_a_test(monkeypatch):
    """Each step ends only when the plan waits for it, so a missing wait shows as an overlap."""
    events, awaited = [], threading.Event()

    def step(name):
        def run(*arguments, **_):
            what = " ".join([name, *(each for each in arguments if isinstance(each, str))])
            events.append(("begins", what))
            if threading.current_thread() is not threading.main_thread():
                awaited.wait()
            events.append(("ends", what))
            return True
        return run

    class Plan(main.Plan):
        def finish(self):
            awaited.set()
            super().finish()
            awaited.clear()
    for name in ("install", "run_slow_checks", "build_last_release", "run_pytest", "run_suites",
                 "run_part", "run_fuzzer", "run_timed_cases", "run_history", "run_sanitized",
                 "check_sources"):
        monkeypatch.setattr(main, name, step(name))
    monkeypatch.setattr(Build, "compile", step("compile"))
    monkeypatch.setattr(Build, "configure", step("configure"))
    monkeypatch.setattr(Build, "targets", lambda *_: [])
    plan = Plan(Report(), set(main.REST), argparse.Namespace(fuzz_seconds=0))
    plan.run()
    awaited.set()
    plan.pool.shutdown()

    def stage(what):
        if what == "run_slow_checks" or not what.startswith("run_"):
            return 0
        return 2 if re.search("timed|smoke|history", what) else 1
    stages = [stage(what) for _, what in events]
    assert stages == sorted(stages) and set(stages) == {0, 1, 2}
    timed = [word for word, what in events if stage(what) == 2]
    assert timed == ["begins", "ends"] * 4
