# SPDX-License-Identifier: BSD-3-Clause
"""Agents of one port, router or tenant cannot use up what all agents share."""
import select
import threading
import uuid

import pytest

from lab.cluster import exchange
from lab.keyed import Prover, keyed, write_secrets
from lab.laboratory import client, port
from lab.namespaces import link, wait_until
from lab.router import AdminError
from testkit.steady_cluster import steady_cluster

PLACES = 100
LEASE = {"lease_ms": 600_000}


class TwoPorts:
    """A router with an edge port for each of two hosts."""

    def __init__(self, lab, *sections):
        self.lab = lab
        space = lab.namespace("r")
        space.disable_ipv6()
        self.hosts = {number: lab.namespace(f"h{number}") for number in (1, 2)}
        for number, host in self.hosts.items():
            link(host, "eth0", space, f"edge{number}")
            host.address("eth0", f"10.1.{number}.2/24")
        ports = [port(f"edge{number}", "edge", [f"10.1.{number}.1/24"]) for number in self.hosts]
        self.router = lab.router("r", [*ports, *sections], space).start()

    def agent(self, number, **options):
        agent = self.lab.agent(self.hosts[number], f"10.1.{number}.2", f"10.1.{number}.1")
        agent.register(**LEASE, **options)
        return agent


def fill(register):
    """Registers agents until one is refused; returns how many were not, and the refusal."""
    for count in range(10 * PLACES):
        try:
            register(count)
        except client.Refused as refused:
            return count, refused
    raise AssertionError("nothing was refused")


def pages(at, *words, rows, **arguments):
    """All pages of a router's answer as one list, and the total that each of them has."""
    found, after = [], {}
    while True:
        page = at.command(*words, limit=7, **arguments, **after)
        found += page[rows]
        if page["next"] is None:
            return found, page["total"]
        after = {"after": page["next"]}


def test_a_port_cannot_take_the_places_of_another(lab):
    scene = TwoPorts(lab, ("agents", {"agents_max": PLACES}))
    router = scene.router
    count, refused = fill(lambda _: scene.agent(1))
    assert (count, refused.name) == (95, "overloaded")
    assert refused.detail.startswith("port edge1 has used its quota of the route table")
    for _ in range(3):
        with pytest.raises(client.Refused, match="edge1"):
            scene.agent(1)
    others = [scene.agent(2) for _ in range(5)]
    exchange(others[0], others[1], 3)
    router.await_logged("port edge1 has used its quota of the route table (95 of 100)")
    router.await_logged("the route table is 80 % full: 80 of 100 ([agents] agents_max)")
    router.await_logged("the route table is full: 100 of 100 ([agents] agents_max)")
    shares = {(row["port"], row["table"]): (row["used"], row["room"])
              for row in router.command("show", "memory")["shares"]}
    assert shares["edge1", "route table"] == (95, 0)
    assert shares["edge2", "route table"] == (5, 0)

    rows, total = pages(router, "show", "agents", rows="agents", port="edge2")
    assert {row["agent"] for row in rows} == {str(agent.id) for agent in others}
    assert total == len(rows) == 5

    answer = router.command("agent", "remove", port="edge1")
    assert answer == {"agent": None, "port": "edge1", "removed": 95, "left": 0,
                      "outcome": "removed"}
    assert set(router.agents()) == {str(agent.id) for agent in others}
    scene.agent(1)
    for wrong in ({}, {"port": "edge1", "agent": str(others[0].id)}):
        with pytest.raises(AdminError, match="needs AGENT or --port PORT"):
            router.command("agent", "remove", **wrong)


def test_a_port_cannot_take_the_capability_names_of_another(lab):
    scene = TwoPorts(lab, ("capabilities", {"names_max": PLACES}))
    count, refused = fill(lambda number: scene.agent(1, capabilities=[f"name/{number}"]))
    assert (count, refused.name) == (95, "overloaded")
    scene.agent(1, capabilities=["name/0"])
    scene.agent(2, capabilities=["scan/a4"])
    scene.router.await_logged("port edge1 has used its quota of the table of capabilities")


@pytest.mark.timed
def test_an_agent_registers_while_another_port_sends_more_than_can_be_served(lab):
    scene = TwoPorts(lab, ("agents", {"agents_max": 100_000}))
    flood = scene.hosts[1].udp("10.1.1.2")
    stop = threading.Event()

    def send():
        while not stop.is_set():
            request = client.Message(client.ROUTER_ID, uuid.uuid4(), bytes(32), client.REGISTER,
                                     message=1)
            select.select([], [flood], [], 0.1)
            flood.sendto(request.encode(), ("10.1.1.1", client.PORT))
    sender = threading.Thread(target=send)
    sender.start()
    try:
        wait_until(lambda: len(scene.router.agents()) >= 100, 10.0, "the flood arrives")
        for _ in range(20):
            scene.agent(2)
    finally:
        stop.set()
        sender.join()
        flood.close()
    assert scene.router.command("show", "agents", port="edge2")["total"] == 20


def test_agents_of_a_router_leave_room_for_those_of_the_others(lab):
    cluster = steady_cluster(lab, 3, extra=[("agents", {"agents_max": PLACES})]).start()
    sender = cluster.agent(2, **LEASE)
    cluster.await_route(sender.id, 2)
    count, refused = fill(lambda _: cluster.agent(1, **LEASE))
    assert (count, refused.name) == (95, "overloaded")
    for _ in range(3):
        receiver = cluster.agent(3, **LEASE)
        cluster.await_route(receiver.id, 3)
        exchange(sender, receiver, 3)
    cluster.await_equal()
    for options in ({"router": "r1"}, {"router": "r1", "port": "fabric"}):
        rows, total = pages(cluster.routers[2], "show", "routes", rows="routes", **options)
        assert len({row["agent"] for row in rows}) == len(rows) == total == 95
        assert {row["router"] for row in rows} == {"r1"}
    assert pages(cluster.routers[2], "show", "routes", rows="routes", port="edge1") == ([], 0)


def two_tenants(lab):
    return [("port edge1", {"identity": "token"}),
            *((f"tenant {name}", {"secret_file": write_secrets(lab.folder / name, name * 10)})
              for name in ("guest", "shop"))]


def agent_of(cluster, tenant, number=1, **options):
    agent = keyed(cluster.unregistered(number), Prover(tenant * 10))
    agent.register(**LEASE, **options)
    return agent


def test_a_tenant_that_fills_the_names_at_all_routers_leaves_room_for_another(lab):
    cluster = steady_cluster(lab, 2, extra=[
        *two_tenants(lab), ("capabilities", {"names_max": PLACES})]).start()
    for at in (1, 2):
        _, refused = fill(lambda n, at=at: agent_of(cluster, "guest", at,
                                                    capabilities=[f"guest/{at}/{n}"]))
        assert refused.name == "overloaded"
        cluster.await_equal()
    agent_of(cluster, "shop", capabilities=["shop/order"])
    wait_until(lambda: "shop/order" in str(
        cluster.routers[2].command("show", "capabilities", limit=2 * PLACES)))
    cluster.routers[1].await_logged("tenant guest has used its quota of the table of capabilities")


def test_a_tenant_that_fills_the_routes_at_all_routers_leaves_room_for_another(lab):
    cluster = steady_cluster(lab, 3, extra=[
        *two_tenants(lab), ("agents", {"agents_max": PLACES})]).start()
    for at in (1, 2):
        fill(lambda _, at=at: agent_of(cluster, "guest", at))
    cluster.await_equal()
    for at in (1, 2, 1):
        cluster.await_route(agent_of(cluster, "shop", at).id, at, by=[3])


def test_an_agent_that_uses_up_the_rate_of_registrations_keeps_nobody_out(lab):
    cluster = steady_cluster(lab, 1, {"seeds": "10.9.0.1"}, extra=[
        *two_tenants(lab), ("agents", {"registrations_per_second": 10})]).start()
    greedy = agent_of(cluster, "guest")
    for tenant in ("guest", "shop", "shop"):
        for _ in range(20):
            greedy.send_datagram(greedy.control(client.QUERY, bytes(64)).encode())
        agent_of(cluster, tenant)
