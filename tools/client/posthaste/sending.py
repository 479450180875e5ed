# SPDX-License-Identifier: BSD-3-Clause
"""Messages on their way to other agents. Each is sent again until its receiver reports it.

A message that does not fit one frame is sent in fragments: some at once, the others when the
receiver grants them."""
from __future__ import annotations

import collections
import dataclasses
import heapq
import itertools
from collections.abc import Callable

from posthaste_client import AGENT, ERROR_NAMES, FRAGMENT, HEADER_BYTES, WANT_ERROR

from .errors import NoAnswer, PosthasteError, refusal
from .frame import ACKNOWLEDGE, TAG_ROOM, Frame, Report, fragment_tlv, name_tlv, padded
from .tracing import trace_flag

MESSAGE_BYTES_MAX = 10 * 2**20
FIRST_FRAGMENTS = 32  # sent before the receiver has said anything
WAIT_FIRST, WAIT_MAX = 0.05, 1.0  # seconds until a message is sent again
WINDOW_FIRST, WINDOW_MIN, WINDOW_MAX = 32.0, 4.0, 128.0  # messages on their way to one destination
PATHS_MAX = 10_000  # then those that are not in use are forgotten
DATAGRAM_SMALL = 1_232  # fits any IPv6 network
STALE_SECONDS = 0.2  # errors may come so late after the frames that they are about
UNKNOWN_CAPABILITY = ERROR_NAMES.index("unknown-capability")
TOO_LARGE = ERROR_NAMES.index("too-large")
# Errors of routers after which the same message may well arrive a little later.
TRANSIENT = {ERROR_NAMES.index(name) for name in
             ("lifetime", "unauthorised", "rate-limited", "draining", "overloaded")}

Done = Callable[[PosthasteError | None], None]


def ignore(error: PosthasteError | None) -> None:
    """A Done for messages whose end does not matter."""


@dataclasses.dataclass(slots=True, eq=False)
class Delivery:
    """One message, and how far it is."""
    destination: bytes
    data: bytes
    conversation: int
    message: int
    done: Done
    addressing: int = AGENT
    performative: int = 0
    flags: int = 0
    capability: str = ""  # its name, for routers and agents that know it only by a pattern
    timeout: float = 30.0  # seconds
    patient: bool = True  # the timeout begins anew with each progress
    trace: bytes = b""  # the TLV with its trace context
    named: bool = False
    holder: bytes = b""  # the agent that has some of the fragments; it gets the others
    count: int = 1       # fragments
    fragment_bytes: int = 0
    datagram_bytes: int = 0  # for which it was divided
    sent: int = 0        # fragments that were sent at least once
    progress: int = 0    # what the receiver has reported last
    frames: int = 0      # sent since the name was added, or the message divided anew
    stale: int = 0       # and before: their errors mean nothing any more
    stale_until: float = 0.0
    wait: float = WAIT_FIRST
    again_at: float = 0.0
    deadline: float = 0.0
    path: Path | None = None  # None: it has ended
    flying: bool = False

    @property
    def key(self) -> tuple[int, int]:
        return self.conversation, self.message

    def may_be_at(self, agent: bytes) -> bool:
        """Whether a report of this agent can be about it."""
        return agent == (self.holder or self.destination) or \
            not self.holder and self.addressing != AGENT


class Path:
    """How many messages may be on their way to one destination. Grows while all arrive."""

    __slots__ = ("window", "flying", "waiting")

    def __init__(self) -> None:
        self.window = WINDOW_FIRST
        self.flying = 0
        self.waiting: collections.deque[Delivery] = collections.deque()


class Deliveries:
    """All messages that wait for a report. `emit` takes datagrams, which then grow by
    tag_room() bytes."""

    def __init__(self, agent: bytes, emit: Callable[[bytes], None], datagram_bytes: int,
                 tag_room: Callable[[], int]) -> None:
        self.agent = agent
        self.emit = emit
        self.tag_room = tag_room
        self.datagram_bytes = datagram_bytes
        self.paths: dict[bytes, Path] = {}
        # By conversation and message id. Answers have the ids of the request, which another agent
        # chose; so two may have the same.
        self.flying: dict[tuple[int, int], list[Delivery]] = {}
        self.timers: list[tuple[float, int, Delivery]] = []
        self.numbers = itertools.count()
        self.idle: list[Callable[[], None]] = []
        self.progress = 0  # grows with each report of something new

    def start(self, delivery: Delivery, now: float) -> None:
        path = self.paths.get(delivery.destination)
        if path is None:
            if len(self.paths) >= PATHS_MAX:
                self.paths = {key: at for key, at in self.paths.items() if at.flying or at.waiting}
            path = self.paths[delivery.destination] = Path()
        delivery.path = path
        delivery.deadline = now + delivery.timeout
        if path.flying < path.window and not path.waiting:
            self._launch(delivery, now)
        else:
            path.waiting.append(delivery)
            self._schedule(delivery, delivery.deadline)

    def _launch(self, delivery: Delivery, now: float) -> None:
        assert delivery.path is not None
        delivery.path.flying += 1
        delivery.flying = True
        self.flying.setdefault(delivery.key, []).append(delivery)
        self._divide(delivery)
        self._send_until(delivery, FIRST_FRAGMENTS)
        self._schedule(delivery, now + delivery.wait)

    def _schedule(self, delivery: Delivery, at: float) -> None:
        delivery.again_at = at
        heapq.heappush(self.timers, (min(at, delivery.deadline), next(self.numbers), delivery))

    # Fragments.

    def _tlvs(self, delivery: Delivery) -> bytes:
        name = name_tlv(delivery.capability) if delivery.named and not delivery.holder else b""
        return name + delivery.trace

    def _fits(self, delivery: Delivery) -> bool:
        """Whether the message needs only one frame."""
        header = HEADER_BYTES + self.tag_room() + padded(self._tlvs(delivery))
        return header + len(delivery.data) <= delivery.datagram_bytes

    def _divide(self, delivery: Delivery) -> None:
        """Decides into how many fragments the message is divided."""
        delivery.holder = b""
        delivery.sent = delivery.progress = 0
        delivery.datagram_bytes = self.datagram_bytes
        if self._fits(delivery):
            delivery.count = 1
        else:
            # Fragments keep their length, also if the next router asks for tags.
            header = HEADER_BYTES + TAG_ROOM + padded(self._tlvs(delivery) + fragment_tlv(0, 0))
            delivery.fragment_bytes = self.datagram_bytes - header
            delivery.count = -(-len(delivery.data) // delivery.fragment_bytes)

    def _send(self, delivery: Delivery, index: int) -> None:
        data: bytes | memoryview = delivery.data
        flags = delivery.flags | ACKNOWLEDGE | WANT_ERROR | trace_flag(delivery.trace)
        tlvs = self._tlvs(delivery)
        if delivery.count > 1:
            first = index * delivery.fragment_bytes
            data = memoryview(data)[first:first + delivery.fragment_bytes]
            flags |= FRAGMENT
            tlvs += fragment_tlv(index, delivery.count)
        delivery.frames += 1
        self.emit(Frame(delivery.holder or delivery.destination, self.agent, data,
                        performative=delivery.performative,
                        addressing=AGENT if delivery.holder else delivery.addressing, flags=flags,
                        conversation=delivery.conversation, message=delivery.message,
                        tlvs=tlvs).encode())

    def _send_until(self, delivery: Delivery, end: int) -> None:
        end = min(end, delivery.count)
        for index in range(delivery.sent, end):
            self._send(delivery, index)
        delivery.sent = max(delivery.sent, end)

    # What comes back.

    def reported(self, source: bytes, report: Report, now: float) -> None:
        delivery = next((each for each in self.flying.get((report.conversation, report.message), ())
                         if each.may_be_at(source)), None)
        if delivery is None:
            return
        if report.code == UNKNOWN_CAPABILITY:
            self._refused(delivery, report.code, "", now)
        elif report.code:
            self._finish(delivery, now, refusal(report.code))
        elif report.received >= delivery.count:
            self._finish(delivery, now)
        else:
            self._go_on(delivery, source, report, now)

    def _go_on(self, delivery: Delivery, source: bytes, report: Report, now: float) -> None:
        """Sends what a receiver lacks, and what it grants."""
        delivery.holder = source
        for first, count in report.missing:
            for index in range(first, min(first + count, delivery.sent)):
                self._send(delivery, index)
        self._send_until(delivery, report.granted)
        delivery.wait = WAIT_FIRST
        delivery.again_at = now + delivery.wait
        if report.received + report.granted > delivery.progress:
            delivery.progress = report.received + report.granted
            self.progress += 1
            if delivery.patient:
                delivery.deadline = now + delivery.timeout

    def arrived(self, delivery: Delivery, now: float) -> None:
        """A reply came: the request has arrived."""
        if delivery.path is not None:
            self._finish(delivery, now)

    def refused(self, conversation: int, message: int, code: int, detail: str, now: float) -> None:
        """A router could not deliver a frame."""
        deliveries = self.flying.get((conversation, message))
        if deliveries and code not in TRANSIENT:
            self._refused(deliveries[0], code, detail, now)

    def _refused(self, delivery: Delivery, code: int, detail: str, now: float) -> None:
        if code == TOO_LARGE:
            self.datagram_bytes = min(self.datagram_bytes, DATAGRAM_SMALL)
        if code == UNKNOWN_CAPABILITY and delivery.capability and not delivery.named:
            delivery.named = True
        elif code != TOO_LARGE or delivery.datagram_bytes <= self.datagram_bytes:
            if delivery.stale and now < delivery.stale_until:
                delivery.stale -= 1
            else:
                self._finish(delivery, now, refusal(code, detail))
            return
        delivery.stale = delivery.stale + delivery.frames - 1
        delivery.stale_until = now + STALE_SECONDS
        delivery.frames = 0
        self._divide(delivery)
        self._send_until(delivery, FIRST_FRAGMENTS)
        delivery.again_at = now + delivery.wait

    def _finish(self, delivery: Delivery, now: float, error: PosthasteError | None = None) -> None:
        path = delivery.path
        assert path is not None
        delivery.path = None  # timers that are left do nothing
        delivery.data = b""  # and keep no memory
        done, delivery.done = delivery.done, ignore
        if delivery.flying:
            same = self.flying[delivery.key]
            same.remove(delivery)
            if not same:
                del self.flying[delivery.key]
            path.flying -= 1
            if error is None:
                self.progress += 1
                path.window = min(WINDOW_MAX, path.window + 1 / path.window)
        while path.waiting and path.flying < path.window:
            following = path.waiting.popleft()
            if following.path is not None:
                self._launch(following, now)
        done(error)
        if not self.flying:
            self._tell_idle()

    def _tell_idle(self) -> None:
        idle, self.idle = self.idle, []
        for callback in idle:
            callback()

    def when_idle(self, callback: Callable[[], None]) -> None:
        """Calls back when nothing is on its way."""
        if self.flying:
            self.idle.append(callback)
        else:
            callback()

    # Time.

    def due(self, now: float) -> float | None:
        """Sends again what was not reported in time. Returns when to call it next."""
        while self.timers and (self.timers[0][0] <= now or self.timers[0][2].path is None):
            delivery = heapq.heappop(self.timers)[2]
            if delivery.path is None:
                continue
            if now >= delivery.deadline:
                self._finish(delivery, now, NoAnswer("nobody has reported the message"))
            elif delivery.again_at > now:
                self._schedule(delivery, delivery.again_at)
            elif delivery.flying:
                path = delivery.path
                path.window = max(WINDOW_MIN, path.window / 2)
                delivery.wait = min(WAIT_MAX, delivery.wait * 2)
                self._repeat(delivery)
                self._schedule(delivery, now + delivery.wait)
        return self.timers[0][0] if self.timers else None

    def _repeat(self, delivery: Delivery) -> None:
        if delivery.count == 1 and not self._fits(delivery):  # it needs a tag now
            self._divide(delivery)
            self._send_until(delivery, FIRST_FRAGMENTS)
        else:
            # The last one shows the receiver what is missing before it.
            self._send(delivery, delivery.sent - 1)

    def abandon(self, delivery: Delivery, now: float) -> None:
        """The caller waits no longer."""
        if delivery.path is not None:
            delivery.done = ignore
            self._finish(delivery, now, NoAnswer("given up"))

    def end(self, error: PosthasteError) -> None:
        """Ends all messages with an error."""
        deliveries = [*itertools.chain(*self.flying.values(),
                                       *(path.waiting for path in self.paths.values()))]
        self.flying.clear()
        self.paths.clear()
        self.timers.clear()
        for delivery in deliveries:
            if delivery.path is not None:
                delivery.path = None
                delivery.done(error)
        self._tell_idle()
