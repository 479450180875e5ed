# SPDX-License-Identifier: BSD-3-Clause
"""Defects that a search of tools/simulate has found. Each test has the faults that showed one."""
import pytest
from lab.site import R1, R2
from sites.run import opened, run
from sites.scenario import Scenario


def test_a_caller_probes_the_path_to_an_agent_that_was_once_unknown(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        caller, late = agents.guest("caller", R1), agents.guest("late", R2)
        late.kill()
        early = caller.call("request", late.name)
        agents.clock.wait_until(lambda: early.outcome, pause=0.1)
        assert early.outcome == "undelivered"
        agents.launch(late.name).opened()
        with site.faults.path_mtu(1300, "edge"):
            call = caller.call("request", late.name, 1_250)
            agents.clock.wait_until(lambda: call.outcome, pause=0.1)
        assert call.outcome == "ok"
