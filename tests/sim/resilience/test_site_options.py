# SPDX-License-Identifier: BSD-3-Clause
"""The client options that seeds draw, and the bugs that a search has found with them."""
import pytest

from lab.site import R1
from sim.sites.agents import Repeat, Traffic
from sim.sites.run import opened, run
from sim.sites.scenario import WORK, Scenario
from sim.sites.swarm import OPTIONS


@pytest.fixture(name="one_router")
def started_site(build):
    with opened(build, 1, Scenario(routers=1)) as (site, agents):
        yield site.start(), agents


def test_seeds_enable_each_option_with_and_without_each_other():
    drawn = [{*Scenario.of(seed).options} for seed in range(50)]
    for option in OPTIONS:
        having = [each for each in drawn if option in each]
        assert (set.union(*having), set.intersection(*having)) == ({*OPTIONS}, {option})


def test_the_rules_hold_with_all_options(build, monkeypatch):
    monkeypatch.setattr("sim.sites.swarm.USE_PROBABILITY", 1.0)
    scenario = Scenario(agents=8, routers=2, options=OPTIONS)
    result = run(build, 1, ["busy replicas crash + kill r1"], scenario=scenario)
    result.check()
    assert all(text in result.history for text in ("cancelled", "handler failed", "if-silent"))


def test_an_earlier_restart_does_not_fail_a_lost_request_that_is_never_retried(one_router):
    site, agents = one_router
    provider, caller = agents.guest("provider", R1).opened(), agents.guest("caller", R1).opened()
    request = Traffic("request", (provider.name,), turns=1, repeat=Repeat.NEVER)
    caller.add(request)
    agents.clock.let_pass(1)
    agents.restart(provider.name)
    agents.clock.let_pass(4)
    with site.faults.cut(1, "edge"):
        caller.add(request)
        agents.clock.let_pass(0.01)
    agents.clock.let_pass(1)
    assert [call.outcome for call in caller.calls] == ["ok", "ok"]


def test_a_first_turn_that_is_retried_after_silence_stays_first(one_router):
    site, agents = one_router
    provider = agents.guest("provider", R1, capability=WORK, host=1).opened()
    caller = agents.guest("caller", R1).opened()
    turn = Traffic("request", (WORK,), conversations=(1,), turns=1, repeat=Repeat.IF_SILENT)
    with site.faults.drop('oifname "h1"'):
        caller.add(turn)
        agents.clock.let_pass(2.9)
    caller.add(turn)
    agents.clock.let_pass(3)
    first, second = (call.arrivals[0] for call in caller.calls)
    assert first.at <= second.at and first.process is second.process is provider.recorded
