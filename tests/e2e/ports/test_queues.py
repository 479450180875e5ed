# SPDX-License-Identifier: BSD-3-Clause
"""Ports on a kernel interface with several queues and workers: in order, and at most once."""
import collections
import itertools
import socket

import pytest

from lab.laboratory import PatientAgent, client, port
from lab.namespaces import link, wait_until

QUEUES = 2
SO_RCVBUFFORCE = 33  # Linux: beyond what net.core.rmem_max allows


class TwoHosts:
    """h1 -- edge1 [router] edge2 -- h2, each port with several queues."""

    def __init__(self, lab, **dataplane):
        self.lab = lab
        space = lab.namespace("r")
        space.disable_ipv6()
        self.hosts, sections = {}, []
        for number in (1, 2):
            host = self.hosts[number] = lab.namespace(f"h{number}")
            link(host, "eth0", space, f"edge{number}")
            host.address("eth0", f"10.1.{number}.2/24")
            host.ip("neigh", "add", f"10.1.{number}.1", "lladdr", space.mac(f"edge{number}"),
                    "dev", "eth0", "nud", "permanent")
            sections.append(port(f"edge{number}", "edge", [f"10.1.{number}.1/24"], queues=QUEUES))
        sections.append(("dataplane", {"workers": QUEUES, **dataplane}))
        self.sections, self.space = sections, space

    def agent(self, number):
        made = self.lab.agent(self.hosts[number], f"10.1.{number}.2", f"10.1.{number}.1")
        made.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 64 << 20)
        return made

    def router(self, *more):
        return self.lab.router("r", [*self.sections, *more], self.space)


def numbers_received(agent):
    """Of the messages that lie in the agent's socket."""
    found = []
    while (message := agent.receive(0)) is not None:
        found.append(message.message)
    return found


@pytest.mark.slow
def test_a_full_queue_loses_frames_but_keeps_their_order(lab):
    network = TwoHosts(lab, rx_descriptors=256)
    router = network.router().start()
    sender, receiver = network.agent(1), network.agent(2)
    sender.register(lease_ms=600_000)
    receiver.register(lease_ms=600_000)
    numbers, got = itertools.count(1), []

    def flood():
        """A stalled worker receives only one ring of each flood."""
        messages = [client.Message(receiver.id, sender.id, b"x" * 64, conversation=1,
                                   message=next(numbers)).encode() for _ in range(40_000)]
        for message in messages:
            sender.send_datagram(message)
        assert not router.settle()
        got.extend(numbers_received(receiver))
        return len(got)
    wait_until(lambda: flood() > 1000, what="more than 1,000 messages arrive")
    assert got == sorted(set(got)), "one came twice, or overtook another"


@pytest.mark.slow
def test_frames_that_come_while_the_port_starts_are_not_forwarded_twice(lab):
    network = TwoHosts(lab)
    sender, receiver = network.agent(1), network.agent(2)
    static = [(f"agent {agent.id}",
               {"port": f"edge{number}", "address": f"10.1.{number}.2",
                "udp_port": agent.socket.getsockname()[1],
                "mac": network.hosts[number].mac("eth0")})
              for number, agent in ((1, sender), (2, receiver))]
    router = network.router(*static)
    number = 0
    for _ in range(3):
        router.launch()
        got = []

        def have_come():
            nonlocal number
            number += 1
            sender.send(receiver.id, b"", conversation=1, message=number)
            got.extend(numbers_received(receiver))
            return len(got) >= 200
        wait_until(have_come, what="200 messages have come", pause=0)
        router.await_ready()
        assert not [repeated for repeated, times in collections.Counter(got).items() if times > 1]
        router.stop()
        numbers_received(receiver)


@pytest.mark.parametrize("order", ["old ends first", "new begins first"])
def test_a_process_that_ends_does_not_take_its_successor_along(lab, order):
    """Its last word and the other's first may come by different workers."""
    network = TwoHosts(lab)
    router = network.router().start()
    sockets = [network.hosts[1].udp("10.1.1.2") for _ in range(16)]
    for number in range(100):
        old = PatientAgent("10.1.1.1", sock=sockets[number % 16])
        new = PatientAgent("10.1.1.1", old.id, sock=sockets[(number + 1) % 16])
        old.register()
        farewell = client.Message(client.ROUTER_ID, old.id, b"", client.DEREGISTER,
                                  conversation=1, message=1).encode()
        if order == "old ends first":
            old.send_datagram(farewell)
            new.register()
        else:
            new.register()
            old.deregister()
        wait_until(lambda agent=str(old.id): agent in router.agents(),
                   what="the successor is there")
        new.deregister()
    for sock in sockets:
        sock.close()
