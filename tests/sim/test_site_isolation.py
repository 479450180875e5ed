# SPDX-License-Identifier: BSD-3-Clause
"""Agents that run although routers do not know them: behind an isolated router, or revoked."""
import pytest

from lab.site import R1, R2, R3
from sim.sites.run import opened
from sim.sites.scenario import Scenario


def check_fails_quickly(agents, caller, name):
    call = caller.call("request", name)
    agents.clock.let_pass(0.25)
    assert call.outcome == "undelivered"


def test_calls_wait_for_an_agent_at_an_isolated_router(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        with site.faults.cut(1, "mgmt"):
            agents.clock.let_pass(10)
            site.faults.kill(2).undo()
            hidden = agents.guest("provider", R1, capability="a/work").opened()
            at_restarted, at_other = (agents.guest("caller", at).opened() for at in (R2, R3))
            agents.clock.let_pass(6)
            calls = [at_restarted.call("request", hidden.name, 100, 30.0),
                     at_other.call("request", hidden.name, 100, 30.0),
                     at_other.call("request", "a/work", 100, 30.0)]
            agents.clock.let_pass(3)
        agents.clock.wait_until(lambda: all(call.outcome for call in calls), pause=0.1)
        assert [call.outcome for call in calls] == ["ok"] * 3
        agents.clock.let_pass(6)
        check_fails_quickly(agents, at_other, "a/mistyped")


def test_a_dead_router_does_not_count_as_isolated(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        caller = agents.guest("caller", R3).opened()
        with site.faults.cut(1, "mgmt"):
            agents.clock.let_pass(10)
            with site.faults.kill(1):
                agents.clock.let_pass(4)
                check_fails_quickly(agents, caller, "a/mistyped")


@pytest.mark.parametrize("delay", [0.0, 2.0])
def test_a_revoked_provider_keeps_its_request(build, delay):
    """Without authentication tags, the provider's frames pass until the router removes it."""
    with opened(build, 1, Scenario(tags=False)) as (site, agents):
        site.start()
        agents.guest("provider", R1, capability="a/work").opened()
        caller = agents.guest("caller", R3).opened()
        agents.clock.let_pass(4)
        with site.faults.lack_secret(1):
            agents.clock.let_pass(delay)
            call = caller.call("stuck", "a/work")
            agents.clock.let_pass(0.05)
            agents.guest("provider", R2, capability="a/work").opened()
            agents.clock.wait_until(lambda: call.outcome, pause=0.1)
        assert len(call.arrivals) == 1
