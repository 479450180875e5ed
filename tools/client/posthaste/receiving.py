# SPDX-License-Identifier: BSD-3-Clause
"""Messages from other agents: fragments are put together, repetitions left out, the order is
restored, and what has arrived is reported to the sender."""
from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Protocol

from posthaste_client import FRAGMENT, Malformed, capability_id

from .frame import (
    ACKNOWLEDGE, ANSWERS, ASK, CANCEL, DRAINING, EXTENDED, HEADERS, HELD, IDS, NOT_SEEN, NUMBERS,
    ORDER, OVERLOADED, PACKED, PART, PARTIAL, PROBE, PROBE_PAYLOAD, RANGE, REFUSED, REPEATED,
    REQUEST, TAKEN, TLV_FRAGMENT, TLV_LEAD, TLV_NAME, TLV_ORDER, TLV_PART, TO_PROVIDER, TOO_LARGE,
    WORD, BasicReport, Frame, decode_records, precedes, read_tlvs)
from .headers import split_headers
from .jobs import Job, Jobs
from .ordering import Order, Orders
from .reporting import Reporter
from .timers import NEVER
from .tracing import traceparent_in
from .transfer import ASK_AGAIN, PAYLOAD_BYTES_MAX, STALLED, Room, Transfer

REMEMBERED = 65_536  # messages at least, so that repetitions are recognised
FRAGMENT_BYTES_MAX = 9_216
TRANSFERS_MAX = 1_024  # messages that are not complete
GIVE_UP = 30.0  # seconds of silence, after which incomplete and early messages are dropped
REPORT_WAIT = 0.005  # an answer within this time makes a report unnecessary
FRAGMENTS_WAIT, FRAGMENTS_REPORTED = 0.001, 8  # a report follows after this time, or so many
ANSWERED_SOON = (REQUEST, *ANSWERS)  # their reports wait for the answer, or for each other
FENCE = b"!"  # after a key: the message is taken only if it comes to this agent's id
NO_TLVS: dict[int, bytes] = {}
# For basic senders.
GRANTED = 64  # fragments on their way at a time, of all messages: what a socket's buffer holds
GAP_AGE = 3  # later fragments that make a gap a loss
ASK_MAX = 1.0


class Arrival:
    """A message as it came."""

    name = ""  # of the capability, if the frame has it
    missed = 0  # messages to all, of the same sender and capability, right before it
    traceparent: str | None = None
    headers: dict[str, str] | None = None
    job: Job | None = None  # of a request whose caller has the flag EXTENDED

    def __init__(self, frame: Frame, data: bytes) -> None:
        self.frame = frame
        self.data = data


class Program(Protocol):
    """Where messages go."""

    def refusal(self, frame: Frame, name: str) -> int:
        """An error code if the message cannot be taken now, or 0."""

    def accept(self, arrival: Arrival, now: float) -> None: ...

    def cancel(self, job: Job, now: float) -> None:
        """Its caller waits no longer."""

    def offered_seconds(self, now: float) -> float:
        """For how long routers have known the agent's offers."""


class Seen:
    """The keys of the last messages. Two sets take turns, so the cost stays the same."""

    def __init__(self) -> None:
        self.new: set[bytes] = set()
        self.old: set[bytes] = set()

    def __contains__(self, key: bytes) -> bool:
        return key in self.new or key in self.old

    def add(self, key: bytes) -> None:
        if len(self.new) >= REMEMBERED:
            self.old, self.new = self.new, set()
        self.new.add(key)


class Arrivals:
    """`emit` takes datagrams."""

    def __init__(self, agent: bytes, incarnation: int, emit: Callable[[bytes], None],
                 jobs: Jobs, program: Program) -> None:
        self.agent = agent
        self.program = program
        self.reporter = Reporter(agent, incarnation, emit)
        self.seen = Seen()
        self.jobs = jobs
        self.orders = Orders()
        self.transfers: dict[bytes, Transfer] = {}
        self.room = Room()
        self.growing: Transfer | None = None  # by the last frame; see follow()
        self.check_at = NEVER  # nothing is due before, but for reports

    def frame(self, frame: Frame, now: float, came_at: float) -> None:
        """`came_at`: when the host has got it. Raises Malformed."""
        flags, key = frame.flags, frame.key
        if not flags & EXTENDED and flags >= EXTENDED:
            frame = frame._replace(flags=(flags := flags % EXTENDED))  # the others need that one
        tlvs = read_tlvs(frame.tlvs) if frame.tlvs else NO_TLVS
        if not flags & (ACKNOWLEDGE | FRAGMENT):
            # A feed repeats a message that a policy redirects, since its providers lack it.
            if not (flags & PART and key in self.seen) and \
                    not self.program.refusal(frame, self._name(frame, tlvs)):
                self._deliver(frame, tlvs, now, came_at)
                if flags & PART:
                    self.seen.add(key)
            return
        if flags & PROBE:
            self._probe(frame, tlvs, now)
            return
        if TLV_LEAD in tlvs:
            self.reporter.has_led(frame.source)
        order, number = None, 0
        if len(value := tlvs.get(TLV_ORDER, b"")) == ORDER.size and flags & EXTENDED:
            run, number, floor = ORDER.unpack(value)
            order = self.orders.find(frame, run, floor, now)
            if order.early:
                self._release(order, now)
            if precedes(number, order.next):
                self.reporter.add(frame, TAKEN, now, order.details())
                return
            if number in order.early:
                self.reporter.add(frame, HELD, now)
                return
        if key in self.seen or key in self.jobs:
            self._repetition(frame, tlvs, order, number, now)
        elif flags & FRAGMENT:
            self._fragment(frame, tlvs, order, number, now, came_at)
        elif self._admit(frame, tlvs, order is not None and number != order.next, now):
            if self.transfers and key in self.transfers:  # a failure takes the place of an answer
                self._forget(key)
            self._complete(frame, tlvs, order, number, now, came_at)

    def _name(self, frame: Frame, tlvs: dict[int, bytes]) -> str:
        """Only an extended sender means the capability if it sends a name to the agent's id."""
        if TLV_NAME not in tlvs or frame.destination == self.agent and not frame.flags & EXTENDED:
            return ""
        return tlvs[TLV_NAME].decode(errors="replace")

    def _repetition(self, frame: Frame, tlvs: dict[int, bytes], order: Order | None, number: int,
                    now: float) -> None:
        if order is not None:  # in a new run; it only takes its turn
            self._complete(frame._replace(payload=b""), tlvs, order, number, now, now)
        elif frame.flags & (FRAGMENT | EXTENDED) == FRAGMENT:
            count = position(tlvs)[1]
            self.reporter.add_basic(
                frame, BasicReport(frame.conversation, frame.message, count, count), now)
        else:
            self.reporter.add(frame, TAKEN, now)

    def _admit(self, frame: Frame, tlvs: dict[int, bytes], early: bool, now: float) -> bool:
        """Whether a new message is taken. If not, the sender is told why."""
        if frame.flags & REPEATED or frame.flags & EXTENDED and \
                frame.destination != self.agent and frame.key + FENCE in self.seen:
            self.seen.add(frame.key + FENCE)
            offered_ms = min(NUMBERS - 1, int(self.program.offered_seconds(now) * 1_000))
            self.reporter.add(frame, NOT_SEEN, now, WORD.pack(offered_ms))
            return False
        code = self.program.refusal(frame, self._name(frame, tlvs) if tlvs else "")
        if early and not code and not self.orders.has_room():
            self.orders.drop_silent(now - STALLED)
            code = 0 if self.orders.has_room() else OVERLOADED
        if code:
            self._refuse(frame, code, now)
        return not code

    def _refuse(self, frame: Frame, code: int, now: float) -> None:
        """A basic sender gives up after any refusal, and tries again after silence."""
        if frame.flags & EXTENDED:
            self.reporter.add(frame, REFUSED, now, bytes((code,)))
        elif code not in (OVERLOADED, DRAINING):
            self.reporter.add_basic(
                frame, BasicReport(frame.conversation, frame.message, 0, 0, code), now)

    # Whole messages.

    def _complete(self, message: Frame, tlvs: dict[int, bytes], order: Order | None, number: int,
                  now: float, came_at: float, attempt: int | None = None) -> None:
        if order is not None and number != order.next:
            self.orders.hold(order, number, message, came_at)
            self.check_at = min(self.check_at, now + GIVE_UP)
            self.reporter.add(message, HELD, now, attempt=attempt)
            return
        wait = REPORT_WAIT if message.performative in ANSWERED_SOON and \
            not message.flags & (FRAGMENT | PART) else 0.0
        if order is None:
            self._deliver(message, tlvs, now, came_at)
            self.seen.add(message.key)
            self.reporter.add(message, TAKEN, now, b"", wait, attempt)
            return
        self._take_turn(order, message, tlvs, now, came_at)
        if order.early:
            wait = 0.0
            self._release(order, now)
        self.reporter.add(message, TAKEN, now, order.details(), wait, attempt)

    def _take_turn(self, order: Order, message: Frame, tlvs: dict[int, bytes], now: float,
                   came_at: float) -> None:
        if message.key not in self.seen and message.key not in self.jobs:
            self._deliver(message, tlvs, now, came_at)
            self.seen.add(message.key)
        order.next = (order.next + 1) % NUMBERS

    def _release(self, order: Order, now: float) -> None:
        """Hands over the early messages whose turn it is, even if the program is full by now."""
        last = None
        while (early := self.orders.take(order, order.next)) is not None:
            message, came_at = early
            tlvs = read_tlvs(message.tlvs)
            if self.program.refusal(message, self._name(message, tlvs)) not in (0, OVERLOADED):
                self.orders.drop(order)
                break
            self._take_turn(order, message, tlvs, now, came_at)
            last = message
        if last is not None:
            self.reporter.add(last, TAKEN, now, order.details(), attempt=0)

    def _deliver(self, message: Frame, tlvs: dict[int, bytes], now: float, came_at: float) -> None:
        flags = message.flags
        if flags & PACKED:
            self._unpack(message, self._name(message, tlvs), now)
            return
        arrival = Arrival(message, message.payload)
        if tlvs:
            arrival.name = self._name(message, tlvs)
            arrival.traceparent = traceparent_in(tlvs)
        if flags & HEADERS:
            arrival.data, arrival.headers = split_headers(message.payload)
        if message.performative == REQUEST and flags & EXTENDED:
            deadline = came_at + message.lifetime_ms / 1_000 if message.lifetime_ms else NEVER
            arrival.job = self.jobs.add(message.key, deadline, now)
            if flags & PART:
                arrival.job.takes_parts = True
        self.program.accept(arrival, now)

    def _unpack(self, pack: Frame, name: str, now: float) -> None:
        """The sender may cut a pack for a capability, and send its messages again in other frames.
        So each of those is remembered."""
        for data, performative, conversation, number in [*decode_records(pack)]:
            if pack.addressing == TO_PROVIDER:
                if (key := pack.source + IDS.pack(conversation, number)) in self.seen:
                    continue
                self.seen.add(key)
            arrival = Arrival(tuple.__new__(Frame, (
                pack.destination, pack.source, b"", pack.type, performative, 0, 0, conversation,
                number, b"", 0, b"")), data)
            if name:
                arrival.name = name
            self.program.accept(arrival, now)

    # Probes.

    def _probe(self, frame: Frame, tlvs: dict[int, bytes], now: float) -> None:
        if len(frame.payload) < PROBE_PAYLOAD.size:
            # The sender looks for a provider, or wants to know whether this agent lives.
            if frame.destination != self.agent and \
                    self.program.refusal(frame, self._name(frame, tlvs)) == DRAINING:
                self._refuse(frame, DRAINING, now)
                return
        else:
            wanted, message = PROBE_PAYLOAD.unpack_from(frame.payload)
            key = frame.source + IDS.pack(frame.conversation, message)
            if wanted == CANCEL:
                self.seen.add(key)
                if key in self.transfers:
                    self._forget(key)
                if (job := self.jobs.pop(key, None)) is not None:
                    self.program.cancel(job, now)
            elif wanted == ASK and (key in self.seen or key in self.jobs):
                self.reporter.add(frame._replace(message=message), TAKEN, now, attempt=0)
                return
            elif wanted == ASK:
                self.seen.add(key + FENCE)
                if key in self.transfers:
                    self._forget(key)
        self.reporter.add(frame, TAKEN, now)

    # Fragments.

    def _fragment(self, frame: Frame, tlvs: dict[int, bytes], order: Order | None, number: int,
                  now: float, came_at: float) -> None:
        index, count = position(tlvs)
        if not frame.payload:
            return  # no sender has a reason for it
        transfer = self.transfers.get(frame.key)
        if transfer is not None and (now >= transfer.progress_at + GIVE_UP or
                                     not self._agrees(frame, transfer.first)):
            self._forget(frame.key)
            transfer = None
        if transfer is None or not transfer.room or transfer.count != count or \
                transfer.origin != tlvs.get(TLV_PART):  # it was divided anew, or by another process
            transfer = self._begin(frame, tlvs, order is not None and number != order.next, now)
            if transfer is None:
                return
        if frame.flags & REPEATED and transfer.parts[index] is None:
            if frame.destination != self.agent:
                self._forget(frame.key)
            self._admit(frame, tlvs, False, now)
            return
        urgent = True
        if index == 0:
            transfer.attempt = frame.attempt
        if transfer.parts[index] is None:
            if transfer.bytes + len(frame.payload) > transfer.room:  # their lengths differ
                self._forget(frame.key)
                self._refuse(frame, TOO_LARGE, now)
                return
            transfer.unreported += 1
            urgent = index != transfer.highest + 1 or transfer.unreported >= FRAGMENTS_REPORTED
            transfer.add(index, frame.payload, now)
        if transfer.held == count:
            self._join(transfer, frame, order, number, now, came_at)
        elif frame.flags & EXTENDED:
            self.reporter.add(frame, PARTIAL, now, transfer, 0.0 if urgent else FRAGMENTS_WAIT,
                              transfer.attempt)
            self.growing = None if frame.flags & REPEATED else transfer
        else:
            self._grant(transfer, now)

    def _agrees(self, fragment: Frame, first: Frame) -> bool:
        """Whether policies have searched both as one message. A fragment that a policy has
        redirected to this agent must not complete the message for another capability."""
        if (fragment.flags ^ first.flags) & (PACKED | HEADERS):
            return False
        if fragment.destination in (self.agent, first.destination):
            return True
        name = self._name(first, read_tlvs(first.tlvs)) if first.destination == self.agent else ""
        return bool(name) and capability_id(name).bytes == fragment.destination

    def follow(self, transfer: Transfer, datagrams: Sequence[bytes], at: int) -> int:
        """The datagram before `at` has made the transfer grow. The fragments in a row behind it
        need none of its checks. Returns how many were taken."""
        count = transfer.follow(datagrams[at - 1], datagrams, at)
        if transfer.unreported >= FRAGMENTS_REPORTED:
            self.reporter.urgent[transfer.first.source] = None
        return count

    def _begin(self, frame: Frame, tlvs: dict[int, bytes], early: bool,
               now: float) -> Transfer | None:
        """The message that a fragment belongs to, if it gets room."""
        index, count = position(tlvs)
        transfer = self.transfers.get(frame.key)
        if transfer is not None and (transfer.room or transfer.count != count or
                                     frame.flags & EXTENDED):
            self._forget(frame.key)  # only a basic sender's is kept while it waits for room
            transfer = None
        if len(frame.payload) * (count - 1) > PAYLOAD_BYTES_MAX:
            self._refuse(frame, TOO_LARGE, now)
            return None
        if transfer is None:
            if not self._admit(frame, tlvs, early, now):
                return None
            transfer = Transfer(frame, count, tlvs.get(TLV_PART), now)
        # The last fragment does not tell how long the others are.
        length = len(frame.payload) if index < count - 1 else \
            max(len(frame.payload), FRAGMENT_BYTES_MAX)
        if len(self.transfers) >= TRANSFERS_MAX:
            for key in [key for key, each in self.transfers.items()
                        if now - each.progress_at >= STALLED and each is not transfer]:
                self._forget(key)
        if len(self.transfers) >= TRANSFERS_MAX // (2 if early else 1) or \
                not self.room.reserve(transfer, length, early, now):
            self._refuse(frame, OVERLOADED, now)
            return None
        self.transfers[frame.key] = transfer
        self.check_at = min(self.check_at, now + GIVE_UP)
        return transfer

    def _join(self, transfer: Transfer, last: Frame, order: Order | None, number: int, now: float,
              came_at: float) -> None:
        """It is delivered even if the program has no room now. Here it would keep out the answers
        that the program may need before it can take more."""
        count = transfer.count
        message = transfer.first._replace(payload=b"".join(filter(None, transfer.parts)),
                                          lifetime_ms=last.lifetime_ms)
        self._forget(last.key)
        tlvs = read_tlvs(message.tlvs)
        code = self.program.refusal(message, self._name(message, tlvs))
        if code not in (0, OVERLOADED):
            if message.flags & EXTENDED:
                self.reporter.add(message, REFUSED, now, bytes((code,)), attempt=transfer.attempt)
        elif message.flags & EXTENDED:
            self._complete(message, tlvs, order, number, now, came_at, transfer.attempt)
        else:
            self._deliver(message, tlvs, now, came_at)
            self.seen.add(message.key)
            self.reporter.add_basic(
                message, BasicReport(message.conversation, message.message, count, count), now)

    def _forget(self, key: bytes) -> None:
        transfer = self.transfers.pop(key)
        self.reporter.withdraw(transfer.first.source, *IDS.unpack_from(key, 16))
        self.room.release(transfer)

    # A basic sender waits for grants, and repeats only what it is asked for.

    def _grant(self, transfer: Transfer, now: float) -> None:
        self.check_at = min(self.check_at, now + ASK_AGAIN)
        granted = min(transfer.count, transfer.received + max(8, GRANTED // len(self.room.holders)))
        missing: tuple[tuple[int, int], ...] = ()
        if transfer.highest - transfer.gap >= GAP_AGE:
            missing = transfer.gaps(transfer.gap,
                                    min(transfer.highest, max(transfer.granted, granted)))
            transfer.gap = transfer.count
        if missing or granted - transfer.granted >= 8 or \
                granted == transfer.count > transfer.granted:
            transfer.granted = max(transfer.granted, granted)
            self._ask(transfer, missing, now)

    def _ask(self, transfer: Transfer, missing: tuple[tuple[int, int], ...], now: float) -> None:
        first = transfer.first
        report = BasicReport(first.conversation, first.message, transfer.received, transfer.granted,
                             0, missing)
        self.reporter.add_basic(first, report, now)

    def due(self, now: float) -> float:
        """Sends reports, and drops what was given up. Returns when to call it next."""
        if now >= self.check_at:
            self._check(now)
        at = self.reporter.due(now)
        return at if at < self.check_at else self.check_at

    def _check(self, now: float) -> None:
        self.orders.drop_silent(now - GIVE_UP)
        self.check_at = now + GIVE_UP if self.orders.holding else NEVER
        # The fragments of one sender queue behind those of the others.
        senders = max(1, sum(now - each.progress_at < STALLED for each in self.room.holders))
        for key, transfer in [*self.transfers.items()]:
            if now >= transfer.progress_at + GIVE_UP:
                self._forget(key)
                continue
            self.check_at = min(self.check_at, transfer.progress_at + GIVE_UP)
            if transfer.room and not transfer.first.flags & EXTENDED:
                at = max(transfer.progress_at, transfer.asked_at) + \
                    min(ASK_MAX, transfer.wait * senders)
                if now >= at:
                    transfer.wait = min(ASK_MAX, transfer.wait * 2)
                    transfer.asked_at, at = now, now + min(ASK_MAX, transfer.wait * senders)
                    self._ask(transfer, transfer.gaps(transfer.received, transfer.granted), now)
                self.check_at = min(self.check_at, at)


def position(tlvs: dict[int, bytes]) -> tuple[int, int]:
    """Index and count of a fragment. Raises Malformed."""
    if len(value := tlvs.get(TLV_FRAGMENT, b"")) == RANGE.size:
        index, count = RANGE.unpack(value)
        if index < count:
            return index, count
    raise Malformed("a fragment without index and count")
