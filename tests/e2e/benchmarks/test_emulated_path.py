# SPDX-License-Identifier: BSD-3-Clause
"""The laboratory's emulated path delays, limits and loses as its shape says."""

import pytest

from lab import clock
from lab.emulated_path import Counters, EmulatedPath, Shape
from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS

pytestmark = pytest.mark.slow

PACKET_BYTES = 1_000  # with the headers of IP and UDP


def burst(path: EmulatedPath, packets: int) -> tuple[Counters, float]:
    """The counters when each packet has arrived or is gone, and the seconds until then."""
    def settled() -> Counters | None:
        out, _ = path.counters()
        ended = out.delivered_udp_bytes // PACKET_BYTES + out.lost + out.dropped
        return out if ended == packets else None

    with path.host.udp(path.address) as sender, path.gateway.udp(path.gateway_address) as receiver:
        start = clock.now()
        for _ in range(packets):
            sender.sendto(bytes(PACKET_BYTES - 28), receiver.getsockname())
        return wait_until(settled), clock.now() - start


def test_both_directions_have_half_of_the_round_trip(lab: Laboratory) -> None:
    path = EmulatedPath(lab, lab.namespace("gateway"), Shape(round_trip_ms=100))
    with path.host.udp(path.address) as here, path.gateway.udp(path.gateway_address) as there:
        for sender, receiver in ((here, there), (there, here)):
            receiver.settimeout(HANG_SECONDS)
            start = clock.now()
            sender.sendto(b"ping", receiver.getsockname())
            assert receiver.recv(100) == b"ping"
            assert clock.now() - start >= 0.05


def test_the_bottleneck_sends_its_queue_and_drops_the_rest(lab: Laboratory) -> None:
    """The burst overflows the queue unless sending it takes a minute."""
    shape = Shape(mbit_per_second=0.4, queue_bytes=20 * PACKET_BYTES)
    out, seconds = burst(EmulatedPath(lab, lab.namespace("gateway"), shape), 3_000)
    assert (out.packets, out.bytes, out.lost, out.overrun) == (3_000, 3_000 * PACKET_BYTES, 0, 0)
    assert out.dropped > 0
    assert shape.queue_bytes <= out.delivered_bytes <= seconds * 50_000


def test_the_seed_decides_the_losses(lab: Laboratory) -> None:
    gateway = lab.namespace("gateway")
    paths = [EmulatedPath(lab, gateway, Shape(loss=0.1, seed=seed), number)
             for number, seed in enumerate((1, 1, 2))]
    first, again, other = (burst(path, 2_000)[0].lost for path in paths)
    assert first == again != other
    assert 150 < first < 250
