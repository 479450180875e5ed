# SPDX-License-Identifier: BSD-3-Clause
"""A port with `device = socket` does what other ports do."""
import os
import pathlib
import signal
import socket
import struct
import subprocess
import sys
import uuid

import pytest

from lab.cluster import Cluster, exchange
from lab.laboratory import client, port
from lab.namespaces import link, wait_until
from lab.router import AdminError
from lab.socket_routers import put_on_sockets, socket_port
from lab.timing import HANG_SECONDS
from testkit.hosts import CLIENT

SOL_UDP, UDP_SEGMENT, UDP_GRO = 17, 103, 104
LOOPBACK = ["127.0.0.1", "::1"]

ECHO = """
import posthaste.blocking, sys
agent = posthaste.blocking.Agent(sys.argv[1])
agent.serve("echo", lambda message: message.data)
agent.run()
"""

ASK = """
import os, posthaste.blocking, sys
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    for size in (0, 100, 1400, 4096, 1_000_000):
        data = os.urandom(size)
        assert agent.request("echo", data, timeout=60).data == data
"""
PYTHON = ["env", f"PYTHONPATH={CLIENT}", sys.executable, "-c"]


def on_loopback(lab, addresses=LOOPBACK, extra=(), **keys):
    space = lab.namespace("r")
    sections = [socket_port("local", "edge", addresses, **keys), *extra]
    return space, lab.router("r", sections, space).start()


def registered(lab, space, address, router=None, **options):
    agent = lab.agent(space, address, router or address, **options)
    agent.register()
    return agent


def datagrams(sender, receiver, payloads):
    return [client.Message(receiver.id, sender.id, payload, message=number).encode()
            for number, payload in enumerate(payloads)]


def send_train(sender, train):
    size = [(SOL_UDP, UDP_SEGMENT, struct.pack("H", len(train[0])))]
    sender.socket.sendmsg(train, size, 0, sender.router)


def payloads_at(receiver, count):
    return [receiver.receive(10.0).payload for _ in range(count)]


def echo_between(lab, provider, provider_router, caller, caller_router, known_at):
    lab.spawn(provider.command(*PYTHON, ECHO, provider_router), subprocess.DEVNULL)
    wait_until(lambda: "echo" in str(known_at.command("show", "capabilities")), what="the offer")
    caller.run(*PYTHON, ASK, caller_router)


@pytest.mark.slow
@pytest.mark.parametrize("check_counters", [False, pytest.param(True, marks=pytest.mark.timed)])
@pytest.mark.parametrize("addresses", [LOOPBACK, ["0.0.0.0", "::"]], ids=["loopback", "all"])
def test_clients_of_both_families_take_the_fast_path(lab, addresses, check_counters):
    space, router = on_loopback(lab, addresses)
    echo_between(lab, space, "::1", space, "127.0.0.1", router)
    if check_counters:  # a stall causes retransmissions
        [shown] = router.command("show", "fast-path")["ports"]
        assert shown["share_percent"] >= 95
    shown = router.ports()["local"]
    assert (shown["driver"], shown["addresses"]) == ("socket", addresses)
    assert router.findings() == {}


@pytest.mark.parametrize("address", LOOPBACK)
def test_trains_arrive_in_order_and_leave_as_trains(lab, address):
    space, _ = on_loopback(lab)
    sender, single, merging = (registered(lab, space, address) for _ in range(3))
    payloads = [bytes([number]) * 1000 for number in range(50)] + [b"short"]
    send_train(sender, datagrams(sender, single, payloads))
    assert payloads_at(single, len(payloads)) == payloads

    merging.socket.setsockopt(SOL_UDP, UDP_GRO, 1)
    merging.socket.settimeout(HANG_SECONDS)
    train = datagrams(sender, merging, payloads)
    send_train(sender, train)
    assert len(merging.socket.recv(65_536)) == sum(map(len, train))


def test_frames_of_any_sizes_to_several_agents_keep_their_order(lab):
    space, router = on_loopback(lab)
    sender, *receivers = (registered(lab, space, "127.0.0.1") for _ in range(4))
    payloads = [bytes([number]) * size for number, size in enumerate(3 * [9, 9, 0, 700, 700, 8, 9])]
    router.signal(signal.SIGSTOP)
    for payload in payloads:
        for receiver in receivers:
            sender.send(receiver.id, payload)
    router.signal(signal.SIGCONT)
    for receiver in receivers:
        assert payloads_at(receiver, len(payloads)) == payloads


@pytest.mark.parametrize("first, second, own", [("10.7.0.1", "10.7.0.9", "10.7.0.2"),
                                                ("fd07::1", "fd07::9", "fd07::2")])
def test_on_all_addresses_it_answers_from_the_one_that_an_agent_uses(lab, first, second, own):
    space, host = lab.namespace("r"), lab.namespace("h")
    link(host, "eth0", space, "eth0")
    length = 64 if ":" in own else 24
    host.address("eth0", f"{own}/{length}")
    space.address("eth0", f"{first}/{length}", f"{second}/{length}")
    lab.router("r", [socket_port("all", "edge", ["0.0.0.0", "::"])], space).start()
    agents = {router: registered(lab, host, own, router) for router in (first, second)}
    for to, sender in ((first, second), (second, first)):
        agents[sender].send(agents[to].id, b"x")
        assert agents[to].receive(10.0).origin[0] == to


@pytest.mark.parametrize("addresses", [LOOPBACK, ["0.0.0.0", "::"]], ids=["loopback", "all"])
@pytest.mark.parametrize("address", LOOPBACK)
def test_a_closed_socket_reveals_a_dead_agent_and_costs_no_other_frame(lab, addresses, address):
    space, router = on_loopback(lab, addresses)
    sender, living, dead = (registered(lab, space, address) for _ in range(3))
    dead.close()
    payloads = [bytes([number]) * (number + 1) for number in range(20)]
    router.signal(signal.SIGSTOP)
    for payload in payloads:
        sender.send(dead.id, payload)
        sender.send(living.id, payload)
    router.signal(signal.SIGCONT)
    assert payloads_at(living, len(payloads)) == payloads
    wait_until(lambda: router.agents()[str(dead.id)]["unreachable"], what="its death")
    assert not router.agents()[str(living.id)]["unreachable"]


@pytest.mark.parametrize("size, keys", [(1_500, {"mtu": 1_500}), (9_000, {}), (60_000, {})])
def test_a_datagram_beyond_the_mtu_is_refused(lab, size, keys):
    space, _ = on_loopback(lab, **keys)
    sender, receiver = (registered(lab, space, "127.0.0.1") for _ in range(2))
    sender.send(receiver.id, bytes(size), want_error=True)
    assert client.error_name(sender.receive(10.0).error[0]) == "too-large"
    exchange(sender, receiver)


@pytest.mark.parametrize("with_clients", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.parametrize("own, far, length", [("10.7.0.1", "10.7.0.2", 24),
                                              ("fd07::1", "fd07::2", 64)])
def test_it_learns_that_an_interface_has_a_smaller_mtu(lab, own, far, length, with_clients):
    space, router = on_loopback(lab, ["0.0.0.0", "::"])
    host = lab.namespace("h")
    link(host, "eth0", space, "eth0", mtu=1_400)
    host.address("eth0", f"{far}/{length}")
    space.address("eth0", f"{own}/{length}")
    sender, receiver = registered(lab, space, "127.0.0.1"), registered(lab, host, far, own)
    send_train(sender, datagrams(sender, receiver, [bytes(1_350), bytes(1_350), b"fits"]))
    assert payloads_at(receiver, 1) == [b"fits"]
    router.await_logged(f"the path to {far} on port local has an MTU of 1400 bytes")
    if with_clients:
        echo_between(lab, host, own, space, "127.0.0.1", router)


@pytest.mark.parametrize("address, level, option, receives", [
    ("127.0.0.1", socket.IPPROTO_IP, socket.IP_TOS, socket.IP_RECVTOS),
    ("::1", socket.IPPROTO_IPV6, socket.IPV6_TCLASS, socket.IPV6_RECVTCLASS)])
def test_the_traffic_class_is_kept(lab, address, level, option, receives):
    space, _ = on_loopback(lab)
    sender, receiver = (registered(lab, space, address) for _ in range(2))
    sender.socket.setsockopt(level, option, 0xb8)
    receiver.socket.setsockopt(level, receives, 1)
    receiver.socket.settimeout(HANG_SECONDS)
    sender.send(receiver.id, b"x")
    [(_, _, value)] = receiver.socket.recvmsg(2_000, 64)[1]
    assert value[0] == 0xb8


def test_each_queue_has_a_socket_and_no_other_router_joins_them(lab):
    workers = [("dataplane", {"workers": 2})]
    space, router = on_loopback(lab, ["127.0.0.1"], workers, queues=2)
    assert space.run("ss", "-Hlun", "sport", "4747").stdout.count("127.0.0.1:4747") == 2
    agents = [registered(lab, space, "127.0.0.1") for _ in range(32)]
    for sender, receiver in zip(agents, reversed(agents)):
        exchange(sender, receiver, 5)
    assert all(lcore["received"] > 0 for lcore in router.command("show", "lcores"))

    rival = lab.router("rival", [socket_port("all", "edge", ["0.0.0.0"], queues=2)], space)
    for arguments in (["--check"], []):
        ended = rival.run(*arguments)
        assert ended.returncode != 0 and "another process uses 0.0.0.0:4747" in ended.stderr


def test_a_static_agent_may_be_on_loopback(lab):
    static = uuid.uuid4()
    space, _ = on_loopback(lab, ["0.0.0.0"], [
        (f"agent {static}", {"port": "local", "address": "127.0.0.1", "udp_port": 5_000})])
    fixed = client.Agent("127.0.0.1", static, sock=space.udp("127.0.0.1", 5_000))
    lab.closing.append(fixed)
    other = registered(lab, space, "127.0.0.1")
    exchange(other, fixed)
    exchange(fixed, other)


def test_a_reload_refuses_other_addresses_and_a_replacement_keeps_the_agents(lab):
    space, router = on_loopback(lab, ["127.0.0.1"])
    sender, receiver = (registered(lab, space, "127.0.0.1") for _ in range(2))
    router.configure([socket_port("local", "edge", LOOPBACK)])
    with pytest.raises(AdminError) as refused:
        router.command("reload")
    assert "addresses of a socket port: needs a restart" in str(refused.value.details)
    old = router.process
    router.start("--replace")
    assert old.wait(HANG_SECONDS) == 0
    exchange(sender, receiver)
    exchange(registered(lab, space, "::1"), receiver)


def test_a_socket_and_a_card_of_one_router_exchange_right_checksums(lab):
    space, host = lab.namespace("r"), lab.namespace("h")
    link(host, "eth0", space, "edge0")
    host.address("eth0", "10.7.0.2/24", "fd07::2/64")
    lab.router("r", [socket_port("local", "edge", LOOPBACK),
                     port("edge0", "edge", ["10.7.0.1/24", "fd07::1/64"])], space).start()
    for address in LOOPBACK:
        near = registered(lab, space, address)
        for far in (registered(lab, host, "10.7.0.2", "10.7.0.1"),
                    registered(lab, host, "fd07::2", "fd07::1")):
            exchange(near, far, 3)
            exchange(far, near, 3)


@pytest.mark.parametrize("address", LOOPBACK)
def test_routers_on_one_address_form_a_cluster(lab, address):
    space = lab.namespace("r")
    seed = f"[{address}]:7001" if ":" in address else f"{address}:7001"
    routers = [lab.router(f"r{n}", [
        socket_port("agents", "edge", [address], udp_port=4_000 + n),
        socket_port("routers", "fabric", [address], udp_port=5_000 + n),
        ("http", {"listen": "off"}),
        ("cluster", {"address": address, "port": 7_000 + n, "route_port": 8_000 + n,
                     "seeds": seed})], space).start() for n in (1, 2, 3)]
    agents = [registered(lab, space, address, port=4_000 + n) for n in (1, 2, 3)]
    for router in routers:
        wait_until(lambda router=router: router.command("show", "routes")["total"] == 2,
                   what=f"all routes at {router.name}")
    for sender in agents:
        for receiver in set(agents) - {sender}:
            exchange(sender, receiver, 3)
    wait_until(lambda: all(router.findings() == {} for router in routers),
               what=lambda: str([router.findings() for router in routers]))


def test_an_error_finds_a_router_with_another_udp_port(lab):
    space, missing = lab.namespace("r"), uuid.uuid4()
    for own, other in ((1, 2), (2, 1)):
        lab.router(f"r{own}", [
            socket_port("agents", "edge", ["127.0.0.1"], udp_port=4_000 + own),
            socket_port("routers", "fabric", ["127.0.0.1"], udp_port=5_000 + own),
            ("http", {"listen": "off"}),
            ("router other", {"address": "127.0.0.1", "udp_port": 5_000 + other}),
            *([(f"route {missing}", {"router": "other"})] if own == 1 else [])], space).start()
    wait_until(lambda: all(router.command("show", "routers")[0]["path"] == "up"
                           for router in lab.routers), what="both paths are up")
    sender = registered(lab, space, "127.0.0.1", port=4_001)
    sender.send(missing, want_error=True)
    assert client.error_name(sender.receive(10.0).error[0]) == "unknown-agent"
    assert [router.drops("unknown_agent") for router in lab.routers] == [0, 1]


def start_beside_an_appliance(cluster):
    """Routers 2 and 3 are on sockets. Returns an agent of each router."""
    put_on_sockets(cluster, 2)
    put_on_sockets(cluster, 3)
    cluster.start()
    agents = {number: cluster.agent(number) for number in cluster.routers}
    for number, agent in agents.items():
        cluster.await_route(agent.id, number)
    return agents


def test_socket_routers_form_a_cluster_with_an_appliance(lab):
    cluster = Cluster(lab, 3, {"profile": "lan"})
    agents = start_beside_an_appliance(cluster)
    payloads = [bytes([number]) * 1000 for number in range(40)]
    for to in (1, 3):
        send_train(agents[2], datagrams(agents[2], agents[to], payloads))
        assert payloads_at(agents[to], len(payloads)) == payloads
        exchange(agents[to], agents[2], 3)
    told = {peer["name"]: "gso" in peer["tags"]
            for peer in cluster.routers[2].command("show", "peers")["peers"]}
    assert told == {"r1": True, "r2": True, "r3": True}


@pytest.mark.timed
def test_idle_workers_on_one_core_yield_to_each_other(lab):
    router = lab.router("r", [socket_port("local", "edge", LOOPBACK),
                              ("eal", {"cores": max(os.sched_getaffinity(0))}),
                              ("dataplane", {"workers": 2})],
                        lab.namespace("r"), idle_sleep_us=0).start()

    def turns_are_short():
        """A time slice of the kernel lasts about a millisecond, or longer. Beside other programs,
        each turn waits for such a slice."""
        times = [[*map(int, each.read_text().split())] for each in
                 pathlib.Path(f"/proc/{router.process.pid}/task").glob("*/schedstat")]
        return any(turns > 2_000 and ran_ns < 100_000 * turns for ran_ns, _, turns in times)
    wait_until(turns_are_short, HANG_SECONDS, "turns of less than 0.1 ms", pause=0.1)
