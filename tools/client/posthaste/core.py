# SPDX-License-Identifier: BSD-3-Clause
"""The protocol of an agent without sockets: datagrams and the time go in, datagrams come out."""
from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import NamedTuple

from posthaste_client import (
    ACK, AGENT, CAPABILITY_ALL, CAPABILITY_ANY, COOKIE, ERROR, HEADER_BYTES, MESSAGE, QUERY_REPLY,
    Malformed)

from .answering import Answers
from .batching import Batches
from .delivery import ENDED as DELIVERY_ENDED
from .delivery import REPEAT_IF_GONE, REPEAT_NEVER, Delivery, Done, ignore
from .errors import Closed, PosthasteError, TooLarge, with_delivery
from .feed import FEED_MASK, OF_FEED
from .feed_history import Outlet
from .feeds import Feeds
from .frame import (
    ACKNOWLEDGE, ANSWERS, CANCEL, DATAGRAM_MIN, EXTENDED, FINAL, FOLLOWS, INFORM, MESSAGE_BYTES_MAX,
    NUMBERS, PACKED, PART, PRIORITY_AT, PROBE_PAYLOAD, READY, REPEATED, REPORT, REQUEST, TAG_ROOM,
    TOO_LARGE, UNAUTHORISED, UNSETTLED, Frame, Record, name_tlv, padded)
from .inbox import Inbox
from .jobs import Jobs
from .packing import RECORD_ROOM, Packs
from .path import Path
from .queries import Queries
from .receiving import Arrival, Arrivals
from .registration import ENDED, ROUTER, Changed, Registration
from .reports import Reports
from .router_errors import RouterErrors
from .search import Searches
from .sending import Deliveries
from .streams import Parts
from .subscription_order import Inlet
from .subscriptions import Subscriptions
from .timers import NEVER, Random
from .tracing import trace_flag, trace_tlv

ASK_SECONDS = 1.0  # between two questions whether an agent reports messages
CANCEL_SECONDS = 5.0
LATE_SECONDS = 0.05  # in the socket
ORDER_ROOM = 16

Answered = Callable[[Arrival | PosthasteError], None]


def random_id() -> int:
    """Others cannot guess it, and it does not repeat after a restart."""
    return int.from_bytes(os.urandom(8), "big")


class Destination(NamedTuple):
    id: bytes
    addressing: int = AGENT
    capability: str = ""  # its name; with AGENT: the message is for this offer of the agent


class Core:
    """One agent. Datagrams to be sent are in `outbox`; whoever calls a method calls due(), sends
    them then, and passes each message through registration.tag().

    `accept` takes messages, unless `refusal` has an error code for their destination and name."""

    def __init__(self, agent: bytes, datagram_bytes: int, routers: int, changed: Changed,
                 moved: Callable[[int], None], accept: Callable[[Arrival], None],
                 refusal: Callable[[bytes, str], int], random: Random = random_id) -> None:
        self.agent = agent
        self.random = random
        incarnation = random() % (NUMBERS - 1) + 1
        self.outbox: list[bytes] = []
        emit = self.outbox.append
        self.registration = Registration(agent, emit, routers, self._changed, moved, random)
        self.changed = changed
        self.queries = Queries(agent, emit, random)
        self.deliveries = Deliveries(emit, self.registration, datagram_bytes, random,
                                     lambda delivery, now: searches.replace(delivery, now),
                                     lambda delivery, path, now: searches.note(delivery, path, now))
        searches = Searches(self.deliveries, self.queries)
        self.reports = Reports(self.deliveries, searches)
        self.batches = Batches(self.deliveries)
        self.errors = RouterErrors(self.deliveries, searches, self.batches.cutter)
        self.packs = Packs(agent, emit, self.deliveries)
        self.jobs = Jobs()
        self.answers = Answers(self.deliveries, self.jobs, incarnation)
        self.arrivals = Arrivals(agent, incarnation, emit, self.jobs,
                                 Inbox(self.reports, self.answers, accept, refusal))
        self.feeds = Feeds(Outlet(agent, emit, self.registration.tag_room),
                           self.deliveries, self.queries, random)
        self.subscriptions = Subscriptions(Inlet(accept, refusal), incarnation, emit,
                                           self.registration, random)
        self.pace = self.registration.pace
        self.pace.has_work = self._has_work
        self.own = random()  # the conversation of messages to agents that name none
        self.message_frames = 0  # that have come
        self.ended = ""  # why nothing can be sent any more

    def _changed(self, state: str, error: PosthasteError | None) -> None:
        if state in ENDED and not self.ended:
            self.ended = str(error or "the agent was closed")
            self.packs.end(with_delivery(Closed(self.ended), False))
            self.batches.end(with_delivery(Closed(self.ended), False))
            self.deliveries.end(lambda: Closed(self.ended), self.deliveries.now)
            self.feeds.end(self.deliveries.now)
            self.subscriptions.end(self.deliveries.now)
            self.queries.end(error or Closed(self.ended))
            for job in [*self.jobs.values()]:
                job.cancel()
        self.changed(state, error)

    def _has_work(self) -> bool:
        """Whether messages are coming in, or are being handled."""
        load, now = self.registration.load, self.deliveries.now
        return bool(self.arrivals.transfers or self.arrivals.orders.holding or
                    load is not None and any(load())) or \
            any(job.is_wanted(now) for job in self.jobs.values())

    def check(self, data: bytes) -> None:
        """Raises Closed or TooLarge if the message cannot be sent."""
        if self.ended:
            raise with_delivery(Closed(self.ended), False)
        if len(data) > MESSAGE_BYTES_MAX:
            raise TooLarge(TOO_LARGE, f"messages have at most {MESSAGE_BYTES_MAX} bytes")

    def _delivery(self, to: Destination, data: bytes, conversation: int | None, performative: int,
                  trace: bytes, deadline: float, done: Answered | Done, now: float) -> Delivery:
        deliveries = self.deliveries
        if self.packs.waiting:
            self.packs.send_to(to.id, now)
        if self.batches.waiting:
            self.batches.send_to(to.id, now)
        delivery = Delivery(to.id, data, self.random() if conversation is None else conversation,
                            deliveries.next_message(), performative, deadline, done)
        if to.capability:
            delivery.addressing, delivery.capability = to.addressing, to.capability
        if conversation is not None:
            delivery.sequence = deliveries.sequence(to.id, to.addressing, conversation)
        if trace:
            delivery.tlvs = trace
            delivery.flags |= trace_flag(trace)
        return delivery

    # Requests.

    def request(self, to: Destination, data: bytes, answered: Answered, now: float, *,
                conversation: int | None = None, timeout: float = 30.0,
                traceparent: str | None = None, headers: bytes = b"",
                repeat: int = REPEAT_IF_GONE, parts: Parts | None = None) -> Delivery:
        """Asks, and calls `answered` once: by the timeout, unless the request is forgotten. With
        `parts`, the answer may come in parts."""
        self.check(data)
        request = self._delivery(to, data, conversation, REQUEST, trace_tlv(traceparent),
                                 now + timeout, answered, now)
        if headers or repeat != REPEAT_IF_GONE or to.addressing == AGENT and to.capability:
            request.headers, request.repeat = headers, repeat
            request.careful = bool(headers or repeat == REPEAT_NEVER or
                                   to.addressing == AGENT and to.capability)
        if parts is not None:
            request.parts = parts
            request.flags |= PART
        self.deliveries.start(request, now)
        return request

    def forget(self, request: Delivery, now: float, error: PosthasteError | None = None) -> None:
        """Waits no longer for the answer, and tells the provider so. With an `error`, the
        request's `answered` is called."""
        if request.state == DELIVERY_ENDED:
            return
        deliveries = self.deliveries
        if (request.may_have_arrived() or request.arrived) and request.deadline > now and \
                not self.ended:
            deliveries.probe(request, PROBE_PAYLOAD.pack(CANCEL, request.message), now, ignore,
                             request.receiver(), min(request.deadline, now + CANCEL_SECONDS))
        if error is None:
            request.done = ignore
        deliveries.finish(request, with_delivery(error or Closed("given up"), request.delivered()),
                          now)

    def end_requests(self, reason: str, now: float) -> None:
        """Waits for no answer any more. The latest first, so that none is launched."""
        for request in reversed([*self.deliveries.open.values()]):
            if request.performative == REQUEST:
                self.forget(request, now, Closed(reason))

    def next_part(self, parts: Parts, now: float) -> Arrival:
        part, refused = parts.take()
        if refused is not None:
            self.arrivals.reporter.add(refused, READY, now)
        return part

    def reply(self, to: Arrival, data: bytes, now: float, done: Done, performative: int = INFORM,
              headers: bytes = b"", last: bool = True) -> None:
        """See Answers.send()."""
        self.check(data)
        if self.answers.send(to, data, performative, headers, last, done, now):
            frame = to.frame
            self.arrivals.reporter.withdraw(frame.source, frame.conversation, frame.message)

    # Messages without an answer.

    def send(self, to: Destination, data: bytes, now: float, *, done: Done | None = None,
             conversation: int | None = None, timeout: float = 30.0,
             traceparent: str | None = None,
             watch: Callable[[bool], Done] = lambda _: ignore) -> None:
        """With `done` it is acknowledged, and ends by its timeout. Without, a long one is sent as
        long as its receiver reports; watch() gives its Done. It is told whether the message would
        fit one frame on a path of full size; the program expects no word of those."""
        self.check(data)
        self.pace.stirred = True
        deliveries, trace = self.deliveries, trace_tlv(traceparent)
        if to.addressing == CAPABILITY_ALL:
            self.feeds.send(to.id, to.capability, data, conversation, trace, now)
            return
        sizes = deliveries.transmitter.sizes
        path = None
        if to.addressing == AGENT:
            conversation = self.own if conversation is None else conversation
            path = deliveries.paths[to.id]
            # The router may ask for tags before a pack has arrived.
            pack_room = (sizes.safe(path) if done is None else sizes.of(path) - ORDER_ROOM) - \
                HEADER_BYTES - TAG_ROOM
            if path.unpacks and not trace and len(data) + RECORD_ROOM <= pack_room:
                self.packs.add(path, Record(data, 0, conversation, deliveries.next_message()), done,
                               pack_room, timeout, now)
                return
        elif to.addressing & 15 == CAPABILITY_ANY and not trace and (batch := self.batches.find(
                to, len(data), conversation, done is None, timeout, now)) is not None:
            self.batches.add(batch, to, data, conversation, done is None, done or watch(True), now)
            return
        # It is sent once, so it says the name at once, for routers and agents that need it.
        tlvs = (name_tlv(to.capability) if to.capability else b"") + trace
        header = HEADER_BYTES + padded(tlvs) + self.registration.tag_room()
        size, long = sizes.datagram_bytes, None
        if done is None and header + len(data) > DATAGRAM_MIN:
            long = deliveries.paths[to.id]
            size = sizes.safe(long)
        if done is not None or header + len(data) > size:
            message = self._delivery(to, data, conversation, 0, trace, now + timeout,
                                     done or watch(header + len(data) <= sizes.datagram_bytes), now)
            message.patience = timeout if done is None else 0.0
            deliveries.start(message, now)
            if long is not None and size < sizes.of(long):
                sizes.sent_once(long, message.conversation, message.message, now)
            return
        self.packs.send_to(to.id, now)
        if self.batches.waiting:
            self.batches.send_to(to.id, now)
        flags = EXTENDED | trace_flag(trace) | (0 if path is None else self._question(path, now))
        if path is None and conversation is not None:
            to = self._provider_of(to, conversation, now)
        ids = self.random() if conversation is None else conversation, deliveries.next_message()
        if long is not None:
            flags |= sizes.sent_once(long, *ids, now)
        self.outbox.append(Frame(to.id, self.agent, data, addressing=to.addressing, flags=flags,
                                 conversation=ids[0], message=ids[1], tlvs=tlvs).encode())

    def _provider_of(self, to: Destination, conversation: int, now: float) -> Destination:
        """A message that is sent once follows the acknowledged ones of its conversation."""
        sequence = self.deliveries.sequences.get((to.id, conversation))
        if sequence is None or not sequence.holder:
            return to
        peer = self.deliveries.paths[sequence.holder]
        if peer.gone and not sequence.open:
            sequence.holder = b""
            return to
        self.deliveries.ping(peer, now)
        return Destination(peer.id)

    @staticmethod
    def _question(path: Path, now: float) -> int:
        """The flag that makes an agent tell that it reports messages, and so unpacks them."""
        if path.unpacks or now - path.asked_at < ASK_SECONDS:
            return 0
        path.asked_at = now
        return ACKNOWLEDGE

    def end(self, now: float) -> None:
        """Deregisters. Reports leave first, or their senders would repeat what has arrived."""
        self.arrivals.reporter.send_all(now)
        self.feeds.end(now)
        self.subscriptions.end(now)
        self.registration.end(now)

    # Datagrams and time.

    def datagrams(self, batch: Sequence[bytes], now: float, waited: float = 0.0) -> int:
        """As datagram() for each, but faster with fragments. Returns how many were malformed."""
        arrivals, at, malformed = self.arrivals, 0, 0
        while at < len(batch):
            at += 1
            try:
                self.datagram(batch[at - 1], now, waited)
            except Malformed:
                malformed += 1
            if (transfer := arrivals.growing) is not None:
                at += arrivals.follow(transfer, batch, at)
        return malformed

    def datagram(self, data: bytes, now: float, waited: float = 0.0) -> None:
        """Takes a datagram, which has `waited` so long in the socket. Raises Malformed."""
        self.arrivals.growing = None
        frame = Frame.decode(data)
        self.deliveries.now = now
        if frame.type == MESSAGE:
            self.message_frames += 1
            self.pace.stirred = True
            if frame.flags & FEED_MASK == OF_FEED:
                if frame.flags & REPORT:
                    self.feeds.report(frame, now - waited, now)
                    return
                if self.subscriptions.frame(frame, now):
                    return
            flags, peer = frame.flags, self.deliveries.paths[frame.source]
            if flags & EXTENDED:
                peer.basic, peer.unpacks, peer.gone = False, True, False
            else:
                peer.basic, peer.incarnation = True, 0
                if flags & (PACKED | ACKNOWLEDGE | REPORT) and frame.destination == self.agent:
                    peer.unpacks = True
            if flags & REPORT:
                self.reports.frame(frame, peer, now)
            elif self.pace.may_have_lapsed(now) and flags & EXTENDED and \
                    flags & ACKNOWLEDGE and frame.performative not in ANSWERS and \
                    (waited > LATE_SECONDS or frame.destination != self.agent) and \
                    not data[PRIORITY_AT] & FOLLOWS:  # that could not come to this agent's id
                # Its sender may take this agent for gone, and give it to another one.
                self.arrivals.frame(frame._replace(flags=flags | REPEATED), now, now - waited)
            else:
                self.arrivals.frame(frame, now, now - waited)
        elif frame.source != ROUTER or frame.type not in (ACK, ERROR, COOKIE, QUERY_REPLY):
            raise Malformed(f"type {frame.type} from an agent")
        elif not self.registration.answer(frame, now) and \
                not self.queries.answer(frame, now) and frame.type == ERROR:
            self.feeds.error(frame, now)
            self.errors.frame(frame, now)
            if frame.performative == UNAUTHORISED and not frame.flags & FINAL:
                self.registration.check(now)
            elif frame.flags & UNSETTLED:
                self.registration.doubt(now)

    def due(self, now: float) -> float | None:
        """Does what is due. Returns when to call it next, None: after the next event."""
        self.deliveries.now = now
        if self.deliveries.open or self.queries.open:
            self.pace.stirred = True
        first = self.registration.due(now) or NEVER
        if self.packs.waiting:
            first = min(first, self.packs.due(now))
        if self.batches.waiting:
            first = min(first, self.batches.due(now, now))
        if now >= (cutter := self.batches.cutter).look_at:
            cutter.due(now)
        if self.queries.open:  # those that end may start probes, and deliveries may start queries
            self.queries.due(now)
        first = min(first, self.arrivals.due(now), self.deliveries.due(now), cutter.look_at)
        if self.feeds.is_active():
            paused_until = self.deliveries.transmitter.throttle.until
            first = min(first, paused_until if now < paused_until else self.feeds.due(now))
        if self.subscriptions.table:
            first = min(first, self.subscriptions.due(now))
        if self.queries.open:
            first = min(first, self.queries.due(now))
        return None if first == NEVER else first
