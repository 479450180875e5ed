# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench requests` as its user sees it: a tiny run, a refusal."""
import json
import math

import pytest

from e2e.benchmarks.commands import command

pytestmark = pytest.mark.bench

bench = command("requests")


def test_every_request_through_the_router_is_timed(build, check_time):
    """A request counts as lost after 1 s."""
    done = bench(build, "--alone", "--turns", "2", "--requests", "10", "--silences", "3",
                 "--silence-ms", "1", "--json")
    assert done.returncode == 0, done.stderr
    rows = [case["posthaste"] for case in json.loads(done.stdout).values()]
    assert [row["requests"] for row in rows] == [20, 3]
    assert all(0 < row["median_us"] <= row["p99_us"] for row in rows)
    assert rows[0]["median_us"] < math.inf
    for row in rows:
        check_time(math.inf if row["lost"] else row["p99_us"] / 1e6, 1.0, "the slowest request")


def test_without_nats_server_it_says_how_to_install_it(build, tmp_path):
    done = bench(build, env={"PATH": str(tmp_path)})
    assert done.returncode == 1
    assert "tools/bootstrap --requests" in done.stderr
