# SPDX-License-Identifier: BSD-3-Clause
"""The protocol of an agent without sockets: datagrams and the time go in, datagrams come out."""
from __future__ import annotations

import os
from collections.abc import Callable
from typing import NamedTuple

from posthaste_client import (
    ACK, AGENT, CAPABILITY_ALL, COOKIE, ERROR, ERROR_NAMES, MESSAGE, QUERY_REPLY, Malformed)

from .errors import Closed, PosthasteError, TooLarge
from .frame import (
    ACKNOWLEDGE, FAILURE, INFORM, PACKED, REPORT, REQUEST, TAG_ROOM, Frame, Record, decode_reports,
    encode_record, name_tlv, padded)
from .queries import Queries
from .receiving import Arrival, Arrivals
from .registration import ENDED, ROUTER, Changed, Registration, reason_of
from .sending import MESSAGE_BYTES_MAX, TOO_LARGE, Deliveries, Delivery, Done, ignore
from .tracing import trace_flag, trace_tlv

UNAUTHORISED = ERROR_NAMES.index("unauthorised")

HEADER_ROOM = 64
PACK_SECONDS = 0.0002  # a message that follows another one this soon waits for others
ASK_SECONDS = 1.0  # between two questions whether an agent reports messages
TIMEOUT_SLACK = 0.01  # seconds by which the timeouts of messages in one frame may differ
KNOWN_MAX = 10_000  # agents

Answered = Callable[[Arrival | PosthasteError], None]


class Request(NamedTuple):
    """A request whose answer is awaited."""
    agent: bytes  # that was asked; empty: whoever has the capability
    answered: Answered
    delivery: Delivery


class Pack:
    """Small messages to one agent that will leave in one frame."""

    __slots__ = ("records", "bytes", "first", "done", "due_at", "timeout")

    def __init__(self, first: Record, due_at: float, timeout: float) -> None:
        self.first = first
        self.records: list[bytes] = []
        self.bytes = 0
        self.done: list[Done] = []
        self.due_at = due_at
        self.timeout = timeout  # of all its messages


class Core:
    """One agent. Datagrams to be sent are in `outbox`; whoever calls a method sends them then,
    and passes each message through registration.tag().

    `accept` takes messages, unless `refusal` has an error code for their destination and name."""

    def __init__(self, agent: bytes, datagram_bytes: int, routers: int, changed: Changed,
                 moved: Callable[[int], None], accept: Callable[[Arrival], None],
                 refusal: Callable[[bytes, str], int]) -> None:
        self.agent = agent
        self.outbox: list[bytes] = []
        self.registration = Registration(agent, self.outbox.append, routers, self._changed, moved)
        self.changed = changed
        self.deliveries = Deliveries(agent, self.outbox.append, datagram_bytes,
                                     self.registration.tag_room)
        self.arrivals = Arrivals(agent, self.outbox.append, self._accept, refusal)
        self.accept = accept
        self.queries = Queries(agent, self.outbox.append)
        self.requests: dict[tuple[int, int], Request] = {}
        self.packs: dict[tuple[bytes, bool], Pack] = {}
        self.sent_at: dict[bytes, float] = {}   # agents that unpack, and when a frame went there
        self.asked_at: dict[bytes, float] = {}  # agents that may not
        # Of all messages to agents, so that packed ones need no ids of their own.
        self.own = random_id()
        self.message = random_id()
        self.message_frames = 0  # that have come
        self.ended = ""  # why nothing can be sent any more

    def _changed(self, state: str, error: PosthasteError | None) -> None:
        if state in ENDED and not self.ended:
            self.ended = str(error or "the agent was closed")
            reason = error or Closed(self.ended)
            requests, self.requests = self.requests, {}
            packs, self.packs = self.packs, {}
            for request in requests.values():
                request.answered(reason)
            for pack in packs.values():
                for done in pack.done:
                    done(reason)
            self.deliveries.end(reason)
            self.queries.end(reason)
        self.changed(state, error)

    def check(self, data: bytes) -> None:
        """Raises Closed or TooLarge if the message cannot be sent."""
        if self.ended:
            raise Closed(self.ended)
        if len(data) > MESSAGE_BYTES_MAX:
            raise TooLarge(TOO_LARGE, f"messages have at most {MESSAGE_BYTES_MAX} bytes")

    def next_message(self) -> int:
        self.message = (self.message + 1) % 2**64
        return self.message

    # Out.

    def request(self, destination: bytes, data: bytes, answered: Answered, now: float, *,
                conversation: int | None = None, addressing: int = AGENT, capability: str = "",
                timeout: float = 30.0, traceparent: str | None = None) -> tuple[int, int]:
        """Asks, and calls `answered` once. Returns the key for forget()."""
        self.check(data)
        key = random_id() if conversation is None else conversation, self.next_message()

        def done(error: PosthasteError | None) -> None:
            if error is not None and self.requests.pop(key, None) is not None:
                answered(error)

        delivery = Delivery(destination, data, *key, done, addressing=addressing,
                            performative=REQUEST, capability=capability, timeout=timeout,
                            trace=trace_tlv(traceparent))
        self.requests[key] = Request(destination if addressing == AGENT else b"", answered,
                                     delivery)
        self.deliveries.start(delivery, now)
        return key

    def forget(self, key: tuple[int, int], now: float) -> None:
        """Waits no longer for the answer to a request."""
        if (request := self.requests.pop(key, None)) is not None:
            self.deliveries.abandon(request.delivery, now)

    def end(self, now: float) -> None:
        """Deregisters. Reports leave first, or their senders would repeat what has arrived."""
        self.arrivals.report_all()
        self.registration.end(now)

    def end_requests(self, error: PosthasteError, now: float) -> None:
        """Waits for no answer any more."""
        for key, request in [*self.requests.items()][::-1]:  # so that none is launched first
            self.forget(key, now)
            request.answered(error)

    def reply(self, to: Arrival, data: bytes, now: float, done: Done,
              performative: int = INFORM) -> None:
        self.check(data)
        self.arrivals.replied(to.source, to.conversation, to.message)
        self.deliveries.start(Delivery(to.source, data, to.conversation, to.message, done,
                                       performative=performative,
                                       trace=trace_tlv(to.traceparent)), now)

    def send(self, destination: bytes, data: bytes, now: float, *, done: Done | None = None,
             conversation: int | None = None, addressing: int = AGENT, capability: str = "",
             timeout: float = 30.0, traceparent: str | None = None,
             watch: Callable[[], Done] = lambda: ignore) -> None:
        """One message without a reply. With `done` it is acknowledged, and ends by its timeout.
        Without, a long one is sent as long as it makes progress; watch() gives its Done."""
        self.check(data)
        if conversation is None:
            conversation = self.own if addressing == AGENT else random_id()
        record = Record(data, 0, conversation, self.next_message())
        # It is sent once, so it says the name at once, for routers and agents that need it.
        name = name_tlv(capability) if capability else b""
        trace = trace_tlv(traceparent)
        room = self.deliveries.datagram_bytes - HEADER_ROOM - padded(name + trace)
        pack_room = room - TAG_ROOM  # the router may ask for tags before a pack has arrived
        room -= self.registration.tag_room()
        if addressing & 15 == CAPABILITY_ALL and len(data) > room:
            raise TooLarge(TOO_LARGE, f"messages to all providers have at most {room} bytes")
        if trace:
            self.send_packs(now)  # it has a frame of its own, and must not overtake them
        if addressing == AGENT and len(data) + 20 <= pack_room and destination in self.sent_at and \
                not trace:
            self._pack(destination, record, done, now, pack_room, timeout)
        elif done is not None or len(data) > room:
            self.deliveries.start(
                Delivery(destination, data, conversation, record.message,
                         done or watch(), addressing=addressing, patient=done is None,
                         capability=capability, timeout=timeout, trace=trace), now)
        else:
            flags = self._question(destination, now) if addressing == AGENT else 0
            self.outbox.append(Frame(destination, self.agent, data, addressing=addressing,
                                     flags=flags | trace_flag(trace), conversation=conversation,
                                     message=record.message, tlvs=name + trace).encode())

    def _question(self, agent: bytes, now: float) -> int:
        """The flag that makes an agent tell that it reports messages, and so unpacks them."""
        if now - self.asked_at.get(agent, -ASK_SECONDS) < ASK_SECONDS:
            return 0
        if len(self.asked_at) >= KNOWN_MAX:
            self.asked_at.clear()
        self.asked_at[agent] = now
        return ACKNOWLEDGE

    def _pack(self, destination: bytes, record: Record, done: Done | None, now: float,
              room: int, timeout: float) -> None:
        """Puts a message into the next frame to the agent. Leaves at once if none went before."""
        key = destination, done is not None
        pack = self.packs.get(key)
        if pack is not None and (pack.bytes + len(record.data) + 20 > room or
                                 done is not None and abs(pack.timeout - timeout) > TIMEOUT_SLACK):
            self._send_pack(key, now)
            pack = None
        if pack is None:
            soon = now - self.sent_at[destination] < PACK_SECONDS
            pack = self.packs[key] = Pack(record, now + PACK_SECONDS if soon else now, timeout)
        like = pack.first._replace(message=(pack.first.message + len(pack.records)) % 2**64)
        pack.records.append(encode_record(record, like))
        pack.bytes += len(pack.records[-1])
        if done is not None:
            pack.done.append(done)
        if pack.due_at <= now:
            self._send_pack(key, now)

    def send_packs(self, now: float) -> None:
        """Sends the messages that wait for others."""
        for key in [*self.packs]:
            self._send_pack(key, now)

    def _send_pack(self, key: tuple[bytes, bool], now: float) -> None:
        destination, acknowledged = key
        pack = self.packs.pop(key)
        self.sent_at[destination] = now
        data = b"".join(pack.records)
        if acknowledged:
            def done(error: PosthasteError | None) -> None:
                for each in pack.done:
                    each(error)
            self.deliveries.start(Delivery(destination, data, *pack.first[2:], done, flags=PACKED,
                                           timeout=pack.timeout, patient=False), now)
        else:
            self.outbox.append(Frame(destination, self.agent, data, flags=PACKED,
                                     conversation=pack.first.conversation,
                                     message=pack.first.message).encode())

    # In.

    def datagram(self, data: bytes, now: float) -> None:
        """Takes a datagram. Raises Malformed."""
        frame = Frame.decode(data)
        if frame.type == MESSAGE:
            self.message_frames += 1
            if frame.destination == self.agent and \
                    frame.flags & (PACKED | ACKNOWLEDGE | REPORT) and \
                    frame.source not in self.sent_at:
                if len(self.sent_at) >= KNOWN_MAX:
                    self._forget_agents()
                self.sent_at[frame.source] = 0.0
            if frame.flags & REPORT:
                for report in decode_reports(frame.payload):
                    self.deliveries.reported(frame.source, report, now)
            else:
                self.arrivals.frame(frame, now)
        elif frame.source != ROUTER or frame.type not in (ACK, ERROR, COOKIE, QUERY_REPLY):
            raise Malformed(f"type {frame.type} from an agent")
        elif not self.registration.answer(frame, now) and \
                not self.queries.answer(frame, now) and frame.type == ERROR:
            self.deliveries.refused(frame.conversation, frame.message, frame.performative,
                                    reason_of(frame), now)
            if frame.performative == UNAUTHORISED:
                self.registration.check(now)

    def _forget_agents(self) -> None:
        """All but those that messages wait for."""
        self.sent_at = {agent: self.sent_at[agent] for agent, _ in self.packs}

    def _accept(self, arrival: Arrival, now: float) -> None:
        key = arrival.conversation, arrival.message
        request = self.requests.get(key)
        if request is not None and request.agent in (b"", arrival.source):
            del self.requests[key]
            self.deliveries.arrived(request.delivery, now)
            request.answered(arrival)
        elif arrival.performative not in (INFORM, FAILURE):
            self.accept(arrival)  # an answer that nobody waits for is left out

    def due(self, now: float) -> float | None:
        """Does what is due. Returns when to call it next, None: after the next event."""
        first = self._packs_due(now) if self.packs else None
        for at in (self.registration.due(now), self.deliveries.due(now), self.arrivals.due(now),
                   self.queries.due(now) if self.queries.open else None):
            if at is not None and (first is None or at < first):
                first = at
        return first

    def _packs_due(self, now: float) -> float | None:
        for key in [key for key, pack in self.packs.items() if pack.due_at <= now]:
            self._send_pack(key, now)
        return min((pack.due_at for pack in self.packs.values()), default=None)


def random_id() -> int:
    """Others cannot guess it, and it does not repeat after a restart."""
    return int.from_bytes(os.urandom(8), "big")
