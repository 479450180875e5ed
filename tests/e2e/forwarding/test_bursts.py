# SPDX-License-Identifier: BSD-3-Clause
"""After a pause, the router delivers everything that its receive queue has kept."""
import socket

import pytest

from lab.laboratory import port
from lab.namespaces import link, wait_until
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS
from testkit.pausing import paused
from testkit.steady_cluster import LONG_LEASE_MS

pytestmark = pytest.mark.real_root
SO_RCVBUFFORCE = 33
RING = ("dataplane", {"rx_descriptors": 512})


def on_tap(lab, space):
    tap = ("port edge", {"device": "net_tap0,iface=edge", "addresses": "10.61.0.1/24"})
    router = lab.router("r", [RING, tap], space).start()
    space.address("edge", "10.61.0.2/24")
    return router, (space, "10.61.0.2", "10.61.0.1")


def on_af_packet(lab, space):
    host = lab.namespace("h")
    link(host, "eth0", space, "edge")
    host.address("eth0", "10.61.0.2/24")
    router = lab.router("r", [RING, port("edge", "edge", ["10.61.0.1/24"])], space).start()
    return router, (host, "10.61.0.2", "10.61.0.1")


def on_socket(lab, space):
    """Its ring size is much smaller than what any socket buffer holds."""
    sections = [("dataplane", {"rx_descriptors": 32}), socket_port("edge", "edge", ["127.0.0.1"])]
    return lab.router("r", sections, space).start(), (space, "127.0.0.1", "127.0.0.1")


@pytest.mark.parametrize("start, count", [(on_tap, 480), (on_af_packet, 480), (on_socket, 12_000)])
def test_a_queued_burst_is_delivered_whole(lab, start, count):
    router, host = start(lab, lab.namespace("r"))
    sender, receiver = lab.agent(*host), lab.agent(*host)
    receiver.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
    for agent in (sender, receiver):
        agent.register(lease_ms=LONG_LEASE_MS)

    def accounted_for():
        shown = router.ports()["edge"]
        return shown["sent"] + shown["missed"] + router.drops("shed") == count and shown

    for priorities in ([5], [1, 5, 8]):
        router.command("clear", "counters")
        with paused(router.process.pid):
            for number in range(count):
                sender.send(receiver.id, priority=priorities[number % len(priorities)])
        shown = wait_until(accounted_for, what=router.ports)
        assert router.drops("shed") == 0
        assert shown["missed"] == 0 or start is on_socket  # that buffer is filled to the brim
        assert all(receiver.receive(HANG_SECONDS) for _ in range(shown["sent"]))
    assert router.stop() == 0  # a tap port holds buffers until it is closed
