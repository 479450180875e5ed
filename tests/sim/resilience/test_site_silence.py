# SPDX-License-Identifier: BSD-3-Clause
"""Providers whose heartbeats are missing. sites/faults/vanished_host.py has the usual case."""
import pytest

from lab.laboratory import TwoRouters, client
from lab.site import R1, R2
from sim.sites.agents import Traffic
from sim.sites.in_tests import virtual_laboratory
from sim.sites.run import opened
from sim.sites.scenario import Scenario

SILENT = "gets no new work"


@pytest.fixture(name="opened_site", params=[(), (1, 2, 3)], ids=["cards", "sockets"])
def default_site(build, request):
    with opened(build, 1, Scenario(sockets=request.param)) as made:
        yield made


def two_providers(agents):
    return [agents.guest("provider", R2, capability="a/work", host=host).opened()
            for host in (1, 2)]


def test_a_crowded_router_asks_the_providers_that_get_work(opened_site):
    site, agents = opened_site
    site.configure(2, {"agents": {"heartbeats_per_second": 1}})
    site.start()
    for _ in range(10):
        agents.guest("idle", R2)
    two_providers(agents)
    caller = agents.guest("caller", R1)
    agents.clock.let_pass(25)
    assert SILENT not in site.routers[2].log_text()
    with site.faults.drop('iifname "h1"', 'oifname "h1"'):
        since = agents.clock.now()
        caller.add(Traffic("request", ["a/work"], 0.1, turns=80, timeout=1.0))
        agents.clock.let_pass(12)
    assert 0 < max(call.begin for call in caller.calls if call.outcome != "ok") - since < 3.5
    assert site.routers[2].log_text().count(SILENT) == 1


def test_a_silent_provider_keeps_its_conversations_and_gets_work_again(opened_site):
    site, agents = opened_site
    site.start()
    first, _ = two_providers(agents)
    talker, later = agents.guest("talker", R1), agents.guest("later", R1)
    agents.clock.let_pass(3)
    talker.add(Traffic("request", ["a/work"], 0.02, conversations=[*range(1, 9)], turns=400))
    agents.clock.let_pass(2)
    with site.faults.drop('iifname "h1"', 'oifname "h1"'):
        agents.clock.let_pass(5)
        assert f"{first.id} {SILENT}" in site.routers[2].log_text()
    agents.clock.let_pass(2)
    later.add(Traffic("request", ["a/work"], burst=20, turns=1))
    agents.clock.let_pass(4)
    assert {call.outcome for call in talker.calls} == {"ok"}
    assert len({(call.conversation, call.arrivals[0].process.name) for call in talker.calls}) == 8
    assert len({call.arrivals[0].process.name for call in later.calls}) == 2


@pytest.mark.parametrize("router", [R1, R2])
def test_a_request_waits_if_all_providers_are_silent(opened_site, router):
    site, agents = opened_site
    site.start()
    two_providers(agents)
    with site.faults.drop('iifname "h1"', 'iifname "h2"'):
        agents.clock.let_pass(5)
        call = agents.guest("caller", router).call("request", "a/work")
        agents.clock.let_pass(1)
    agents.clock.let_pass(4)
    assert (call.outcome, len(call.arrivals)) == ("ok", 1)


def test_a_router_that_stood_still_blames_nobody(opened_site):
    site, agents = opened_site
    site.start()
    two_providers(agents)
    agents.clock.let_pass(3)
    with site.faults.pause(2), site.faults.cut(2, "edge"):
        agents.clock.let_pass(5)
    agents.clock.let_pass(5)
    assert SILENT not in site.routers[2].log_text()


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_a_stored_provider_gets_no_work_after_one_missed_heartbeat(opened_site, end):
    site, agents = opened_site
    site.start()
    vanished, _ = two_providers(agents)
    callers = [agents.guest("caller", router).opened() for router in (R1, R2)]
    with getattr(site.faults, end)(2):
        site.faults.drop('iifname "h1"', 'oifname "h1"')
    agents.clock.let_pass(1.5)
    for caller in callers:
        caller.add(Traffic("request", ["a/work"], burst=20, turns=1, timeout=1.0))
    agents.clock.let_pass(3)
    assert [call.outcome for caller in callers for call in caller.calls] == 40 * ["ok"]
    log = site.routers[2].log_text()
    assert f"{vanished.id} {SILENT}" in log and log.count(SILENT) == 1


@pytest.mark.parametrize("is_extended, due", [(True, 1.25), (False, 11.25)])
def test_a_stored_provider_without_a_key_is_expected_at_its_own_interval(build, is_extended, due):
    with virtual_laboratory(build) as lab:
        network = TwoRouters(lab).start()
        router = network.router_of("a1")
        late, prompt = network.agent("a1"), network.agent("a2")
        late.request_flags = client.EXTENDED if is_extended else 0
        for provider in (late, prompt):
            provider.register(capabilities=["work"], lease_ms=30_000)
        router.stop()
        router.start()
        lab.clock.let_pass(due - 0.2)
        prompt.heartbeat()
        assert len(prompt.query("work")) == 2
        lab.clock.let_pass(0.5)
        assert f"{late.id} {SILENT}" in router.log_text()
        assert len(prompt.query("work")) == 1
        late.heartbeat()
        lab.clock.let_pass(0.2)
        assert len(prompt.query("work")) == 2
