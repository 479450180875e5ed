# SPDX-License-Identifier: BSD-3-Clause
"""Deploys and scale-ups of slow workers. sites/faults/slow_workers.py has the rules."""
import pathlib

import pytest

from sim.sites.faults.slow_workers import SCALED_REPLICAS
from sim.sites.run import run
from sim.sites.scenario import Scenario

SITE = Scenario(agents=8, distance=0.01)


@pytest.mark.parametrize("fault", [
    "rolling deploy + kill r2", "rolling deploy with handover",
    "5% loss + rolling deploy with handover", "agent drain in a busy pool"])
def test_a_deploy_fails_no_call(build: pathlib.Path, fault: str) -> None:
    run(build, 1, [fault], scenario=SITE).check()


@pytest.mark.parametrize("fault", ["scale-up with a backlog", "scale-up with a backlog + pause r1"])
def test_a_backlog_reaches_every_new_replica(build: pathlib.Path, fault: str) -> None:
    result = run(build, 1, [fault], scenario=SITE)
    result.check()
    assert len({arrival.process for call in result.record.calls.values()
                for arrival in call.arrivals if arrival.process.agent.is_guest}) == SCALED_REPLICAS
