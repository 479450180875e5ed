# SPDX-License-Identifier: BSD-3-Clause
"""What the client libraries send takes the fast path, and overload drops low priorities only."""
import json
import socket
import subprocess
import sys
import uuid

import pytest

from lab.laboratory import client, port
from lab.namespaces import link, wait_until
from testkit.hosts import CLIENT
from testkit.steady_cluster import LONG_LEASE_MS

SHARE_MIN = 95
SO_RCVBUFFORCE = 33

ECHO = """
import posthaste.blocking, sys
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    agent.serve("greet/hello", lambda message: message.data)
    for message in agent:
        message.reply(message.data)
"""

ASK = """
import posthaste.blocking, sys
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    for size in 50 * [0, 100, 1400, 4096] + [200_000]:
        agent.request("greet/hello", bytes(size), timeout=60)
        agent.request("greet/hello", bytes(size), traceparent=TRACE, timeout=60)
"""

POST = """
import asyncio, posthaste, sys
async def main():
    received = asyncio.Queue()
    provider = posthaste.Agent(sys.argv[1])
    provider.serve("log/lines", received.put)
    async with provider, posthaste.Agent(sys.argv[1]) as sender:
        for _ in range(30):
            for _ in range(100):
                await sender.post("log/lines", bytes(100), conversation="log")
            for _ in range(100):
                await received.get()
asyncio.run(main())
"""


def shares(router):
    shown = router.command("show", "fast-path")
    return {row["port"]: row["share_percent"] for row in shown["ports"] if row["messages"]}, shown


def assert_fast(router, ports):
    by_port, shown = shares(router)
    assert set(by_port) == set(ports) and min(by_port.values()) >= SHARE_MIN, shown


def test_frames_of_both_client_libraries_take_it_with_default_settings(hosts):
    hosts.start("b", hosts.library.parent / "examples/example-greeter-c", "ROUTER")
    hosts.await_capability("greet/hello")
    hosts.run("a", sys.executable, "-c", ASK, "ROUTER")
    assert_fast(hosts.router, ["edge0", "edge1"])


def test_the_selection_cache_fills_with_requests_and_empties_with_its_providers(hosts):
    def tables():
        return hosts.router.command("show", "capabilities")["selection_cache"]["tables"]

    hosts.start("b", sys.executable, "-c", ECHO, "ROUTER")
    hosts.await_capability("greet/hello")
    assert tables() == 0
    hosts.run("a", sys.executable, "-c", ASK, "ROUTER")
    wait_until(lambda: tables() == 1, what="a table")
    provider = hosts.router.command("show", "capability", "greet/hello")["providers"][0]
    hosts.router.command("agent", "remove", provider["agent"])
    wait_until(lambda: tables() == 0, what="its withdrawal")


def test_batches_to_a_capability_take_it(hosts):
    hosts.run("a", sys.executable, "-c", POST, "ROUTER")
    assert hosts.router.ports()["edge0"]["received"] < 3000, "the messages were batched"
    assert_fast(hosts.router, ["edge0"])


@pytest.mark.slow
def test_a_stream_of_the_c_library_takes_it_with_default_settings(build, hosts):
    load = [build / "tools/benchmark/messages/message-load", "posthaste"]
    stream = ["to=agent", "bytes=3000", "count=2000", "patience_ms=20000"]
    receiver = hosts.start("b", *load, "receive", f"host={hosts.addresses['b']}", *stream,
                           stdin=subprocess.PIPE)
    agent = receiver.stdout.readline().strip()
    hosts.run("a", *load, "send", f"host={hosts.addresses['a']}", f"name={agent}", *stream)
    assert json.loads(receiver.communicate("2000\n", 60)[0])["received"] == 2000
    assert_fast(hosts.router, ["edge0", "edge1"])


def test_it_has_ipv6_and_tags_on_the_last_of_32_ports_beside_a_policy(lab, build):
    space, host = lab.namespace("r"), lab.namespace("h")
    space.disable_ipv6()
    link(host, "eth0", space, "last")
    host.address("eth0", "fd62::2/64", "10.62.0.2/24")
    idle = [(f"port idle{n}", {"device": f"net_null{n},no-rx=1", "addresses": f"10.63.{n}.1/24",
                               "mtu": 1280}) for n in range(31)]
    last = port("last", "edge", ["10.99.0.1/24", "10.62.0.1/24", "fd62::1/64"], source_check="tag")
    policy = ("policy idle", {"expression": "secret", "action": "count", "ports": "idle0"})
    router = lab.router("r", [*idle, last, policy], space).start()
    python = ["env", f"PYTHONPATH={CLIENT}", sys.executable, "-c"]
    lab.spawn(host.command(*python, ECHO, "fd62::1"), subprocess.DEVNULL)
    wait_until(lambda: "greet/hello" in str(router.command("show", "capabilities")), what="offer")
    host.run(*python, ASK, "10.62.0.1")
    assert_fast(router, ["last"])


def test_operators_see_why_frames_have_left_it(lab, hosts):
    sender, receiver = (lab.agent(hosts.hosts["a"], "10.61.0.2", "10.61.0.1") for _ in range(2))
    sender.register()
    receiver.register()
    for _ in range(3):
        sender.send(receiver.id)
        assert receiver.receive(2.0) is not None
    sender.send(uuid.uuid4(), want_error=True)
    assert sender.receive(2.0).error
    by_port, shown = shares(hosts.router)
    assert by_port == {"edge0": 75}
    assert {"port": "edge0", "reason": "destination", "frames": 1} in shown["left"]
    metrics = hosts.router.http("/metrics")[1]
    for line in ('posthaste_port_fast_path_frames_total{port="edge0"} 3',
                 'posthaste_port_slow_path_frames_total{port="edge0",reason="destination"} 1',
                 'posthaste_port_fast_path_share{port="edge0"} 0.75'):
        assert line in metrics.splitlines()
    hosts.router.command("clear", "counters")
    assert shares(hosts.router)[0] == {}


class Flood:
    """A sender whose messages go to 32 agents each, so that the router is slower than Python."""

    RING = 1024

    def __init__(self, lab):
        space, near, far = lab.namespace("r"), lab.namespace("a"), lab.namespace("b")
        for number, host in enumerate((near, far)):
            link(host, "eth0", space, f"edge{number}")
            host.address("eth0", f"10.61.{number}.2/24")
        ports = [port(f"edge{number}", "edge", [f"10.61.{number}.1/24"]) for number in (0, 1)]
        rings = ("dataplane", {"rx_descriptors": self.RING})
        self.router = lab.router("r", [rings, *ports], space).start()
        self.sender = lab.agent(near, "10.61.0.2", "10.61.0.1")
        self.sender.register(lease_ms=LONG_LEASE_MS)
        self.receivers = [lab.agent(far, "10.61.1.2", "10.61.1.1") for _ in range(33)]
        self.urgent = self.receivers.pop()
        self.urgent.register()
        for receiver in self.receivers:
            receiver.register(capabilities=["flood/all"], lease_ms=LONG_LEASE_MS)
        for agent in (self.urgent, self.receivers[0]):
            agent.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
        wait_until(lambda: self.router.command("show", "capabilities")["waiting"] == 0, what="all")
        self.frame = client.Message(uuid.uuid5(client.NAMESPACE, "flood/all"), self.sender.id, b"x",
                                    addressing=2).encode()


@pytest.mark.slow
def test_nothing_is_shed_from_a_ring_that_is_never_empty_but_at_most_half_full(lab):
    flood = Flood(lab)
    in_flight = flood.RING // 2 - 8  # the kernel sends a few frames of its own
    for sent in range(4 * flood.RING):
        if sent >= in_flight:
            assert flood.receivers[0].receive(2.0) is not None
        flood.sender.send_datagram(flood.frame)
    assert flood.router.drops("shed") == 0


@pytest.mark.timed
@pytest.mark.smoke
def test_high_priority_gets_through_a_flood_of_normal_messages(lab):
    flood = Flood(lab)
    before = flood.router.ports()["edge0"]["received"]
    sent = urgent = 0

    def fill_the_ring():
        nonlocal sent, urgent
        handled = flood.router.ports()["edge0"]["received"] - before
        while sent - handled < flood.RING - 32:
            for _ in range(15):
                flood.sender.send_datagram(flood.frame)
            flood.sender.send(flood.urgent.id, priority=8)
            sent, urgent = sent + 16, urgent + 1
        return flood.router.drops("shed") > 2 * flood.RING

    wait_until(fill_the_ring, 60.0, "the router sheds")
    for _ in range(urgent):
        assert flood.urgent.receive(2.0) is not None
    assert flood.receivers[0].receive(2.0) is not None
