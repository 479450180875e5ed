# SPDX-License-Identifier: BSD-3-Clause
"""A router has the routes of the live routers, or says that it does not."""
import pytest

from history.rules_pubsub import Verdict
from lab.site import R1, edge_address
from sim.sites.agents import Traffic
from sim.sites.conditions import Conditions
from sim.sites.faults import replication
from sim.sites.run import opened, run
from sim.sites.scenario import Scenario
from sim.sites.virtual_site import EXTRA

SMALL = Scenario(agents=8, routers=2, store=False, calls_per_second=2.0,
                 conditions=Conditions(crowd=20, churn=3))
FAULTS = [kind.name for kind in replication.kinds(SMALL)]
TOPIC = "a/news"


@pytest.fixture(name="started")
def started_site(build):
    with opened(build, 1, SMALL) as (site, agents):
        site.start()
        yield site, agents


def publish(agents, *routers, topic=TOPIC):
    """The error of its close; empty if that succeeds."""
    publisher = agents.guest("publisher", *routers).add(
        Traffic("all", (topic,), turns=1, timeout=30.0, then="close"))
    agents.clock.wait_until(lambda: publisher.recorded.flushes, pause=0.1)
    return publisher.recorded.flushes[0].error


def is_ready(router):
    return router.command("check")["ready"]


def cluster_check(router):
    said = router.command("cluster", "check")
    return said["result"], {each["code"] for each in said["findings"] if each["fails"]}


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.sampled
def test_the_rules_hold_while_a_router_lacks_routes(build, fault):
    result = run(build, 1, [fault], scenario=SMALL)
    result.check()
    if "partition" in fault:
        assert result.pubsub.counts[Verdict.WARNED]
    if "no room" in fault:
        assert result.pubsub.counts[Verdict.REPORTED]


def test_seeds_draw_the_conditions():
    drawn = [each for seed in range(100) if (each := Scenario.of(seed).conditions)]
    assert 40 < len(drawn) < 80
    for key in vars(Conditions()):
        assert len({getattr(each, key) for each in drawn}) > 1, key


@pytest.mark.parametrize("table, code", [
    ({"cluster": {"claims_max": 1_024}}, "claims_refused"),
    ({"agents": {"agents_max": 300}}, "routes_left_out"),
    ({"capabilities": {"names_max": 300}}, "capabilities_left_out")])
@pytest.mark.sampled
def test_a_router_with_a_small_table_is_ready_after_a_minute_and_says_what_it_lacks(
        build, table, code):
    roomy = Scenario(agents=8, routers=1, store=False, conditions=Conditions(headrooms=(4.0,) * 8))
    with opened(build, 1, roomy) as (site, agents):
        site.start().crowd.add(1, 700)
        with site.extra_router(table, joins=False):
            small = site.routers[EXTRA]
            agents.clock.let_pass(58)
            assert not is_ready(small)
            agents.clock.let_pass(4)
            assert is_ready(small) and code in small.findings()
            result, codes = cluster_check(site.routers[1])
            assert result != "equal" and code in codes
            # Only without the claims is every name in doubt.
            assert bool(publish(agents, edge_address(EXTRA))) == (code == "claims_refused")
            site.crowd.remove(1, 600)
            agents.clock.wait_until(lambda: not small.findings(), 20, small.findings, 1.0)
            assert not publish(agents, edge_address(EXTRA))


def test_a_lasting_lag_fails_the_checks_but_not_readiness(started):
    site, agents = started
    behind = site.routers[2]
    agents.clock.let_pass(1)
    site.crowd.add(1, 300)
    churn = site.crowd.churn(range(1, 2), 300)
    with site.faults.slow_link(2, 150_000), agents.in_background(churn):
        agents.clock.wait_until(lambda: "routes_behind" in behind.findings(), 10, pause=0.5)
        assert is_ready(behind) and "routes_behind" in cluster_check(behind)[1]
    agents.clock.wait_until(lambda: not behind.findings(), 20, behind.findings, 0.5)


def test_a_hung_peer_delays_neither_readiness_nor_publishers(started):
    site, agents = started
    with site.faults.pause(2), site.extra_router(joins=False):
        agents.clock.wait_until(lambda: is_ready(site.routers[EXTRA]), 0.5, pause=0.05)
        assert not publish(agents, edge_address(EXTRA))
        site.faults.pause(2).undo()


def test_a_router_beyond_routers_max_is_reported_and_admitted_later(build):
    with opened(build, 1, Scenario(agents=8, routers=4)) as (site, agents):
        site.configure(1, {"cluster": {"routers_max": 2}})
        for number in site.numbers:
            site.routers[number].start()
            agents.clock.let_pass(1)
        assert "routes_left_out" in site.routers[1].findings() and publish(agents, R1)
        site.faults.stop(2)
        agents.clock.wait_until(lambda: not site.routers[1].findings(), 30, pause=1.0)
        assert not publish(agents, R1)


def test_a_subscriber_whose_router_restarts_in_a_partition_gets_a_notice(build):
    """Only r2 knows of the partition after r3 has restarted, too."""
    with opened(build, 1, Scenario(agents=8)) as (site, agents):
        site.start()
        with site.faults.cut(3, "fabric", "mgmt"):
            agents.clock.let_pass(12)
            site.faults.kill(1).undo()
            subscriber = agents.guest("subscriber", R1, capability=TOPIC).opened()
            agents.clock.let_pass(5)
            assert not publish(agents, edge_address(3))
            site.routers[3].kill()
        site.routers[3].start()
        agents.clock.let_pass(10)
        assert not subscriber.recorded.received and len(subscriber.recorded.outage_notices) == 1


def test_making_room_delays_only_the_publishers_of_the_lost_subscribers(started):
    site, agents = started
    with site.extra_router(leaves=True):
        site.crowd.add(EXTRA, 600)
        agents.guest("subscriber", edge_address(EXTRA), capability=TOPIC).opened()
        agents.clock.let_pass(1)
    site.crowd.add(1, 200)
    assert "removed the claims of router r8" in site.routers[1].log_text()
    other = agents.guest("subscriber", R1, capability="a/other").opened()
    other.kill()
    site.routers[1].command("agent", "remove", other.id)
    began = agents.clock.now()
    assert not publish(agents, R1, topic="a/other") and agents.clock.now() < began + 0.5
    assert not publish(agents, R1) and agents.clock.now() > began + 1


@pytest.mark.parametrize("end", ["prune", "forget_ms"])
def test_a_removed_router_leaves_nothing_at_routers_that_never_knew_it(build, end):
    def origins():
        return {row["name"] for router in site.routers.values() if router.running
                for row in router.command("show", "versions")["origins"]}
    with opened(build, 1, Scenario(agents=8)) as (site, agents):
        for number in site.numbers:
            site.configure(number, {"cluster": {"forget_ms": 60_000}})
        site.start().faults.stop(3)
        agents.clock.let_pass(3)
        site.faults.stop(2).undo()
        agents.clock.let_pass(3)
        assert origins() == {"r1", "r2", "r3"} and cluster_check(site.routers[2])[0] == "equal"
        if end == "prune":
            site.routers[2].command("cluster", "force-leave", "r3", prune=True)
        agents.clock.let_pass(3 if end == "prune" else 75)
        assert origins() == {"r1", "r2"} and cluster_check(site.routers[2])[0] == "equal"
