# SPDX-License-Identifier: BSD-3-Clause
"""How an agent's registration reacts to lost and delayed control frames."""
import pytest

from lab.site import R1, R2, R3
from sim.sites.agents import Traffic


def lose(site, ports, percent):
    return site.faults.drop(*(f'{way} "{port}" numgen random mod 100 < {percent}'
                              for port in ports for way in ("iifname", "oifname")))


def routers_during(site, agent, seconds):
    found = set()
    for _ in range(seconds):
        site.lab.clock.let_pass(1)
        found.update(site.routers_of(agent.id))
    return found


@pytest.fixture(name="caller")
def active_caller_at_router_2(opened_site):
    site, agents = opened_site
    site.start()
    agents.guest("provider", R1, capability="a/work", host=1).opened()
    caller = agents.guest("caller", R2, R3, R1, host=2).opened()
    agents.clock.let_pass(3)
    caller.add(Traffic("request", ["a/work"], 0.1))
    return caller


def test_an_agent_avoids_a_lossy_router_until_it_is_repaired(opened_site, caller):
    site, agents = opened_site
    with lose(site, [*site.ports_of(2, "edge"), *site.ports_of(2, "fabric")], 30):
        agents.clock.let_pass(10)
        assert routers_during(site, caller, 30) == {3}
    agents.clock.let_pass(8)
    assert site.routers_of(caller.id) == [2]
    assert {call.outcome for call in caller.calls[:-1]} == {"ok"}


def test_an_agent_stays_at_a_router_with_light_loss(opened_site, caller):
    site, _ = opened_site
    with lose(site, site.ports_of(2, "edge"), 2):
        assert routers_during(site, caller, 30) == {2}


def test_a_late_answer_to_the_first_register_does_not_delay_failover(opened_site):
    """After a power cut, that register waits in the host's ARP queue."""
    site, agents = opened_site
    site.start()
    with site.faults.pause(2):
        agent = agents.guest("agent", R2, R3)
        agents.clock.let_pass(0.7)
    agent.opened()
    with site.faults.cut(2, "edge"):
        agents.clock.let_pass(2.25)
        assert 3 in site.routers_of(agent.id)
