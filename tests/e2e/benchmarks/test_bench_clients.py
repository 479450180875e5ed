# SPDX-License-Identifier: BSD-3-Clause
"""The benchmark of the client libraries as its user sees it: tiny runs, and refusals."""
import json
import pathlib

import pytest

from e2e.benchmarks.commands import command
from testing import earlier_release

pytestmark = pytest.mark.bench

bench = command("clients", "--quick")
NEED_LAST_RELEASE = ("idle-costs", "small", "megabyte")


@pytest.mark.parametrize("row", [
    "long", "overhead", "loss", "narrow", "senders", "age", "idle",
    pytest.param("killed", marks=pytest.mark.timed),  # the kill must precede a 2 s request timeout
    *NEED_LAST_RELEASE])
def test_each_case_of_a_row_has_a_figure(build: pathlib.Path, row: str) -> None:
    if row in NEED_LAST_RELEASE:
        try:
            earlier_release.full_name(earlier_release.RELEASE)
        except earlier_release.MissingCommit as missing:
            pytest.skip(str(missing))
    done = bench(build, "--only", row, "--json")
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert list(report) == [row]
    assert all(case["value"] is not None for case in report[row].values()), report
    assert any("reached" in case for case in report[row].values())


def test_the_table_has_the_goal_the_verdict_and_each_turn(build: pathlib.Path) -> None:
    done = bench(build, "--only", "senders", "--turns", 2)
    assert done.returncode == 0, done.stderr
    line = " ".join(done.stdout.splitlines()[1].split())
    assert line.startswith("asyncio to asyncio 2 at least 2 met") and line.endswith("runs: 2 2")


def test_an_unknown_row_is_refused(build: pathlib.Path) -> None:
    done = bench(build, "--only", "lnog")
    assert done.returncode == 2 and "the rows are long" in done.stderr


def test_a_checkout_without_clients_is_refused(build: pathlib.Path, tmp_path: pathlib.Path) -> None:
    done = bench(build, "--only", "idle", "--clients", tmp_path)
    assert done.returncode == 1 and "tools/client/posthaste is missing" in done.stderr
