# SPDX-License-Identifier: BSD-3-Clause
"""A router that cannot deliver gives its agents away, and gets them back when it is well."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from lab.namespaces import wait_until
from lab.site import R1, R2, SHARED
from testkit.agents.echoes import ALL, PATIENCE
from testkit.steady_cluster import steady_cluster

ROUTE_PORT = 7947


def readiness(site):
    return [router.http("/readyz")[0] for router in site.routers.values()]


def codes(router):
    return {finding["code"] for finding in router.command("check")["findings"]}


def test_only_the_router_whose_fabric_is_cut_is_not_ready(lab):
    cluster = steady_cluster(lab, 3).start()
    wait_until(lambda: readiness(cluster) == [200] * 3, what="all are ready")
    cluster.cut_fabric(1)
    wait_until(lambda: readiness(cluster) == [503, 200, 200], what="r1 is not ready", pause=0.1)
    cluster.mend_fabric(1)
    wait_until(lambda: readiness(cluster) == [200] * 3, what="r1 is ready again", pause=0.1)


@pytest.mark.timed
@pytest.mark.parametrize("networks", [["fabric"], ["fabric", "mgmt"]], ids=" and ".join)
def test_agents_leave_a_router_without_a_fabric_and_return(echoes, networks):
    site = echoes.site
    shared, listed = echoes.start(ALL, SHARED), echoes.start(ALL, R1, R2)
    staying = site.agent(R1).echo()
    with site.faults.cut(1, *networks):
        echoes.await_at(2, shared + listed)
        echoes.all_answer(shared + listed)
        assert site.masters() == [2]
        wait_until(lambda: readiness(site) == [503, 200, 200], PATIENCE)
        site.agent(R1, host=2).reaches(staying.id)
    site.await_cluster()
    wait_until(lambda: all(site.routers_of(each.id) == [1] for each in shared + listed),
               2 * PATIENCE)
    echoes.all_answer(shared + listed)
    assert readiness(site) == [200] * 3 and staying.states == [("registered", "")]


@pytest.mark.timed
def test_routers_that_are_all_cut_off_keep_their_agents(echoes):
    site = echoes.site
    agents = echoes.start(ALL, SHARED) + echoes.start(ALL, R1, R2)
    echoes.asker = site.agent(R1, host=2)
    with site.faults.drop('iifname "f*"'):
        wait_until(lambda: all(router.command("check")["status"] != "ok"
                               for router in site.routers.values()), PATIENCE)
        sent = site.routers[1].command("show", "shared-addresses")[0]["advertisements_sent"]
        # For longer than it takes any agent to move.
        wait_until(lambda: site.routers[1].command("show", "shared-addresses")[0][
            "advertisements_sent"] > sent + 16 or site.masters() != [1], PATIENCE, pause=0.1)
        assert site.masters() == [1] and readiness(site) == [200] * 3
        assert [site.routers_of(each.id) for each in agents] == [[1]] * len(agents)
        echoes.all_answer(agents)


@pytest.mark.timed
def test_a_router_outside_its_cluster_takes_neither_the_address_nor_agents(echoes):
    site = echoes.site
    shared = echoes.start(ALL, SHARED)
    with site.faults.start_without(1, "mgmt"):
        listed = echoes.start(ALL, R1, R2)
        echoes.await_at(2, shared + listed)
        echoes.all_answer(shared + listed)
        assert site.routers[1].command("show", "shared-addresses")[0]["times_served"] == 0
        assert readiness(site) == [503, 200, 200]
    site.await_cluster()
    echoes.all_answer(shared + listed)


@pytest.mark.timed
def test_a_router_outside_its_cluster_does_not_deny_the_agents_of_others(echoes):
    site = echoes.site

    def uptime_ms():
        return site.routers[1].command("show", "version")["uptime_ms"]

    def wait_for_uptime(ms):
        wait_until(lambda: any(call.done() for call in calls) or uptime_ms() > ms, PATIENCE,
                   pause=0.1)

    key = site.lab.folder / "moved.pem"
    first = echoes.launch("c", R1, key_file=key).awaits("registered")
    with site.faults.start_without(1, "mgmt"):
        first.process.kill()  # r1 keeps its session, whose socket is now closed
        moved = echoes.launch("c", R2, agent=first.id, key_file=key).awaits("registered")
        stranded = site.agent(R1, host=2)
        calls = [ThreadPoolExecutor().submit(stranded.request, each.id, b"x", timeout=60)
                 for each in (moved, echoes.asker.echo())]
        wait_for_uptime(11_500)  # longer than a router waits for its first claims
        no_claims = site.faults.drop(*(f'{way} "{name}" tcp dport {ROUTE_PORT}'
                                       for way in ("iifname", "oifname")
                                       for name in site.ports_of(1, "mgmt")))
    # A router is a member, and reaches the others, before it has read their claims.
    with no_claims:
        wait_until(lambda: "cut_off" not in codes(site.routers[1]), PATIENCE, pause=0.1)
        wait_for_uptime(uptime_ms() + 3_500)  # longer than it is unsettled by a new member
    assert [call.result().data for call in calls] == [b"x"] * len(calls)


@pytest.mark.timed
def test_a_master_that_cannot_hear_gives_the_address_up(echoes):
    site = echoes.site
    agents = echoes.start(ALL, SHARED)
    with site.faults.cannot_hear(1, "edge"):
        echoes.await_at(2, agents)
        echoes.all_answer(agents)
        assert site.masters() == [2] and "port_deaf" in codes(site.routers[1])
    site.await_cluster()
    echoes.all_answer(agents)
    assert "port_deaf" not in codes(site.routers[1])


@pytest.mark.timed
def test_a_foreign_group_with_the_same_id_takes_no_message(echoes):
    site = echoes.site
    agents = echoes.start(ALL, SHARED)
    with site.faults.foreign_vrrp_group():
        wait_until(lambda: "foreign_vrrp_group" in codes(site.routers[1]), PATIENCE)
        own_mac = site.routers[1].command("show", "ports")[0]["mac"]
        wait_until(lambda: own_mac in site.host(1).ip("neighbour", "show", SHARED).stdout, PATIENCE)
        echoes.all_answer(agents)
        assert site.masters() == [1]
        with site.faults.kill(1):
            echoes.await_at(2, agents)
            echoes.all_answer(agents)
