# SPDX-License-Identifier: BSD-3-Clause
"""Clients and routers of the last release on loopback, where datagrams are jumbo-sized."""
import pytest

from lab.laboratory import program
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS
from testkit.agents.driver import Peers, earlier_programs_of, padded, programs_of
from testkit.hosts import TwoHosts

pytestmark = pytest.mark.slow


class Loopback(TwoHosts):
    def __init__(self, lab):
        space = lab.namespace("r")
        self.lab, self.library = lab, lab.build / "tools/client/c"
        self.hosts, self.addresses = dict.fromkeys("ab", space), dict.fromkeys("ab", "127.0.0.1")
        self.router = lab.router("r", [socket_port("local", "edge", ["127.0.0.1"])], space).start()


def exchange(peers, caller, provider):
    for to in (peers.name, provider.id):
        for size in (65_536, 8_192, 10**6) * 3:
            assert caller.request(to, "hello", size).data == padded("hello", size)
            assert provider.got()[:2] == ("hello", size)


def test_large_messages_pass_between_releases(lab, tmp_path, earlier_clients):
    programs = programs_of(lab.build, tmp_path) | earlier_programs_of(earlier_clients)
    hosts = Loopback(lab)
    for calling, providing in ("c", "earlier-c"), ("earlier-blocking", "blocking"):
        with Peers(hosts, programs) as peers:
            exchange(peers, peers.caller(calling), peers.provider(providing, "receiving"))
    assert hosts.router.drops("too_large") == 0


def test_large_messages_pass_after_a_rollback_and_an_upgrade(lab, tmp_path, earlier_build):
    hosts = Loopback(lab)
    with Peers(hosts, programs_of(lab.build, tmp_path)) as peers:
        caller, provider = peers.caller("c"), peers.provider("c", "receiving")
        exchange(peers, caller, provider)
        for build in earlier_build, lab.build:
            lab.processes.append(before := hosts.router.process)
            hosts.router.binary = program(build, "posthaste")
            hosts.router.launch("--replace")
            hosts.router.await_ready()
            assert before.wait(HANG_SECONDS) == 0
            exchange(peers, caller, provider)
