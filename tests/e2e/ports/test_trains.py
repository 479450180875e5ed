# SPDX-License-Identifier: BSD-3-Clause
"""Datagrams that the kernel carries as one frame (GSO, GRO) arrive one by one."""
import contextlib
import errno
import os
import socket
import struct

import pytest
from scapy.layers.inet import IP, UDP
from scapy.layers.l2 import Dot1Q, Ether

from lab.laboratory import behind_nat, client, port
from lab.namespaces import link, wait_until
from lab.router import af_packet
from lab.timing import HANG_SECONDS
from testkit.pausing import paused

pytestmark = pytest.mark.real_root  # for SO_RCVBUFFORCE

AF_XDP, SOL_PACKET, PACKET_VNET_HDR, UDP_SEGMENT, SO_RCVBUFFORCE = 44, 263, 15, 103, 33  # Linux
ETH_P_ALL = 3
ACKNOWLEDGE, EXTENDED = 64, 256
RING = 512  # the default of rx_descriptors

# Lengths of payloads: within a slot of the ring, and beyond it.
SMALL = [10, 10, 10, 0]
LONG = [1388] * 44 + [77]
SHAPES = [SMALL, [1000] * 10, LONG, [1388, 1], [33] * 64, [1000]]


class Network:
    """a -- edge0 [router] edge1 -- b. `wire` makes the first link, and returns keys of its port."""

    def __init__(self, lab, wire=None, *sections, **options):
        self.lab = lab
        self.space, self.near, self.far = (lab.namespace(name) for name in "rab")
        for space in (self.space, self.far):
            space.disable_ipv6()
        keys = (wire or veth)(self) or {}
        link(self.far, "eth0", self.space, "edge1")
        self.far.address("eth0", "10.61.1.2/24")
        first = port("edge0", "edge", ["10.61.0.1/24", "fd61::1/64"], **keys)
        if "bond" in keys:
            del first[1]["device"]
        rings = ("dataplane", {"rx_descriptors": RING, "tx_descriptors": RING})
        ports = [first, port("edge1", "edge", ["10.61.1.1/24"])]
        self.router = lab.router("r", [rings, *ports, *sections], self.space, **options).start()
        self.receiver = lab.agent(self.far, "10.61.1.2", "10.61.1.1")
        self.receiver.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)
        self.receiver.register(lease_ms=300_000)
        self.number = 0

    def sender(self, host=None, address="10.61.0.2"):
        router = "fd61::1" if ":" in address else "10.61.0.1"
        agent = self.lab.agent(host or self.near, address, router)
        agent.register(lease_ms=300_000)
        return agent

    def messages(self, source, sizes, **fields):
        first, self.number = self.number, self.number + len(sizes)
        return [client.Message(self.receiver.id, source, os.urandom(size), message=first + at,
                               **fields) for at, size in enumerate(sizes)]

    def send(self, sender, sizes, **fields):
        messages = self.messages(sender.id, sizes, **fields)
        send_train(sender, [message.encode() for message in messages])
        return messages

    def expect(self, messages):
        for sent in messages:
            got = self.receiver.receive(2.0)
            assert got is not None, (sent.message, self.router.drops())
            assert (got.message, got.payload) == (sent.message, sent.payload)

    def carries_trains(self, sender, shapes=SHAPES):
        """Each segment arrives, in order, by the fast path."""
        self.router.command("clear", "counters")
        for sizes in shapes:
            self.expect(self.send(sender, sizes))
        count = sum(len(sizes) for sizes in shapes)
        wait_until(lambda: self.fast_frames() == count, what=self.fast_frames)
        assert self.router.ports()["edge0"]["missed"] == 0

    def fast_frames(self):
        rows = self.router.command("show", "fast-path")["ports"]
        return sum(row["messages"] for row in rows if row["share_percent"] == 100)

    @contextlib.contextmanager
    def sees_a_train(self, interface="edge0"):
        """Within it, a frame that is longer than the MTU must reach the router's interface."""
        with self.space.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as witness:
            witness.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
            witness.bind((interface, ETH_P_ALL))
            witness.settimeout(HANG_SECONDS)
            yield
            while len(witness.recv(70_000)) <= 1518:
                pass

    def stopped(self):
        return paused(self.router.process.pid)


def send_train(sender, datagrams):
    size = struct.pack("H", len(datagrams[0]))
    sender.socket.sendmsg(datagrams, [(socket.SOL_UDP, UDP_SEGMENT, size)], 0, sender.router)


def veth(net):
    link(net.near, "eth0", net.space, "edge0")
    net.near.address("eth0", "10.61.0.2/24", "fd61::2/64")


def bridge(net, *ends):
    """The host's eth0 leads to a bridge, which has a link to each of the router's interfaces."""
    switch = net.lab.namespace("s")
    switch.disable_ipv6()
    switch.ip("link", "add", "bridge", "up", "type", "bridge")
    for number, (space, end) in enumerate([(net.near, "eth0"), *((net.space, e) for e in ends)]):
        link(space, end, switch, f"s{number}")
        switch.ip("link", "set", f"s{number}", "master", "bridge")
    net.near.address("eth0", "10.61.0.2/24")


@pytest.mark.parametrize("address", ["10.61.0.2", "fd61::2"])
def test_over_a_veth(lab, address):
    net = Network(lab)
    sender = net.sender(address=address)
    longest = [1300] * 48 if "." in address else [1299] * 48 + [39]  # 65 472 and 65 527 bytes
    with net.sees_a_train():
        net.carries_trains(sender, [*SHAPES, longest])
    shown = net.router.ports()["edge0"]
    assert shown["received"] >= net.number


def test_128_segments(lab):
    net = Network(lab)
    try:
        net.carries_trains(net.sender(), [[400] * 127 + [3]])
    except OSError as error:
        assert error.errno == errno.EINVAL
        pytest.skip("this kernel takes only 64 segments")


def test_through_a_bridge_and_nat(lab):
    net = Network(lab, lambda net: bridge(net, "edge0"))
    with net.sees_a_train():
        net.carries_trains(net.sender(behind_nat(lab, net.near), "192.168.0.2"))


@pytest.mark.parametrize("offload", ["rx-udp-gro-forwarding", "rx-gro-list"])
def test_datagrams_that_the_interface_has_joined(lab, offload):
    net = Network(lab)
    net.near.run("ethtool", "-K", "eth0", "tx-udp-segmentation", "off", "tso", "off")
    net.space.run("ethtool", "-K", "edge0", "gro", "on", offload, "on")
    for address in ("10.61.0.2", "fd61::2"):
        with net.sees_a_train():
            net.carries_trains(net.sender(address=address))


def test_with_several_queues(lab):
    net = Network(lab, lambda net: veth(net) or {"queues": 2}, ("dataplane", {"workers": 2}))
    for _ in range(12):
        net.carries_trains(net.sender(), [SMALL, LONG])


def test_on_a_bond_before_and_after_a_failover(lab):
    keys = {"bond": "active-backup", "members": [af_packet("e0"), af_packet("e1")]}
    net = Network(lab, lambda net: bridge(net, "e0", "e1") or keys)
    sender = net.sender()

    def states():
        return [row["state"] for row in net.router.command("show", "bonds")]
    wait_until(lambda: states() == ["active", "standby"], what=states)
    with net.sees_a_train("e0"):
        net.carries_trains(sender)
    lab.namespaces["s"].ip("link", "set", "s1", "down")
    wait_until(lambda: states() == ["no_link", "active"], what=states)
    sender.heartbeat()
    with net.sees_a_train("e1"):
        net.carries_trains(sender)


def test_with_a_vlan_tag(lab):
    """A packet socket stands in for a VLAN interface, which not every kernel has."""
    source = client.capability_id("a static agent")
    static = (f"agent {source}", {"port": "edge0", "address": "10.61.0.2", "udp_port": 5000,
                                  "mac": "02:00:00:00:00:02"})
    net = Network(lab, lambda net: veth(net) or {"vlan": 7}, static)
    with net.near.socket(socket.AF_PACKET, socket.SOCK_RAW, 0) as raw, net.sees_a_train():
        raw.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
        raw.bind(("eth0", 0))
        for sizes in (SMALL, LONG):
            messages = net.messages(source, sizes)
            frame = (Ether(src="02:00:00:00:00:02", dst=net.space.mac("edge0")) / Dot1Q(vlan=7) /
                     IP(src="10.61.0.2", dst="10.61.0.1") / UDP(sport=5000, dport=4747) /
                     b"".join(message.encode() for message in messages))
            # struct virtio_net_hdr: the checksum is partial, and the segments are UDP.
            offloads = struct.pack("BBHHHH", 1, 5, 46, 64 + sizes[0], 38, 6)
            try:
                raw.send(offloads + bytes(frame))
            except OSError as error:
                assert error.errno == errno.EINVAL
                pytest.skip("this kernel's packet sockets send no trains")
            net.expect(messages)
    wait_until(lambda: net.fast_frames() == net.number, what=net.fast_frames)


def test_over_a_tap(lab):
    net = Network(lab, lambda net: {"device": "net_tap0,iface=edge0"}, lends=True)
    net.space.address("edge0", "10.61.0.2/24")
    net.carries_trains(net.sender(net.space))


def test_over_af_xdp(lab):
    try:
        socket.socket(AF_XDP, socket.SOCK_RAW).close()
    except OSError as error:
        pytest.skip(f"this kernel has no AF_XDP sockets: {error.strerror}")
    net = Network(lab, lambda net: veth(net) or {"device": "net_af_xdp0,iface=edge0"}, lends=True)
    net.carries_trains(net.sender())


def test_a_pcap_port_counts_a_train_as_one_dropped_frame(lab):
    net = Network(lab, lambda net: veth(net) or {"device": "net_pcap0,iface=edge0"})
    sender = net.sender()
    net.send(sender, SMALL)
    net.expect(net.send(sender, [10]))
    wait_until(lambda: net.router.drops("bad_length") == 1, what=net.router.drops)
    net.near.run("ethtool", "-K", "eth0", "tx-udp-segmentation", "off")
    net.expect(net.send(sender, LONG))


def test_what_is_no_message_is_dropped_and_the_rest_arrives(lab):
    net = Network(lab)
    sender = net.sender()
    stray, first, _, last = (message.encode() for message in net.messages(sender.id, [9] * 4))
    sender.send_datagram(stray + bytes(100))
    send_train(sender, [bytes(1000)] * 10)  # its copy must not be taken for the next train's
    send_train(sender, [first, bytes(len(first)), last])
    net.expect([client.Message.decode(first), client.Message.decode(last)])
    net.expect(net.send(sender, LONG))
    wait_until(lambda: net.router.drops("bad_length") == net.router.drops("bad_magic") == 1,
               what=net.router.drops)


@pytest.mark.timed
def test_trains_that_wait_keep_their_order_and_are_not_shed(lab):
    net = Network(lab)
    sender = net.sender()
    with net.stopped():
        sent = [message for sizes in 20 * SHAPES for message in net.send(sender, sizes)]
        net.space.ip("link", "set", "edge0", "down")  # leaves an error on the socket
        net.space.ip("link", "set", "edge0", "up")
    assert len(sent) > 4 * RING
    net.expect(sent)


def test_segments_that_the_socket_has_no_room_for_are_counted(lab):
    slots = 256

    def silent_veth(net):
        net.near.disable_ipv6()
        link(net.near, "eth0", net.space, "edge0")
        net.near.address("eth0", "10.61.0.2/24")
        net.near.ip("neigh", "add", "10.61.0.1", "lladdr", net.space.mac("edge0"), "dev", "eth0")
    net = Network(lab, silent_veth, ("dataplane", {"rx_descriptors": slots, "tx_descriptors": slots,
                                                   "shed": False}))
    sender = net.sender()
    with net.stopped():
        for _ in range(slots):  # the buffer has 64 KiB for each, and each takes a little more
            net.send(sender, [1300] * 48)

    def counted():
        shown = net.router.ports()["edge0"]
        return shown["received"] - shown["punted"], shown["missed"]
    wait_until(lambda: sum(counted()) == slots * 48, what=counted)
    assert counted()[1] > 0
    net.receiver = net.sender()
    net.expect(net.send(sender, LONG))


@pytest.mark.parametrize("sizes, calls", [([1000], RING - 16),
                                          pytest.param(LONG, 360, marks=pytest.mark.timed)])
def test_the_window_of_one_sender_is_not_shed_after_a_stop(lab, sizes, calls):
    """The second is the largest window of the client libraries."""
    net = Network(lab)
    sender = net.sender()
    with net.stopped():
        sent = [message for _ in range(calls)
                for message in net.send(sender, sizes, flags=ACKNOWLEDGE | EXTENDED)]
    net.expect(sent)


def test_trains_that_fit_the_ring_are_not_shed(lab):
    net = Network(lab)
    sender = net.sender()
    with net.stopped():
        sent = net.send(sender, [0] * 8, priority=8)
        sent += [message for _ in range(RING - 32) for message in net.send(sender, [0] * 16)]
    net.expect(sent)


@pytest.mark.timed
def test_a_flood_of_trains_is_shed_and_high_priority_gets_through(lab):
    net = Network(lab)
    sender, sink = net.sender(), net.sender()
    flood = [client.Message(sink.id, sender.id, b"").encode()] * 64
    urgent = []

    def fill_the_ring():
        handled = net.router.ports()["edge0"]["received"]
        with net.stopped():
            while 16 * len(urgent) - handled < 64 * (RING - 32):
                for _ in range(15):
                    send_train(sender, flood)
                urgent.extend(net.send(sender, [0] * 64, priority=8))
        return net.router.drops("shed") > 0

    wait_until(fill_the_ring, what="the router sheds")
    net.expect(urgent)
