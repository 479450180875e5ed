# SPDX-License-Identifier: BSD-3-Clause
"""A cell is one traffic shape on one network. The agents that the shape puts inside share a
bottleneck, and all others have 10 Gbit/s."""
import collections
import contextlib
import dataclasses
import math
import struct
from typing import NamedTuple

from sim.clients.calls import Call
from sim.clients.feeds import SOCKET_FRAMES
from sim.clients.network import Link
from sim.clients.processes import Process, World
from sim.clients.wire import MESSAGE

FRAME_PAYLOAD, FRAME_OVERHEAD = 1_360, 122  # bytes
TIMEOUT = 30
COST_CAP = 12  # a run that reaches it stops, since a flood takes long to simulate
LOST_STATE = 2
ORDER = struct.Struct("<II")  # begins a request: its number, and the size of its reply


@dataclasses.dataclass(frozen=True)
class Network:
    mbit: float
    rtt_ms: float
    queue_ms: float
    loss: float = 0
    reorder_ms: float = 0
    policer_bytes: int = 0  # a token bucket instead of the queue
    read_ms: float = 0  # agents have Linux's default socket buffers, and read them this late


class Bottleneck(Link):
    """Its queue drops short packets as readily as long ones."""
    bucket_seconds = paid_until = bytes_per_second = 0

    def shape(self, network):
        self.loss, self.jitter = network.loss, network.reorder_ms / 1e3
        self.bytes_per_second = network.mbit * 1e6 / 8
        self.bucket_seconds = network.policer_bytes / self.bytes_per_second
        if not network.policer_bytes:
            self.bits_per_second, self.queue = network.mbit * 1e6, network.queue_ms / 1e3
        self.bytes = 0

    def carry(self, size, *arguments, **options):
        if self.bucket_seconds:
            paid_until = max(self.paid_until, self.clock.now) + (size + 42) / self.bytes_per_second
            if paid_until > self.clock.now + self.bucket_seconds:
                self.bytes += size + 28
                return
            self.paid_until = paid_until
        super().carry(size, *arguments, **options)


class Request(Call):
    """Calls `ended` with its outcome."""
    parts_taken, begun = 0, ()

    def __init__(self, to, data, ended):
        super().__init__(to, timeout=TIMEOUT)
        self.data, self.ended = data, ended

    def answer(self, *_):
        self.ended("ok")

    def fail(self, error, _):
        self.ended(error)


class Agent(Process):
    router, failovers, read_delay, received_at = 0, 0, 0.000_05, 0

    def _arrive(self, datagram):
        if not self.world.network.read_ms or len(self.socket) < SOCKET_FRAMES:
            self.socket.append((datagram, self.clock.now))
            self._wake(self.clock.now + self.read_delay)

    def _carry_up(self, router, datagram):
        if datagram[3] == MESSAGE and router != self.router:
            self.router = router
            self.failovers += 1
        super()._carry_up(router, datagram)

    def _handle(self, message):
        if message.wants_reply:
            number, size = ORDER.unpack_from(message.data)
            self.world.runs[number] += 1
            self.core.reply(message.handle, bytes(size), {}, True, self.clock.now)
        else:
            self.on_message()
        self.core.release(message.handle)

    def on_message(self):
        self.received_at = self.clock.now
        self.world.ended("ok")

    def ask(self, request):
        self.core.request(request, self.clock.now)

    def publish(self, topics, each, size):
        for topic in topics * each:
            self.core.send_to_all(topic, bytes(size), self.clock.now)


class Result(NamedTuple):
    cost: float  # the bytes offered to the bottleneck, relative to the payload and its headers
    seconds: float
    link_seconds: float  # that the payload and its headers need
    lost: int  # messages, and requests that have failed or run twice
    failovers: int  # of the shape's own agents
    small_call_seconds: float  # the slowest one of a bystander behind the bottleneck
    fast_peer_seconds: float  # until those outside had all their messages


class Cell(World):
    def __init__(self, core, network, seed):
        super().__init__(seed, core, Agent, routers=2, lease=30)
        self.network, self.is_warming_up = network, True
        self.links = [Bottleneck(self.clock, max(network.rtt_ms / 2e3, 1e-4)) for _ in range(2)]
        self.fast_peers = []
        self.outcomes, self.runs = collections.Counter(), collections.Counter()
        self.requests = self.expected = self.needed_bytes = self.ended_at = 0

    def agents(self, count, *offers, inside=False):
        agents = [self.start(offers) for _ in range(count)]
        for agent in agents:
            library, core = agent.core.c, agent.core.core
            library.set_jumbo_bytes(core, 0)
            library.set_inbox_bytes(core, 64 << 20)
            library.set_burst_frames(core, 138 if self.network.read_ms else 2_700)
            agent.read_delay += self.network.read_ms / 1e3
            if inside:
                agent.up, agent.down = self.links
        return agents

    def ended(self, outcome):
        self.outcomes[outcome] += 1
        self.ended_at = self.clock.now

    def _expect(self, outcomes, crossings, size):
        self.expected += outcomes
        self.needed_bytes += crossings * (size + FRAME_OVERHEAD * math.ceil(size / FRAME_PAYLOAD))

    def request(self, caller, to, size=12, reply=12):
        size, reply = (12, 12) if self.is_warming_up else (size, reply)
        self.requests += 1
        self._expect(1, 1, max(size, reply))
        data = ORDER.pack(self.requests, reply).ljust(size)
        caller.later(0, caller.ask, Request(to, data, self.ended))

    def publish(self, publisher, topics, each, subscribers, crossings=1, after=0):
        """`crossings`: how many copies of each message pass the bottleneck."""
        each, size, after = (2, 8, 0) if self.is_warming_up else (each, 1_000, after)
        self._expect(topics * each * subscribers, topics * each * crossings, size)
        publisher.later(after, publisher.publish, [f"t/{n}" for n in range(topics)], each, size)

    def _cost(self):
        return max(link.bytes for link in self.links) / self.needed_bytes

    def _warm_up(self, traffic):
        """Two rounds of short messages make all peers known to each other."""
        self.clock.run(1.5)
        for _ in range(2):
            traffic()
            self.clock.run(0.8)
        assert self.outcomes == {"ok": self.expected}
        self.outcomes.clear()
        self.is_warming_up = False
        self.expected = self.needed_bytes = 0

    def measure(self, shape):
        clock, traffic, small_calls = self.clock, shape(self), []
        (bystander,), (echo,) = self.agents(1, inside=True), self.agents(1, "echo")

        def call_echo():
            small_calls.append(times := [clock.now])
            bystander.ask(Request(echo.id, ORDER.pack(0, 12), lambda _: times.append(clock.now)))
        bystander.later(2, call_echo)
        self._warm_up(traffic)
        for link in self.links:
            link.shape(self.network)
        began, missed = clock.now, 0
        traffic()
        while self.outcomes.total() + missed < self.expected and self._cost() < COST_CAP and \
                clock.now < began + TIMEOUT + 2:
            bystander.later(0.01, call_echo)
            clock.run(0.1)
            missed = sum(agent.core.missed() for agent in self.processes)
        repeated = sum(runs > 1 for number, runs in self.runs.items() if number)
        failovers = sum(each.failovers + (each.lapsed or LOST_STATE in each.core.states)
                        for each in self.processes if each is not bystander)
        return Result(
            self._cost(), self.ended_at - began, self.needed_bytes * 8e-6 / self.network.mbit,
            self.expected - self.outcomes["ok"] + repeated, failovers,
            max((*times, clock.now)[1] - times[0] for times in small_calls),
            max((each.received_at - began for each in self.fast_peers), default=0))


def measure(core, shape, network, seed=1):
    with contextlib.closing(Cell(core, network, seed)) as cell:
        return cell.measure(shape)
