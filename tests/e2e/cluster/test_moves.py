# SPDX-License-Identifier: BSD-3-Clause
"""Agents that move between routers, which restart meanwhile: messages go where the agent is."""
import pytest

from lab.cluster import Cluster, exchange
from lab.keyed import keyed_at
from lab.namespaces import wait_until
from testkit.steady_cluster import steady_cluster

AGENTS = 5


def started_with_stores(three):
    for router in three.routers.values():
        sections = [(header, keys) for header, keys in router.sections if header != "system"]
        router.configure([*sections, ("store", {"path": str(router.folder / "store.db")})])
    return three.start()


@pytest.mark.virtual
def test_who_moved_is_not_taken_back_by_a_router_that_returns(lab):
    three = started_with_stores(Cluster(lab, 3))
    probe = three.agent(3)
    old = [three.agent(1, lease_ms=600_000) for _ in range(AGENTS)]
    for agent in old:
        three.await_route(agent.id, 1)
    three.routers[1].kill()
    three.await_status(1, "failed", [2, 3])
    for agent in old:  # the path tests may notice it later than the members
        three.await_route(agent.id, None, by=[2])
    moved = [three.agent(2, agent.id, lease_ms=600_000) for agent in old]
    for agent in moved:
        three.await_route(agent.id, 2, by=[3])
    three.routers[2].stop()
    three.routers[2].start()
    three.await_peers([2, 3])
    three.routers[1].start()
    three.await_peers()
    wait_until(lambda: not three.routers[1].agents(), 20, "r1 has closed the old sessions")
    for agent in moved:
        three.await_route(agent.id, 2)
        exchange(probe, agent)


def test_who_moved_and_deregistered_is_gone(lab):
    three = started_with_stores(steady_cluster(lab, 3))
    old = keyed_at(three, 1, lease_ms=600_000)
    three.await_route(old.id, 1)
    moved = keyed_at(three, 2, old, lease_ms=600_000)
    three.await_route(old.id, 2)
    moved.deregister()
    three.await_route(old.id, None)
    assert not three.routers[1].agents()
