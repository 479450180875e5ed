# SPDX-License-Identifier: BSD-3-Clause
"""Messages of mixed sizes are padded into GSO batches, except where the link is the limit."""
import json
import select
import signal
import socket
import subprocess
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest

from e2e.ports.test_shared_datagrams import (
    ANSWERS_OFFER, HEARTBEAT, OFFERS, SHARED, beat, shared_payloads_at, udp_datagrams_in)
from e2e.ports.test_socket_port import datagrams, payloads_at, registered, start_beside_an_appliance
from lab.cluster import Cluster
from lab.laboratory import Laboratory, client
from lab.namespaces import Namespace, link, wait_until
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS
from testkit.c_programs import program_of
from testkit.gate_ends import OTHER_HOST, GateHost

ACCEPTS_PADDING, CONFIRMS_PADDING = 2048, 8
ACK_OF_STATS_REPORT = bytes([21, 29])  # type and performative
HEADER_BYTES = 64
RAW_UDP = socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP
DESTINATION_PORT, FRAME_AT = slice(22, 24), 28  # in an IPv4 packet
NFT_TYPE, NFT_FLAGS = "@th,88,8", "@th,128,16"  # of a frame, in bits from the UDP header
MIXED = [bytes([number + 1]) * size for number, size in enumerate([700, 1_300] * 15)]
ROUTER = "10.4.1.1"
# Target bytes on the link per payload byte, by the mean size of the messages.
OVERHEAD = {1_000: 1.13, 300: 1.22}


class Transfer(NamedTuple):
    payload_bytes: float
    seconds: float


class Lan:
    """A router's host, an IP router ("hop") and a remote host. Interfaces are named after the
    namespace to which they lead."""

    def __init__(self, lab: Laboratory) -> None:
        self.lab = lab
        self.spaces = {name: lab.namespace(name) for name in ("home", "hop", "far")}
        hop = self.spaces["hop"]
        hop.sysctl(net__ipv4__ip_forward=1)
        for net, name in enumerate(("home", "far"), 1):
            link(self.spaces[name], "hop", hop, name)
            hop.address(name, f"10.4.{net}.2/24")
            self.spaces[name].address("hop", f"10.4.{net}.1/24")
            self.spaces[name].ip("route", "add", "default", "via", f"10.4.{net}.2")
        port = socket_port("edge", "edge", ["127.0.0.1", ROUTER])
        lab.router("r", [port], self.spaces["home"]).start()

    def await_padding(self, agents: int) -> None:
        """Until the router has confirmed padding to so many agents on the remote host."""
        ports: set[bytes] = set()
        with self.spaces["far"].socket(*RAW_UDP) as capture:
            def confirmed() -> bool:
                ports.update(packet[DESTINATION_PORT] for packet in packets_in(capture)
                             if packet[FRAME_AT + 6] & CONFIRMS_PADDING)
                return len(ports) >= agents
            wait_until(confirmed, what="padding on the idle LAN")

    def transfer(self, sender: str, receiver: str, *load: int) -> Transfer:
        """`load`: bursts, messages per burst and their mean size."""
        ends = [word for name in (sender, receiver) for word in (
            f"/run/netns/{self.spaces[name].name}", "127.0.0.1" if name == "home" else ROUTER)]
        process = subprocess.Popen(
            [program_of("mixed_sizes", self.lab.build), *ends, *map(str, load)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        self.lab.processes.append(process)
        self.await_padding([sender, receiver].count("far"))
        printed, _ = process.communicate(timeout=HANG_SECONDS)
        assert process.returncode == 0
        return Transfer(*map(float, printed.split()))


def packets_in(capture: socket.socket) -> Iterator[bytes]:
    while select.select([capture], [], [], 0)[0]:
        yield capture.recv(65_536)


def bytes_through_queue(space: Namespace, interface: str) -> int:
    shown = space.run("tc", "-s", "-j", "qdisc", "show", "dev", interface).stdout
    return int(json.loads(shown)[0]["bytes"])


def send_mixed(router: Any, sender: Any, receiver: Any) -> None:
    """The router reads all messages at once."""
    router.signal(signal.SIGSTOP)
    for frame in datagrams(sender, receiver, MIXED):
        sender.send_datagram(frame)
    router.signal(signal.SIGCONT)


@pytest.mark.parametrize("address", ["127.0.0.1", OTHER_HOST])
def test_a_router_pads_on_loopback_and_while_an_agent_accepts_it(lab, address):
    host = GateHost(lab)
    sender, receiver = (registered(lab, host.space, address) for _ in range(2))
    for accepts in (False, True, False):
        marks = beat(receiver, OFFERS | accepts * ACCEPTS_PADDING)
        assert marks == ANSWERS_OFFER | SHARED | accepts * CONFIRMS_PADDING
        send_mixed(host.router, sender, receiver)
        payloads, received = shared_payloads_at(receiver, len(MIXED))
        assert payloads == MIXED
        padded = sum(len(datagram) > HEADER_BYTES + len(payload)
                     for datagram, payload in zip(received, MIXED))
        assert padded >= 10 if accepts or address != OTHER_HOST else padded == 0


def test_a_stats_report_does_not_end_the_agreement(lab):
    host = GateHost(lab)
    with host.space.socket(*RAW_UDP) as capture:
        host.provider("127.0.0.1")
        assert host.python("-m", "posthaste", "request", "echo", "hello").returncode == 0
        marks = wait_until(lambda: [packet[FRAME_AT + 6] & 15 for packet in packets_in(capture)
                                    if packet[FRAME_AT + 3:FRAME_AT + 5] == ACK_OF_STATS_REPORT],
                           what="the ack of a stats report")
    assert marks[0] == ANSWERS_OFFER | SHARED


def test_a_fabric_port_does_not_pad_freely(lab):
    cluster = Cluster(lab, 3, {"profile": "lan"})
    agents = start_beside_an_appliance(cluster)
    before = udp_datagrams_in(cluster.spaces[2])
    send_mixed(cluster.routers[2], agents[2], agents[3])
    assert payloads_at(agents[3], len(MIXED)) == MIXED
    assert udp_datagrams_in(cluster.spaces[2]) - before >= len(MIXED) / 2


@pytest.mark.parametrize("address, flags, packets", [
    ("127.0.0.1", OFFERS, 1), ("127.0.0.1", 0, 16), (OTHER_HOST, OFFERS, 16)])
def test_a_gate_pads_for_a_router_on_loopback_that_agrees(lab, address, flags, packets):
    host = GateHost(lab)
    gate = host.gate("--router", address, certificate=None)
    sender, receiver = host.agent(gate), host.udp_agent()
    sender.send_datagram(
        client.Message(client.ROUTER_ID, sender.id, type=HEARTBEAT, flags=flags).encode())
    sender.web.receive()
    with host.space.socket(*RAW_UDP) as capture:
        capture.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        sender.send_datagram(b"".join(datagrams(sender, receiver, MIXED)))
        assert payloads_at(receiver, len(MIXED)) == MIXED
        captured = [each for each in packets_in(capture) if len(each) > len(MIXED[0])]
    router_port = receiver.router[1].to_bytes(2, "big")
    assert sum(each[DESTINATION_PORT] == router_port for each in captured) == packets


def test_a_gate_loses_only_the_frames_that_exceed_the_mtu(lab):
    host = GateHost(lab)
    sender, receiver = host.agent(host.gate(certificate=None)), host.udp_agent()
    sender.send_datagram(
        client.Message(client.ROUTER_ID, sender.id, type=HEARTBEAT, flags=OFFERS).encode())
    sender.web.receive()
    host.space.ip("link", "set", "lo", "mtu", 1_280)
    sender.send_datagram(b"".join(datagrams(sender, receiver, MIXED)))
    assert payloads_at(receiver, len(MIXED) // 2) == MIXED[::2]


@pytest.mark.timed
@pytest.mark.parametrize("place", ["home", "far"], ids=["loopback", "lan"])
def test_bursts_of_mixed_sizes_keep_gso(lab, place):
    """With limited padding, these 5,000 messages take about 4,800 packets."""
    lan = Lan(lab)
    lan.transfer(place, place, 100, 50, 1_000)
    assert sum(map(udp_datagrams_in, lan.spaces.values())) <= 1_500


@pytest.mark.slow
@pytest.mark.timed
@pytest.mark.parametrize("sender, receiver, place, interface, mean", [
    pytest.param("far", "home", "far", "hop", 1_000, id="at the client"),
    pytest.param("far", "home", "hop", "home", 1_000, id="one hop from the client"),
    pytest.param("home", "far", "home", "hop", 1_000, id="at the router"),
    pytest.param("home", "far", "hop", "far", 1_000, id="one hop from the router"),
    pytest.param("home", "far", "hop", "far", 300, id="batches from loopback")])
def test_a_saturated_link_carries_little_padding(lab, sender, receiver, place, interface, mean):
    """The transfer takes 5 s, which is longer than a sender remembers congestion."""
    lan = Lan(lab)
    with lan.spaces[place].throttled(interface, "100mbit", "8k"):
        done = lan.transfer(sender, receiver, 1, 55_000_000 // mean, mean)
        overhead = bytes_through_queue(lan.spaces[place], interface) / done.payload_bytes
    assert 1 < overhead <= OVERHEAD[mean] / 0.95


@pytest.mark.slow
@pytest.mark.timed
@pytest.mark.parametrize("sender, receiver", [("far", "home"), ("home", "far")])
def test_losses_at_a_shallow_queue_end_the_padding(lab, sender, receiver):
    """The queue holds 0.5 ms. For the 3 s of the transfer, an agent that accepted padding would say
    so in five heartbeats per second."""
    lan = Lan(lab)
    hop = lan.spaces["hop"]
    hop.run("nft", f"""add table ip t; add counter ip t accepted
        add chain ip t c {{ type filter hook forward priority 0; }}
        add rule ip t c udp dport 4747 {NFT_TYPE} {HEARTBEAT} \
            {NFT_FLAGS} & {ACCEPTS_PADDING} != 0 counter name accepted""")
    hop.run("tc", "qdisc", "add", "dev", receiver, "root", "tbf", "rate", "100mbit", "burst", "8k",
            "limit", "6k")
    lan.transfer(sender, receiver, 1, 25_000, 1_000)
    shown = json.loads(hop.run("nft", "-j", "list", "counters").stdout)
    assert 1 <= shown["nftables"][-1]["counter"]["packets"] <= 5
