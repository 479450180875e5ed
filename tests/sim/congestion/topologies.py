# SPDX-License-Identifier: BSD-3-Clause
"""One sender behind an uplink, and peers that each have a downlink of their own."""
import contextlib
import dataclasses
import random
from functools import partial
from typing import NamedTuple

from .cells import FRAME_OVERHEAD, FRAME_PAYLOAD, ORDER, TIMEOUT, Bottleneck, Cell, Network, Request

KINDS = ("replies", "requests", "topics")
SECONDS = 5  # of sustained traffic, or that a burst needs at the peer's fair rate
WARM_UP_SECONDS = 2  # of sustained traffic, which do not count
MESSAGE_SECONDS = 0.25  # that one message needs at the peer's fair rate
AWAKE_SECONDS = 0.002  # between two pauses of a sender that wakes up late
PAYLOAD_SHARE = FRAME_PAYLOAD / (FRAME_PAYLOAD + FRAME_OVERHEAD)


@dataclasses.dataclass(frozen=True)
class Topology:
    kind: str
    uplink_mbit: float
    peer_mbit: tuple[float, ...]
    rtt_ms: float = 10
    queue_ms: float = 20  # of each link
    is_burst: bool = False  # all messages are sent at once; otherwise two are outstanding per peer
    pause_ms: float = 0  # the sender's process sleeps this long, again and again

    def fair_mbit(self):
        """Each peer's max-min fair rate."""
        left, level = self.uplink_mbit, 0
        for served, mbit in enumerate(sorted(self.peer_mbit)):
            level = min(mbit, left / (len(self.peer_mbit) - served))
            left -= level
        return [min(mbit, level) for mbit in self.peer_mbit]


class Rates(NamedTuple):
    shares: list[float]  # each peer's throughput, relative to its fair rate
    total: float  # the sum of the throughputs, relative to that of the fair rates
    cost: float  # the bytes that the sender has sent, relative to those that have arrived
    lost: int  # messages


class Flow:
    """The traffic to one peer."""

    def __init__(self, cell, topology, sender, number, fair_mbit):
        self.cell, self.topology, self.sender, self.topic = cell, topology, sender, f"t/{number}"
        self.bytes_per_second = fair_mbit * 1e6 / 8 * PAYLOAD_SHARE
        self.size = round(self.bytes_per_second * MESSAGE_SECONDS)
        (self.peer,) = cell.agents(1, self.topic)
        self.peer.down = Bottleneck(cell.clock, topology.rtt_ms / 1e3)
        self.peer.on_message = partial(self._ended, "ok")
        self.sent, self.arrived_at, self.repeats_until = 0, [], 0

    def send(self, size):
        self.sent += 1
        if self.topology.kind == "topics":
            self.sender.later(0, self.sender.publish, [self.topic], 1, size)
            return
        is_reply = self.topology.kind == "replies"
        caller, provider = (self.peer, self.sender) if is_reply else (self.sender, self.peer)
        data = ORDER.pack(0, size) if is_reply else ORDER.pack(0, 12).ljust(size)
        caller.later(0, caller.ask, Request(provider.id, data, self._ended))

    def _ended(self, outcome):
        if outcome == "ok":
            self.arrived_at.append(self.cell.clock.now)
        if self.cell.clock.now < self.repeats_until:
            self.send(self.size)

    def begin(self):
        self.sent, self.arrived_at = 0, []
        if not self.topology.is_burst:
            self.repeats_until = self.cell.clock.now + WARM_UP_SECONDS + SECONDS
        for _ in range(round(SECONDS / MESSAGE_SECONDS) if self.topology.is_burst else 2):
            self.send(self.size)

    def share(self, began):
        if self.topology.is_burst:
            return SECONDS / (max(self.arrived_at, default=began + TIMEOUT) - began)
        count = sum(began + WARM_UP_SECONDS < at <= self.repeats_until for at in self.arrived_at)
        return count * MESSAGE_SECONDS / SECONDS


def _pause_repeatedly(process, seconds):
    process.stall(seconds)
    process.clock.after(seconds + AWAKE_SECONDS, _pause_repeatedly, process, seconds)


def measure_rates(core, topology, seed=1):
    uplink = Network(topology.uplink_mbit, 0.2, topology.queue_ms)
    with contextlib.closing(Cell(core, uplink, seed)) as cell:
        clock, (sender,), fair = cell.clock, cell.agents(1, inside=True), topology.fair_mbit()
        flows = [Flow(cell, topology, sender, number, mbit) for number, mbit in enumerate(fair)]
        clock.run(1.5)
        for _ in range(2):  # makes the peers known to each other
            for flow in flows:
                flow.send(12)
            clock.run(0.5)
        sender.up.shape(uplink)
        for flow, mbit in zip(flows, topology.peer_mbit):
            flow.peer.down.shape(dataclasses.replace(uplink, mbit=mbit))
            flow.begin()
        if topology.pause_ms:
            _pause_repeatedly(sender, topology.pause_ms / 1e3)
        began = clock.now
        clock.run(SECONDS)
        while clock.now < began + TIMEOUT and any(len(f.arrived_at) < f.sent for f in flows):
            clock.run(0.1)
        shares = [flow.share(began) for flow in flows]
        arrived = sum(flow.size * len(flow.arrived_at) for flow in flows) / PAYLOAD_SHARE
        return Rates(shares, sum(share * mbit for share, mbit in zip(shares, fair)) / sum(fair),
                     sender.up.bytes / arrived, sum(f.sent - len(f.arrived_at) for f in flows))


def draw_topology(seed):
    pick = random.Random(seed)
    rates = pick.sample((0.5, 1, 2, 5, 10), pick.choice((2, 3)))
    peers = [min(rates)] * pick.choice((2, 4, 8)) + [pick.choice(rates) for _ in range(3)]
    return Topology(pick.choice(KINDS), pick.choice((1_000, 1_000, sum(peers) / 2)),
                    (*sorted(peers), max(rates)), pick.choice((2, 10, 40)), pick.choice((20, 100)),
                    is_burst=pick.random() < 0.3, pause_ms=pick.choice((0, 0, 10)))
