# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench requests` as its user sees it: a tiny run, a refusal."""
import json
import pathlib
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

PROGRAM = pathlib.Path(__file__).resolve().parents[3] / "tools/benchmark/bench_requests.py"


def bench(build, *words, **options):
    return subprocess.run([sys.executable, PROGRAM, "--build", build, *words],
                          capture_output=True, text=True, timeout=120, check=False, **options)


def test_every_request_through_the_router_is_timed(build):
    done = bench(build, "--alone", "--turns", "2", "--requests", "10", "--silences", "3",
                 "--silence-ms", "1", "--json")
    assert done.returncode == 0, done.stderr
    rows = [case["posthaste"] for case in json.loads(done.stdout).values()]
    assert [(row["requests"], row["lost"]) for row in rows] == [(20, 0), (3, 0)]
    assert all(0 < row["median_us"] <= row["p99_us"] for row in rows)


def test_without_nats_server_it_says_how_to_install_it(build, tmp_path):
    done = bench(build, env={"PATH": str(tmp_path)})
    assert done.returncode == 1
    assert "tools/bootstrap --requests" in done.stderr
