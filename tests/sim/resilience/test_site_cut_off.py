# SPDX-License-Identifier: BSD-3-Clause
"""Failover from an isolated router. e2e/cluster/test_cut_off.py has real and released clients."""
import pytest

from lab.clock import wait_until
from lab.site import R1, R2, R3, SHARED
from sim.sites.agents import Traffic

FAILOVER_SECONDS = 20.0  # less than a lease
ROUTE_PORT = 7947


@pytest.fixture(name="site")
def running_site(opened_site):
    return opened_site[0].start()


@pytest.fixture(name="agent")
def agent_factory(opened_site):
    return lambda *routers: opened_site[1].guest("agent", *routers).opened()


def readiness(site):
    return [router.command("check")["ready"] for router in site.routers.values()]


def await_at(site, number, *agents):
    wait_until(lambda: all(number in site.routers_of(each.id) for each in agents),
               FAILOVER_SECONDS, f"the agents at r{number}", 0.1)


def assert_reaches(caller, *agents):
    calls = [caller.call("request", each.name) for each in agents]
    wait_until(lambda: all(call.outcome == "ok" for call in calls), what=lambda: str(calls))


@pytest.mark.parametrize("networks", [["fabric"], ["fabric", "mgmt"]], ids=" and ".join)
def test_agents_leave_a_router_without_a_fabric_and_return(site, agent, networks):
    moving, staying = [agent(SHARED), agent(R1, R2)], agent(R1)
    with site.faults.cut(1, *networks):
        await_at(site, 2, *moving)
        assert_reaches(agent(R3), *moving)
        assert site.masters() == [2]
        wait_until(lambda: readiness(site) == [False, True, True], FAILOVER_SECONDS, pause=0.1)
        assert_reaches(agent(R1), staying)
    site.await_cluster()
    wait_until(lambda: all(site.routers_of(each.id) == [1] for each in moving),
               2 * FAILOVER_SECONDS, pause=0.1)
    assert_reaches(agent(R3), staying, *moving)
    assert all(readiness(site))


@pytest.mark.parametrize("lease, pause", [(30.0, 8.0), (300.0, 45.0)])
def test_a_router_that_has_missed_two_moves_does_not_call_the_provider_gone(
        site, opened_site, lease, pause):
    """It sends to the provider's first port until the lease expires. ICMP would mean a crash."""
    agents = opened_site[1]
    moving = agents.guest("moving", R3, R1, R2, capability="a/turns", lease=lease).opened()
    site.faults.stop(3).undo()  # so that it has an even older port
    wait_until(lambda: site.routers_of(moving.id) == [3], 3 * FAILOVER_SECONDS, pause=0.5)
    site.lab.clock.let_pass(3.0)
    caller = agents.pinned_guest("caller", 3).opened()
    turn = Traffic("request", ("a/turns",), conversations=(1,), turns=1, timeout=2.0)
    caller.add(turn)
    wait_until(lambda: [call.outcome for call in caller.calls] == ["ok"])
    agents.pinned_guest("staying", 3, "a/turns").opened()
    with site.faults.cut(3, "fabric", "mgmt"):
        await_at(site, 1, moving)
        with site.faults.stop(1):
            site.lab.clock.let_pass(pause)
            caller.add(turn)
            site.lab.clock.let_pass(3.0)
    assert caller.calls[1].outcome and not caller.calls[1].arrivals
    assert not any("port unreachable" in text for _, _, text in agents.record.log_lines())


def test_routers_that_are_all_cut_off_keep_their_agents(site, agent):
    agents = [agent(SHARED), agent(R1, R2)]
    with site.faults.drop('iifname "f*"'):
        site.lab.clock.let_pass(FAILOVER_SECONDS)
        assert all(router.findings() for router in site.routers.values())
        assert site.masters() == [1] and all(readiness(site))
        assert [site.routers_of(each.id) for each in agents] == [[1], [1]]
        assert_reaches(agent(R1), *agents)


def test_a_router_outside_its_cluster_takes_neither_the_address_nor_agents(site, agent):
    shared = agent(SHARED)
    with site.faults.start_without(1, "mgmt"):
        listed = agent(R1, R2)
        await_at(site, 2, shared, listed)
        assert_reaches(agent(R3), shared, listed)
        assert site.routers[1].command("show", "shared-addresses")[0]["times_served"] == 0
        assert readiness(site) == [False, True, True]
    site.await_cluster()
    assert_reaches(agent(R3), shared, listed)


def test_a_router_outside_its_cluster_does_not_deny_the_agents_of_others(site, agent):
    remote = agent(R3)
    with site.faults.start_without(1, "mgmt"):
        call = agent(R1).call("request", remote.name, timeout=60)
        site.lab.clock.let_pass(11.5)  # longer than a router waits for its first claims
        no_claims = site.faults.drop(*(f'{way} "m1" tcp dport {ROUTE_PORT}'
                                       for way in ("iifname", "oifname")))
    with no_claims:
        wait_until(lambda: "cut_off" not in site.routers[1].findings(), FAILOVER_SECONDS, pause=0.1)
        site.lab.clock.let_pass(3.5)  # longer than it is unsettled by a new member
    wait_until(lambda: call.outcome == "ok", what=lambda: str(call))


def test_a_master_that_cannot_receive_releases_the_virtual_ip(site, agent):
    shared = agent(SHARED)
    with site.faults.cannot_hear(1, "edge"):
        await_at(site, 2, shared)
        assert_reaches(agent(R3), shared)
        assert site.masters() == [2] and "port_deaf" in site.routers[1].findings()
    site.await_cluster()
    assert_reaches(agent(R3), shared)
    assert "port_deaf" not in site.routers[1].findings()


def test_a_foreign_group_with_the_same_id_takes_no_message(site, agent):
    shared = agent(SHARED)
    with site.faults.foreign_vrrp_group():
        wait_until(lambda: "foreign_vrrp_group" in site.routers[1].findings(), FAILOVER_SECONDS)
        assert_reaches(agent(R3), shared)
        assert site.masters() == [1]
        with site.faults.kill(1):
            await_at(site, 2, shared)
            assert_reaches(agent(R3), shared)
