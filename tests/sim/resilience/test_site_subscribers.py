# SPDX-License-Identifier: BSD-3-Clause
"""Subscribers that a closing publisher presumes dead, in the cases that only a router detects."""
import signal

import pytest

from history.agents import NAT
from lab.site import R1, R2
from sim.sites.agents import Traffic
from sim.sites.run import opened
from sim.sites.scenario import Scenario

TOPIC = "a/news"


@pytest.fixture(name="opened_site", params=[(), (1, 2, 3)], ids=["cards", "sockets"])
def three_routers(build, request):
    with opened(build, 1, Scenario(sockets=request.param)) as made:
        yield made


def subscribe(agents, *routers, host=1):
    return agents.guest("subscriber", *routers, capability=TOPIC, host=host).opened()


def publish_and_close(agents, publisher):
    publisher.add(Traffic("all", (TOPIC,), turns=1, timeout=30.0, then="close"))
    while not publisher.recorded.flushes and publisher.runs:
        agents.clock.let_pass(0.1)
    (flush,) = publisher.recorded.flushes
    assert not flush.error
    return flush.span.seconds


@pytest.mark.parametrize("router", [R1, R2], ids=["remote", "local"])
@pytest.mark.sampled
def test_idle_subscribers_vanish_from_a_busy_router_and_return(opened_site, router):
    site, agents = opened_site
    site.configure(2, {"agents": {"heartbeats_per_second": 1}})
    site.start()
    vanishing, staying = [subscribe(agents, R2) for _ in range(40)], subscribe(agents, R2, host=2)
    agents.guest("provider", R2, capability="a/work", host=2).opened()
    agents.clock.let_pass(15)
    # This traffic takes most of the router's samples.
    agents.guest("caller", R2).add(Traffic("request", ["a/work"], 0.002, turns=3_000))
    with site.faults.drop('iifname "h1"', 'oifname "h1"'):
        assert publish_and_close(agents, agents.guest("publisher", router)) < 6
    agents.clock.let_pass(13)
    assert all(each.recorded.outage_notices for each in vanishing)
    assert staying.recorded.received and not staying.recorded.outage_notices


@pytest.mark.parametrize("end", ["undrain", "failover", "unheard failover"])
def test_a_drained_subscriber_gets_a_notice_when_its_drain_ends(build, end):
    """The undrain comes before the next heartbeat, so only the router knows of that drain. The
    same holds if the router crashes before that heartbeat."""
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        agents.clock.let_pass(3)
        subscriber, publisher = subscribe(agents, R1, R2), agents.guest("publisher", R1)
        site.routers[1].command("agent", "drain", subscriber.id)
        publish_and_close(agents, publisher)
        if end == "undrain":
            site.routers[1].command("agent", "undrain", subscriber.id)
        elif end == "failover":
            site.faults.stop(1)
        else:
            site.faults.kill(1)
        agents.clock.let_pass(4)
        assert (subscriber.recorded.received, len(subscriber.recorded.outage_notices)) == ([], 1)


def test_a_subscriber_whose_port_seemed_closed_gets_a_notice(opened_site):
    site, agents = opened_site
    site.start()
    publisher = agents.guest("publisher", R1)
    agents.clock.let_pass(5)
    subscriber = subscribe(agents, R1, host=NAT)
    subscriber.process.send_signal(signal.SIGSTOP)
    site.faults.nat_rebinding()
    agents.clock.let_pass(1.4)
    assert publish_and_close(agents, publisher) < 0.6  # too short for the client's own notice
    subscriber.process.send_signal(signal.SIGCONT)
    agents.clock.let_pass(6)
    assert not subscriber.recorded.received and len(subscriber.recorded.outage_notices) == 1


def test_subscribers_on_both_sides_of_a_partition_get_a_notice(opened_site):
    site, agents = opened_site
    site.start()
    subscribers = [subscribe(agents, router) for router in (R1, R2)]
    publishers = [agents.guest("publisher", router).opened() for router in (R1, R2)]
    agents.clock.let_pass(3)
    with site.faults.cut(2, "fabric"), site.faults.cut(2, "mgmt"):
        agents.clock.let_pass(30)
        for publisher in publishers:
            publish_and_close(agents, publisher)
    agents.clock.let_pass(20)
    assert all(len(each.recorded.received) == 1 for each in subscribers)
    assert all(each.recorded.outage_notices for each in subscribers)


@pytest.mark.parametrize("end", ["kill", "stop"])
@pytest.mark.sampled
def test_the_return_of_a_router_causes_a_notice_only_after_a_detected_crash(opened_site, end):
    """A crash looks like a partition, in which the router may have served publishers."""
    site, agents = opened_site
    site.start()
    subscribers = [subscribe(agents, R1), subscribe(agents, R2, R1)]
    agents.clock.let_pass(3)
    with getattr(site.faults, end)(2):
        agents.clock.let_pass(20)
        assert not any(each.recorded.outage_notices for each in subscribers)
    agents.clock.let_pass(20)
    assert [len(each.recorded.outage_notices) for each in subscribers] == [end == "kill"] * 2
