# SPDX-License-Identifier: BSD-3-Clause
"""Each test program runs in a build of tools/test, and what does not run is reported."""
import pathlib
import subprocess

import pytest

from testing.builds import ADDRESS, DEVELOPMENT, OPTIMIZED, THREAD
from testing.report import ROOT, Report, junit
from testing.suites import PYTEST

SKIPPING_GTEST = """
#include <gtest/gtest.h>
TEST(a, passes) { EXPECT_EQ(1 + 1, 2); }
TEST(a, needs_a_card) { GTEST_SKIP() << "no card"; }
TEST(a, DISABLED_forgotten) { FAIL(); }
"""
SKIPPING_PYTEST = "import pytest\ndef test_needs_a_disk():\n    pytest.skip('no disk')\n"


@pytest.fixture(scope="module")
def configured() -> None:
    assert DEVELOPMENT.configure(Report(), quiet=True)


def sources_of(suites: tuple[str, ...]) -> set[pathlib.Path]:
    programs = {str(DEVELOPMENT.folder / name) for name in DEVELOPMENT.targets(suites)}
    return {pathlib.Path(source) for target in DEVELOPMENT.introspect("targets")
            if target["filename"][0] in programs
            for group in target["target_sources"] for source in group.get("sources", ())}


@pytest.mark.usefixtures("configured")
def test_each_test_file_is_in_a_suite_that_a_full_run_has() -> None:
    run = sources_of((*OPTIMIZED.suites, *ADDRESS.suites, *THREAD.suites))
    assert set((ROOT / "tests").rglob("*_test.cpp")) - run == set()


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
        report.run("cases", command, tmp_path / "log", cases=junit(results))
    assert report.end() == 0
    assert " ".join(capsys.readouterr().out.split()).endswith(
        "3 cases skipped: no card needs_a_card disabled in its source DISABLED_forgotten "
        "no disk test_needs_a_disk 1 passed, 0 failed")


def test_failed_cases_are_named_at_the_end(
        tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "test_b.py").write_text("def test_sum():\n    raise ValueError('no\\nsum')\n")
    report, results = Report(), tmp_path / "results.xml"
    report.run("cases", [*PYTEST, f"--junitxml={results}", f"{tmp_path}/test_b.py"],
               tmp_path / "log", cases=junit(results))
    assert report.end() == 1
    assert capsys.readouterr().out.endswith(" test_sum: ValueError: no sum\n0 passed, 1 failed\n")
