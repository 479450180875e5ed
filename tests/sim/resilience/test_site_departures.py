# SPDX-License-Identifier: BSD-3-Clause
"""Routers tell callers whether a missing provider has deregistered or may still run.

That verdict decides whether a request with `if-gone` is retried, so most tests use this policy."""
import signal

import pytest

from lab.site import R1, R2, R3, SHARED
from sim.sites.agents import Repeat, Traffic
from sim.sites.run import opened
from sim.sites.scenario import DISTANT_HOST, Scenario

HOST = 22  # of the provider that leaves
WORK = "a/work"


def start(site, agents, *routers, capability=WORK, **settings):
    site.start()
    provider = agents.guest("provider", *routers, capability=capability, host=HOST, **settings)
    caller = agents.guest("caller", R3).opened()
    agents.clock.let_pass(4)
    return provider.opened(), caller


def mute(site):
    """The provider still receives."""
    return site.faults.drop(f'iifname "h{HOST}"')


def add_provider(agents):
    agents.guest("provider", R2, capability=WORK).opened()


@pytest.mark.parametrize("routers", [1, 3])
def test_a_removed_provider_keeps_its_request(build, routers):
    with opened(build, 1, Scenario(routers=routers)) as (site, agents):
        provider, caller = start(site, agents, R1)
        call = caller.call("stuck", WORK, timeout=4.0, repeat=Repeat.IF_GONE)
        agents.clock.let_pass(0.1)
        add_provider(agents)
        site.routers[1].command("agent", "remove", provider.id)
        with mute(site):
            agents.clock.let_pass(4)
        assert (call.outcome, len(call.arrivals)) == ("failed", 1)


@pytest.mark.parametrize("routers", [1, 3])
def test_a_short_lease_that_expires_is_no_deregistration(build, routers):
    """It expires between two pings, so the caller sees no silence."""
    with opened(build, 1, Scenario(routers=routers)) as (site, agents):
        for number in site.numbers:
            site.configure(number, {"agents": {"lease_min_ms": 100}})
        provider, caller = start(site, agents, R1, lease=0.2)
        call = caller.call("stuck", WORK, timeout=4.0, repeat=Repeat.IF_GONE)
        agents.clock.let_pass(0.05)
        provider.process.send_signal(signal.SIGSTOP)
        add_provider(agents)
        agents.clock.let_pass(4)
        assert (call.outcome, len(call.arrivals)) == ("failed", 1)


@pytest.mark.parametrize("routers, offer, restarts", [
    (1, WORK, False), (3, WORK, False), (3, "a/w*", False), (3, WORK, True)])
def test_a_stalled_caller_waits_for_a_provider_that_it_never_saw(build, routers, offer, restarts):
    """The lease expires while the caller stalls. Its router may also lose its record of that."""
    with opened(build, 1, Scenario(routers=routers)) as (site, agents):
        _, caller = start(site, agents, R1, capability=offer, lease=2.0)
        if offer != WORK:  # so that the first copy has the name
            caller.call("request", WORK)
            agents.clock.let_pass(1)
        with mute(site):
            call = caller.call("request", WORK, timeout=15.0, repeat=Repeat.IF_GONE)
            agents.clock.let_pass(0.005)
            caller.process.send_signal(signal.SIGSTOP)
            agents.clock.let_pass(3)
            if restarts:
                site.faults.kill(3).undo()
            add_provider(agents)
            caller.process.send_signal(signal.SIGCONT)
            agents.clock.let_pass(5)
        agents.clock.wait_until(lambda: call.outcome, pause=0.1)
        assert (call.outcome, len(call.arrivals)) == ("ok", 1)


@pytest.mark.parametrize("delay", [0.0, 0.8, 1.1])
def test_a_provider_that_closes_at_a_dead_router_deregisters_elsewhere(build, delay):
    with opened(build, 1, Scenario()) as (site, agents):
        provider, caller = start(site, agents, R1, R2)
        call = caller.call("stuck", WORK, repeat=Repeat.IF_GONE)
        agents.clock.let_pass(0.1)
        add_provider(agents)
        with site.faults.cut_power(1):
            agents.clock.let_pass(delay)
            provider.process.send_signal(signal.SIGTERM)
            agents.clock.let_pass(5)
            assert (provider.process.poll(), len(call.arrivals)) == (0, 2)


def test_a_deregistration_outlives_a_router_that_has_not_told_the_others(build):
    with opened(build, 1, Scenario()) as (site, agents):
        provider, caller = start(site, agents, R1, R2)
        add_provider(agents)
        with site.faults.cut(1, "mgmt", "fabric"):
            provider.process.send_signal(signal.SIGTERM)
            agents.clock.let_pass(0.01)
            with site.faults.cut(1, "edge"):
                caller.add(Traffic("request", [WORK], burst=20, turns=1, repeat=Repeat.IF_GONE))
                agents.clock.let_pass(6)
        assert [call.outcome for call in caller.calls] == ["ok"] * 20


def test_a_provider_deregisters_at_a_router_that_has_forgotten_it(build):
    with opened(build, 1, Scenario()) as (site, agents):
        provider, caller = start(site, agents, R1)
        call = caller.call("stuck", WORK, repeat=Repeat.IF_GONE)
        agents.clock.let_pass(0.1)
        add_provider(agents)
        site.routers[1].command("agent", "remove", provider.id)
        provider.process.send_signal(signal.SIGTERM)
        agents.clock.let_pass(3)
        assert (provider.process.poll(), len(call.arrivals)) == (0, 2)


@pytest.mark.parametrize("seed, store", [(1, False), (2, False), (3, False), (1, True)])
def test_a_provider_deregisters_at_a_router_that_has_not_joined_yet(build, seed, store):
    """Without a store, the router may have to renew its generation when it meets its peers."""
    with opened(build, seed, Scenario(store=store)) as (site, agents):
        provider, caller = start(site, agents, R1, R2)
        add_provider(agents)
        with site.faults.start_without(1, "mgmt"):
            caller.add(Traffic("request", [WORK], burst=20, turns=1, repeat=Repeat.IF_GONE))
            provider.process.send_signal(signal.SIGTERM)
            agents.clock.let_pass(7)
            assert [call.outcome for call in caller.calls] == ["ok"] * 20


def test_former_providers_fill_several_pages(build):
    """The one that has the request is removed last. The others come back and deny having it."""
    with opened(build, 1, Scenario(routers=1)) as (site, agents):
        provider, caller = start(site, agents, R1)
        with mute(site):
            call = caller.call("request", WORK, timeout=15.0, repeat=Repeat.IF_GONE)
            agents.clock.let_pass(0.005)
            caller.process.send_signal(signal.SIGSTOP)
            others = [agents.guest("provider", capability=WORK) for _ in range(45)]
            for each in (*others, provider):
                site.routers[1].command("agent", "remove", each.opened().id)
            agents.clock.let_pass(2)
            caller.process.send_signal(signal.SIGCONT)
            agents.clock.let_pass(2)
        agents.clock.wait_until(lambda: call.outcome, pause=0.1)
        assert (call.outcome, len(call.arrivals)) == ("ok", 1)


def test_other_routers_remember_a_provider_that_a_restart_has_lost(build):
    with opened(build, 1, Scenario(store=False)) as (site, agents):
        _, caller = start(site, agents, R1)
        with mute(site):
            call = caller.call("request", WORK, timeout=15.0, repeat=Repeat.IF_GONE)
            agents.clock.let_pass(0.005)
            caller.process.send_signal(signal.SIGSTOP)
            site.faults.kill(1).undo()
            add_provider(agents)
            agents.clock.let_pass(4)
            caller.process.send_signal(signal.SIGCONT)
            agents.clock.let_pass(2)
        agents.clock.wait_until(lambda: call.outcome, pause=0.1)
        assert (call.outcome, len(call.arrivals)) == ("ok", 1)


@pytest.mark.parametrize("routers", [(R1, R2), (SHARED,)], ids=["list", "virtual IP"])
def test_the_session_that_a_closing_provider_left_does_not_outrank_it(build, routers):
    """A message to a stalled agent delays the close, so the provider drains as it moves."""
    with opened(build, 1, Scenario()) as (site, agents):
        provider, caller = start(site, agents, *routers)
        caller.process.send_signal(signal.SIGSTOP)
        site.faults.cannot_send(1, "edge")
        last = provider.call("send", caller.name)
        provider.process.send_signal(signal.SIGTERM)
        agents.clock.let_pass(2.5)
        caller.process.send_signal(signal.SIGCONT)
        agents.clock.let_pass(1)
        assert (last.outcome, provider.process.poll()) == ("ok", 0)


@pytest.mark.parametrize("delay", [0.1, 1.5, 4.0])
def test_a_provider_whose_first_ack_is_lost_deregisters_elsewhere(build, delay):
    with opened(build, 1, Scenario()) as (site, agents):
        _, caller = start(site, agents, R2)
        provider = agents.guest("provider", R1, R2, capability=WORK)
        agents.clock.let_pass(0.002)  # the router delays its ACK until the offer is in use
        with site.faults.cut(1, "edge"):
            agents.clock.let_pass(0.1)
            assert provider.id in site.routers[1].agents()
            agents.clock.let_pass(delay - 0.1)
            calls = [caller.call("request", WORK, repeat=Repeat.IF_GONE) for _ in range(10)]
            provider.process.send_signal(signal.SIGTERM)
            agents.clock.let_pass(5)
            assert {(call.outcome, len(call.arrivals)) for call in calls} == {("ok", 1)}


def warm_up(agents, caller):
    """Registrations grow old enough for a narrow search, and the RTO falls to its minimum."""
    caller.add(Traffic("request", (WORK,), 0.02, turns=200))
    agents.clock.let_pass(6)


def burst(agents, caller, kind="request", count=20):
    before = len(caller.calls)
    caller.add(Traffic(kind, (WORK,), 0.00002, sizes=(100,), turns=count, timeout=3.0))
    agents.clock.let_pass(0.003)
    return caller.calls[before:]


@pytest.mark.parametrize("neighbour", [R1, R2, R3])
@pytest.mark.parametrize("kind", ["request", "send"])
@pytest.mark.sampled
def test_a_search_that_overtakes_the_news_of_a_removal_asks_that_provider(build, neighbour, kind):
    """Its router selects a substitute, while the caller's router still lists it as available."""
    with opened(build, 1, Scenario()) as (site, agents):
        provider, caller = start(site, agents, R1)
        agents.guest("provider", neighbour, capability=WORK).opened()
        warm_up(agents, caller)
        with mute(site), site.faults.cut(1, "mgmt"):
            calls = burst(agents, caller, kind, count=60)
            site.routers[1].command("agent", "remove", provider.id)
            agents.clock.let_pass(4)
        assert {(call.outcome, len(call.arrivals)) for call in calls} == {("ok", 1), ("failed", 1)}


@pytest.mark.parametrize("delay_ms", [1, 9])
def test_a_search_asks_the_substitute_for_a_provider_that_has_just_closed(build, delay_ms):
    """The caller's router hears of that between the first copy and the retransmission."""
    with opened(build, 1, Scenario()) as (site, agents):
        _, caller = start(site, agents, R1)
        closing = agents.guest("provider", R1, capability=WORK).opened()
        add_provider(agents)
        warm_up(agents, caller)
        with mute(site):
            closing.process.send_signal(signal.SIGTERM)
            agents.clock.let_pass(delay_ms / 1_000)
            calls = burst(agents, caller)
            agents.clock.let_pass(0.09)
        agents.clock.let_pass(3)
        assert {(call.outcome, len(call.arrivals)) for call in calls} == {("ok", 1)}


@pytest.mark.parametrize("local_first", ["no", "yes"])
def test_a_search_after_a_plain_loss_asks_no_other_provider(build, local_first):
    with opened(build, 1, Scenario()) as (site, agents):
        for number in site.numbers:
            site.configure(number, {"capabilities": {"local_first": local_first}})
        _, caller = start(site, agents, R1)
        for router in (R1, R2, R3, R3):
            agents.guest("provider", router, capability=WORK).opened()
        warm_up(agents, caller)
        with mute(site):  # a question to that provider would block the search
            with site.faults.cut(3, "edge"):
                calls = burst(agents, caller, count=6)
            agents.clock.let_pass(0.09)
            assert any(call.outcome == "ok" for call in calls)


def test_a_search_asks_a_provider_that_was_too_new_for_its_first_list(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        slow = agents.guest("provider", R1, capability=WORK).opened()
        caller = agents.guest("caller", R3).opened()
        warm_up(agents, caller)
        with site.faults.cut(1, "mgmt"):
            agents.guest("provider", R1, capability=WORK, host=HOST).opened()
            muted = mute(site)
            slow.process.send_signal(signal.SIGSTOP)
            calls = burst(agents, caller)
            agents.guest("provider", R3, capability=WORK).opened()  # it gets some retransmissions
        with muted:
            agents.clock.let_pass(0.6)
            slow.process.send_signal(signal.SIGCONT)
            agents.clock.let_pass(0.2)
        agents.clock.let_pass(3)
        assert {(call.outcome, len(call.arrivals)) for call in calls} == {("ok", 1)}


@pytest.mark.parametrize("conversation", [0, 1], ids=["after a probe", "next turn"])
@pytest.mark.parametrize("cut", [(3,), (1, 2, 3)], ids=["the caller's router", "all routers"])
@pytest.mark.sampled
def test_a_draining_provider_stays_to_refuse_a_request_lost_in_a_power_cut(
        build, cut, conversation):
    """The request must never be retried, so only that refusal lets it go to another provider."""
    with opened(build, 1, Scenario(distance=0.02)) as (site, agents):
        site.start()
        provider = agents.guest("provider", R1, R2, capability=WORK, slots=1)
        caller = agents.guest("caller", R3, R2, host=DISTANT_HOST)
        request = Traffic("request", (WORK,), conversations=(conversation,), turns=1, timeout=20.0,
                          repeat=Repeat.NEVER)
        for _ in range(2):
            agents.clock.let_pass(2)
            caller.add(request)
        agents.clock.let_pass(0.005 if conversation else 0.045)  # the request is on its way
        provider.process.send_signal(signal.SIGTERM)
        agents.guest("provider", R2, capability=WORK)
        agents.clock.let_pass(0.012)
        with site.faults.cut_power(*cut):
            agents.clock.let_pass(6)
        agents.clock.let_pass(6)
        lost = caller.calls[1]
        assert (lost.outcome, len(lost.arrivals), provider.process.poll()) == ("ok", 1, 0)
        assert lost.arrivals[0].process is not provider.recorded


def test_turns_that_a_closing_provider_has_refused_survive_a_later_loss(build):
    """The first refusal moves all turns, while the copies of the others are still unanswered."""
    with opened(build, 1, Scenario(routers=1, distance=0.05)) as (site, agents):
        site.start()
        provider = agents.guest("provider", capability=WORK, slots=1).opened()
        turns = Traffic("request", (WORK,), sizes=(300,), conversations=(1,), burst=3, turns=1,
                        repeat=Repeat.NEVER)
        caller = agents.guest("caller", host=DISTANT_HOST).opened().add(turns)
        agents.clock.let_pass(2)
        agents.guest("provider", capability=WORK, host=HOST).opened()
        with site.faults.impair(f"h{HOST}", loss=1.0, longer_than=350):
            caller.add(turns)
            provider.process.send_signal(signal.SIGTERM)
            agents.clock.let_pass(1.5)
        agents.clock.let_pass(5)
        assert [(call.outcome, len(call.arrivals)) for call in caller.calls] == [("ok", 1)] * 6
