# SPDX-License-Identifier: BSD-3-Clause
"""tools/bench crowd with few agents. The figures are not judged."""
import json

import pytest

from e2e.benchmarks.commands import command

pytestmark = pytest.mark.bench

bench = command("crowd", "--agents", 1000, "--seconds", 0.2,
                "--set", "dataplane.idle_sleep_us=1000")


@pytest.mark.parametrize("rows", ["fill,idle,commands,reload,tenant,churn,replace,stop,start,crash",
                                  "memory,join,leave,remote",
                                  "leases,crash-keys"])
def test_each_row_has_its_figures(build, rows):
    done = bench(build, "--only", rows, "--one-size", "--stored", "--json",
                 "--set", "agents.lease_default_ms=6000")
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)["rows"]
    assert {case.partition(":")[0] for case in report} == {*rows.split(","), "all rows"}
    for case, figures in report.items():
        assert figures and all(each["value"] is not None for each in figures.values()), case
    assert report["all rows"]["longest cycle, ms"]["goal"] == 10


def test_the_table_has_settings_goals_and_the_ratio_of_sizes(build):
    done = bench(build, "--only", "fill")
    assert done.returncode == 0, done.stderr
    lines = done.stdout.splitlines()
    assert "  [agents] agents_max = 1300" in lines
    assert "fill: 100 agents, different lists, a store" in lines
    ratio = lines[lines.index("time with ten times the agents") + 1].split()
    assert ratio[0] == "fill" and ratio[2:5] == ["at", "most", "12"]
    assert ratio[5] in ("met", "missed")
    assert "router home has pid" in done.stderr


def test_a_row_that_fails_does_not_end_the_others(build):
    done = bench(build, "--only", "fill,providers", "--one-size", "--json",
                 "--set", "tenant crowd.capabilities=skill/1000")
    assert done.returncode == 1
    report = json.loads(done.stdout)
    (case, why), = report["failures"].items()
    assert case.startswith("fill:") and "permanently refused" in why
    assert report["rows"]["providers: 1010 agents, one name, no store"][
        "ratio of rates, by processor time"]["value"] > 0


@pytest.mark.parametrize("words", [("--only", "crush"), ("--set", "lease"), ("--agents", "5")])
def test_a_wrong_option_is_named(build, words):
    done = bench(build, *words)
    assert done.returncode == 2
    assert words[0] in done.stderr.splitlines()[-1]
