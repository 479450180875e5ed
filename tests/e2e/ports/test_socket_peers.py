# SPDX-License-Identifier: BSD-3-Clause
"""On a socket port a peer loses only its own frames, and uses only its own share of errors."""
import signal
import subprocess
import uuid

import pytest

from e2e.ports.test_socket_port import (
    SOL_UDP, UDP_GRO, datagrams, payloads_at, registered, send_train)
from lab.cluster import exchange
from lab.laboratory import client
from lab.metrics import RISES, moving
from lab.namespaces import link, wait_until
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS

NO_TRAINS_TO_HOST_3 = """
#define _GNU_SOURCE
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
int sendmmsg(int fd, struct mmsghdr* all, unsigned count, int flags) {
    const struct sockaddr_in* to = all->msg_hdr.msg_name;
    if (all->msg_hdr.msg_iovlen > 1 && ntohl(to->sin_addr.s_addr) % 256 == 3) {
        errno = EIO;
        return -1;
    }
    return sendmsg(fd, &all->msg_hdr, flags) < 0 ? -1 : 1;
}
"""


class Peers:
    """A router with Linux's default buffers, two agents beside it, and hosts behind its eth0."""

    def __init__(self, lab, prefix="10.7.0.", hosts=1, listen=None, environment=(), **keys):
        self.lab, self.space, self.far = lab, lab.namespace("r"), lab.namespace("h")
        self.own, other, *self.hosts = (f"{prefix}{number}" for number in range(1, hosts + 3))
        length = 64 if ":" in prefix else 24
        link(self.far, "eth0", self.space, "eth0")
        self.space.address("eth0", f"{other}/{length}", f"{self.own}/{length}")
        self.far.address("eth0", *(f"{host}/{length}" for host in self.hosts))
        self.router = lab.router(
            "r", [socket_port("agents", "edge", [listen or self.own], **keys)], self.space)
        self.router.environment.update(environment, POSTHASTE_SOCKET_BUFFER="212992")
        self.router.start()
        self.sender, self.near = (registered(lab, self.space, other, self.own) for _ in range(2))

    def at(self, host, **options):
        agent = self.lab.agent(self.far, host, self.own)
        agent.register(**options)
        return agent

    def send_until_stuck(self, agents):
        """The near agent must get a frame after each train."""
        def is_stuck():
            for agent in agents:
                send_train(self.sender, datagrams(self.sender, agent, 30 * [bytes(1_000)]))
                self.sender.send(self.near.id, b"well")
                assert self.near.receive(10.0).origin[:2] == (self.own, client.PORT)
            return self.router.ports()["agents"].get("tx_stuck", 0) > 300 * len(agents)
        wait_until(is_stuck)
        host = self.router.ports()["agents"]["stuck_host"]
        assert host in self.hosts and self.router.drops("tx_full") == 0
        wait_until(lambda: host in self.router.findings().get("host_stuck", ""))


@pytest.mark.parametrize("prefix, hosts, listen", [
    ("10.7.0.", 3, None), ("10.7.0.", 70, "0.0.0.0"), ("fd07::", 3, None), ("fd07::", 20, "::")])
def test_vanished_hosts_lose_only_their_own_frames(lab, prefix, hosts, listen):
    peers = Peers(lab, prefix, hosts, listen)
    agents = [peers.at(host, lease_ms=600_000) for host in peers.hosts]
    peers.far.ip("address", "flush", "dev", "eth0")
    peers.space.ip("ntable", "change", "name", "ndisc_cache" if ":" in prefix else "arp_cache",
                   "dev", "eth0", "mcast_probes", "1000")  # the kernel never gives up
    peers.space.ip("neighbour", "flush", "dev", "eth0")
    peers.send_until_stuck(agents)
    peers.space.ip("link", "delete", "eth0")  # waiting datagrams would keep the namespace alive


def test_a_slow_link_loses_only_its_own_frames_and_only_while_it_is_slow(lab):
    peers = Peers(lab)
    slow, later = (peers.at(peers.hosts[0]) for _ in range(2))
    with (moving(peers.router, port_stuck_frames_total=RISES),
          peers.space.throttled("eth0", "16kbit")):
        peers.send_until_stuck([slow])
    exchange(peers.sender, later)


@pytest.mark.timed
@pytest.mark.parametrize("count, messages", [(60, 20), (7, 64), (9, 64), (12, 64)])
def test_a_burst_of_copies_may_exceed_the_send_buffer(lab, count, messages):
    """The router reads the messages at once, so several frames for one listener come in a row."""
    peers = Peers(lab)
    listeners = [peers.at(peers.hosts[0], capabilities=["news"]) for _ in range(count)]
    wait_until(lambda: len(peers.sender.query("news")) == len(listeners))
    payloads = [bytes(1_000 + number) for number in range(messages)]
    with peers.space.throttled("eth0", "20mbit", "20k"):
        peers.router.signal(signal.SIGSTOP)
        for payload in payloads:
            peers.sender.call("news", payload, to_all=True)
        peers.router.signal(signal.SIGCONT)
        for listener in listeners:
            assert payloads_at(listener, len(payloads)) == payloads


def test_a_route_without_gso_leaves_the_others_their_trains(lab, tmp_path):
    library = tmp_path / "no_trains.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library],
                   input=NO_TRAINS_TO_HOST_3, text=True, check=True)
    peers = Peers(lab, environment={"LD_PRELOAD": str(library)})
    for receiver, pieces in 2 * [(peers.at(peers.hosts[0]), 10), (peers.near, 1)]:
        receiver.socket.setsockopt(SOL_UDP, UDP_GRO, 1)
        receiver.socket.settimeout(HANG_SECONDS)
        train = datagrams(peers.sender, receiver, 10 * [bytes(1_000)])
        send_train(peers.sender, train)
        for _ in range(pieces):
            assert len(receiver.socket.recv(65_536)) == sum(map(len, train)) // pieces


@pytest.mark.parametrize("flood", ["messages", "queries", "in the other's name"])
def test_a_flood_leaves_errors_for_another_agent(lab, flood):
    peers = Peers(lab, error_rate=100)
    flooder = peers.sender
    if flood == "in the other's name":
        flooder = lab.agent(peers.far, peers.hosts[0], peers.own, peers.near.id)
    to, kind = (client.ROUTER_ID, client.QUERY) if flood == "queries" else \
        (uuid.uuid4(), client.MESSAGE)
    peers.router.signal(signal.SIGSTOP)
    for agent in 100 * [flooder] + 3 * [peers.near]:
        agent.send(to, type=kind, want_error=True)
    peers.router.signal(signal.SIGCONT)
    assert [peers.near.receive(10.0).type for _ in range(3)] == 3 * [client.ERROR]


@pytest.mark.parametrize("kind", [client.MESSAGE, client.QUERY])
def test_the_text_of_an_error_is_whole_or_absent(lab, kind):
    peers = Peers(lab)
    stranger = lab.agent(peers.space, peers.own, peers.own)
    texts = []
    for size in range(70):
        to = client.ROUTER_ID if kind == client.QUERY else peers.near.id
        stranger.send(to, bytes(size), type=kind, want_error=True)
        texts.append(stranger.receive(10.0).error[1])
    assert "register" in texts[-1] and set(texts) == {"", texts[-1]}
