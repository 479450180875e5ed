# SPDX-License-Identifier: BSD-3-Clause
"""One caller does its worst within the protocol, and the provider still serves ten others.
POSTHASTE_SEED=N gives other calls."""
import json
import os
import sys

import pytest

from benchmark.clients.programs import CLIENTS
from benchmark.shares.scene import Scene
from lab.laboratory import ROOT
from lab.namespaces import run
from lab.timing import HANG_SECONDS

pytestmark = pytest.mark.slow

SEED = int(os.environ.get("POSTHASTE_SEED", "1"))


@pytest.mark.parametrize("client", CLIENTS)
def test_no_polite_call_fails_and_the_provider_keeps_its_limits(lab, client):
    scene = Scene(lab, client, rate_limited=False)
    calls, grown_mib = scene.play(SEED, seconds=4, timeout=HANG_SECONDS)
    assert not calls.failures
    assert grown_mib <= scene.limits_mib


@pytest.mark.namespaces
@pytest.mark.bench
def test_the_benchmark_has_three_figures_with_goals(build):
    done = run(sys.executable, ROOT / "tools/benchmark/bench_shares.py", "--build", build, "--json",
               "--quick", "--only", "C", "--kinds", "ids", "--timeout", HANG_SECONDS)
    figures = json.loads(done.stdout)["C"].values()
    assert [figure["goal"] for figure in figures if figure["value"] is not None] == [0, 3, 1]
