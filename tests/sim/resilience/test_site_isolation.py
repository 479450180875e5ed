# SPDX-License-Identifier: BSD-3-Clause
"""Agents at a router without its management network, and agents that are revoked."""
import contextlib

import pytest

from lab.site import R1, R2, R3
from sim.sites.agents import Repeat
from sim.sites.run import opened
from sim.sites.scenario import Scenario


def check_fails_quickly(agents, caller, name):
    call = caller.call("request", name)
    agents.clock.let_pass(0.25)
    assert call.outcome == "undelivered"


def check_new_provider_serves(agents, at, *callers):
    capability = agents.new_capability()
    provider = agents.guest("provider", at, capability=capability).opened()
    agents.clock.let_pass(0.8)
    calls = [caller.call("request", to) for caller in callers for to in (capability, provider.name)]
    agents.clock.let_pass(0.5)
    assert [call.outcome for call in calls] == ["ok"] * len(calls)


def sessions(router):
    return router.command("show", "gossip")["sessions"]


@pytest.mark.parametrize("sockets", [(), (1, 2)], ids=["DPDK", "sockets"])
@pytest.mark.parametrize("fault", ["cut", "cannot_send", "cannot_hear"])
@pytest.mark.sampled
def test_claims_cross_the_fabric_from_the_start_of_an_outage(build, fault, sockets):
    with opened(build, 1, Scenario(sockets=sockets)) as (site, agents):
        site.start()
        inside, outside = (agents.guest("caller", at).opened() for at in (R1, R3))
        agents.clock.let_pass(4)
        with getattr(site.faults, fault)(1, "mgmt"):
            for _ in range(4):
                check_new_provider_serves(agents, R1, outside)
                check_new_provider_serves(agents, R2, inside)
                for caller in (inside, outside):
                    check_fails_quickly(agents, caller, "a/mistyped")
                assert "no_route_session" not in site.routers[3].findings()
            assert list(site.routers[3].findings()) == ["member_failed"]
            assert [sessions(router) for router in site.routers.values()] == [0, 1, 1]
        site.await_cluster()
        check_fails_quickly(agents, outside, "a/mistyped")
        assert [sessions(router) for router in site.routers.values()] == [2, 2, 2]


@pytest.mark.parametrize("way", ["crash", "stop", "stop before the outage", "unknown to the other"])
@pytest.mark.sampled
def test_a_router_that_starts_during_an_outage_exchanges_claims(build, way):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        with contextlib.ExitStack() as down:
            if way not in ("crash", "stop"):
                down.enter_context(site.faults.stop(2))
                agents.clock.let_pass(3)
            if way == "unknown to the other":
                site.faults.kill(1).undo()
                agents.clock.let_pass(6)
            site.faults.cut(1, "mgmt")
            agents.clock.let_pass(40)
            if way in ("crash", "stop"):
                down.enter_context(site.faults.kill(2) if way == "crash" else site.faults.stop(2))
        inside, outside = (agents.guest("caller", at).opened() for at in (R1, R2))
        agents.clock.let_pass(1.5)
        check_new_provider_serves(agents, R1, outside)
        check_new_provider_serves(agents, R2, inside)
        agents.clock.let_pass(1)
        check_fails_quickly(agents, outside, "a/mistyped")


def test_a_router_that_cannot_join_serves_the_agents_that_cannot_leave(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        with site.faults.start_without(1, "mgmt"):
            inside, outside = (agents.guest("caller", at).opened() for at in (R1, R3))
            agents.clock.let_pass(3)
            check_new_provider_serves(agents, R1, outside)
            check_new_provider_serves(agents, R3, inside)
            assert {"cut_off", "router_alone"} <= set(site.routers[1].findings())
        site.await_cluster()


def test_routers_that_share_a_virtual_ip_but_cannot_join_deny_no_agent(build):
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        with site.faults.cut(1, "mgmt"):
            site.faults.kill(1, 2).undo()
            one, other = (agents.guest("provider", at).opened() for at in (R1, R2))
            agents.clock.let_pass(12)
            calls = [one.call("request", other.name, timeout=30),
                     other.call("request", one.name, timeout=30)]
            agents.clock.let_pass(2)
        agents.clock.wait_until(lambda: all(call.outcome for call in calls), pause=0.1)
        assert [call.outcome for call in calls] == ["ok"] * 2


def test_claims_take_a_detour(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        caller = agents.guest("caller", R3).opened()
        with site.faults.cut(1, "mgmt"), site.faults.cut_between(1, 3):
            agents.clock.let_pass(10)
            for _ in range(5):
                capability = agents.new_capability()
                agents.guest("provider", R1, capability=capability).opened()
                agents.clock.let_pass(0.1)  # too short for the digests of router 2
                call = caller.call("request", capability)
                agents.clock.let_pass(0.1)
                assert call.outcome == "ok"


def test_a_router_that_dies_during_an_outage_delays_no_error(build):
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
            call = caller.call("stuck", "a/work", repeat=Repeat.IF_GONE)
            agents.clock.let_pass(0.05)
            agents.guest("provider", R2, capability="a/work").opened()
            agents.clock.wait_until(lambda: call.outcome, pause=0.1)
        assert len(call.arrivals) == 1
