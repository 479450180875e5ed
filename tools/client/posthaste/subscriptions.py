# SPDX-License-Identifier: BSD-3-Clause
"""The feeds that reach a provider: where it begins in each, and what it reports."""
from __future__ import annotations

from collections.abc import Callable, Sequence

from posthaste_client import CAPABILITY_ANY, Malformed

from .capability import Offer, check_name
from .feed import (
    ATTEMPT_BITS, LEAVE_BEHIND, LEAVES, MS, NOWHERE, NUMBER_BITS, OF_FEED, PACING, PROGRESS, STATUS,
    TLV_PACING, TLV_PROGRESS, TLV_STATUS, TLV_VOID, UNPLACED, WANTS_REPORT, next_message_at,
    position_of, spread_of, tlv)
from .frame import INFORM, NUMBERS, PROBE, REPORT, TLV_NAME, Frame, read_tlvs
from .registration import Registration
from .subscription_order import Inlet, Order, Piece
from .timers import NEVER, Random, Timers, share_of

SUBSCRIPTIONS_MAX = 16_384  # then the idlest is forgotten
ROOM_FRAMES, ROOM_MIN = 128, 4  # for all senders; the least for one
REMINDERS_MAX = 32  # about 5 s; then the sender counts as gone
LAZY_SECONDS = 0.1  # up to twice as long
FIRST_SPREAD = 0.02  # while the audience is not known
REORDERING_SECONDS, LOOK_FOR_ROOM, PERIOD_SECONDS = 0.001, 0.005, 0.1
LAST = position_of(NOWHERE)


class Subscription(Order):
    left = False  # the agent offers the capability no longer
    wake_at = report_at = NEVER
    heard_at = reminded_at = -NEVER
    period = -1  # in which it last counted among the senders
    audience = 0  # 0: not known
    unanswered = 0  # reminders in a row
    stamp = 0  # of the last status
    longest = 0  # of those since the last report

    def is_waiting(self) -> bool:
        if self.full:
            return False
        return self.next < self.top or bool(self.partial) if self.placed else not self.left


class Subscriptions:
    def __init__(self, inlet: Inlet, incarnation: int, emit: Callable[[bytes], None],
                 registration: Registration, random: Random) -> None:
        self.inlet, self.incarnation, self.emit = inlet, incarnation, emit
        self.registration, self.random = registration, random
        self.table: dict[tuple[bytes, int], Subscription] = {}  # the idlest first
        self.timers: Timers[Subscription] = Timers()
        self.closing = False
        self._period, self._senders = 0, [0, 0]  # of bursts: in this period, and the one before
        self._texts: tuple[Sequence[str], Sequence[str]] = ((), ())
        self._offers: list[Offer] = []  # read from these

    def _is_offered(self, name: str) -> bool:
        settings = self.registration.settings
        if self._texts != (texts := (settings.capabilities, settings.patterns)):
            self._texts, self._offers = texts, [*map(Offer.read, settings.offers())]
        return not self.closing and not settings.draining and \
            any(offer.matches(name) for offer in self._offers)

    # Reports.

    def _report_lazily(self, each: Subscription, now: float) -> None:
        if each.report_at == NEVER:
            each.report_at = now + LAZY_SECONDS + share_of(LAZY_SECONDS, self.random)

    def _report_soon(self, each: Subscription, at: float) -> None:
        """A large audience spreads its reports, or they would overflow the sender's socket."""
        spread = spread_of(each.audience) if each.audience else FIRST_SPREAD
        if each.report_at > at + spread:
            each.report_at = at + (spread and share_of(spread, self.random))

    def _count_senders(self, now: float) -> int:
        """The senders of bursts share the socket."""
        if (period := int(now / PERIOD_SECONDS)) != self._period:
            self._senders = [0, self._senders[0] if period == self._period + 1 else 0]
            self._period = period
        return max(1, *self._senders)

    def _send_report(self, each: Subscription, now: float) -> None:
        earliest = each.held[0].start if each.held else NOWHERE
        value = PROGRESS.pack(
            (0 if each.placed else UNPLACED) | (LEAVES if each.left else 0),
            min(each.next if each.placed else earliest, NOWHERE),
            0 if each.full else max(ROOM_MIN, ROOM_FRAMES // self._count_senders(now)),
            min(int(self.registration.offered_seconds(now) / MS) + 1, NUMBERS - 1),
            each.stamp, each.longest) + (each.gaps() if each.placed else b"")
        self.emit(Frame(each.sender, self.registration.agent, flags=OF_FEED | REPORT,
                        conversation=self.incarnation, message=each.ids,
                        tlvs=tlv(TLV_PROGRESS, value)).encode())
        each.report_at, each.stamp, each.longest = NEVER, 0, 0

    # Frames.

    def _delete(self, each: Subscription) -> None:
        each.give_up_before(next_message_at(each.top))
        each.close()
        each.wake_at = NEVER
        del self.table[each.sender, each.ids >> NUMBER_BITS]

    def _find(self, frame: Frame, name: str) -> Subscription:
        """Raises Malformed."""
        key = frame.source, frame.message >> NUMBER_BITS
        if (known := self.table.get(key)) is None:
            try:
                known = Subscription(self.inlet, *key, check_name(name))
            except ValueError as error:
                raise Malformed(str(error)) from None
            if len(self.table) >= SUBSCRIPTIONS_MAX:
                self._delete(next(iter(self.table.values())))
        elif known.name != name:  # policies have judged the frame by its name
            raise Malformed("a feed has changed its capability")
        self.table.pop(key, None)
        self.table[key] = known
        return known

    def _follow_offers(self, each: Subscription) -> None:
        """An agent misses nothing while it does not offer the capability."""
        offered = self._is_offered(each.name)
        if offered and each.left:
            each.drop_partial()
            each.placed, each.next = False, next_message_at(each.next)
        elif not offered and not each.left and each.top:
            each.give_up_before(each.top)
        each.left = not offered

    @staticmethod
    def _take_status(each: Subscription, status: bytes, now: float) -> None:
        begin, floor, top, each.stamp, size = STATUS.unpack_from(status)
        if not each.placed and begin <= LAST:
            each.place(begin)
        if not each.left:
            each.floor, each.top = max(each.floor, min(floor, LAST)), max(each.top, min(top, LAST))
        each.longest, each.unanswered = max(each.longest, size), 0
        if each.stamp:  # else the sender has ended
            each.report_at = min(each.report_at, now)
        each.release()

    def _take_piece(self, each: Subscription, piece: Piece, flags: int, pacing: bytes,
                    now: float) -> None:
        pause_ms = 0
        if len(pacing) == PACING.size:
            pause_ms, each.audience = PACING.unpack(pacing)
        if not each.placed:
            if not piece.start or pause_ms * MS > self.registration.offered_seconds(now):
                each.place(piece.start)  # nothing was sent between the offer and this frame
            self._report_soon(each, now)
        elif piece.start > max(each.top, each.next):
            self._report_soon(each, now + REORDERING_SECONDS)
        if flags & ATTEMPT_BITS == WANTS_REPORT:
            self._count_senders(now)
            self._senders[0] += each.period != self._period
            each.period = self._period
            self._report_soon(each, now)
        before, each.top = each.next, max(each.top, piece.end)
        if each.left:
            each.place(0 if each.placed else piece.start)
            each.floor = max(each.floor, piece.start)
        each.take(piece)
        each.unanswered = 0 if each.next != before else each.unanswered
        self._report_lazily(each, now)

    def _set_timer(self, each: Subscription, now: float) -> None:
        self.timers.set(each, min(each.report_at, now + LOOK_FOR_ROOM if each.full else NEVER))

    def frame(self, frame: Frame, now: float) -> bool:
        """False: it is an ordinary frame after all, such as one that a policy has redirected.
        Raises Malformed."""
        tlvs, is_probe = read_tlvs(frame.tlvs), frame.flags & PROBE
        if TLV_NAME not in tlvs or frame.performative != (INFORM if is_probe else 0) or \
                frame.addressing & 15 == CAPABILITY_ANY:
            return False
        status = tlvs.get(TLV_STATUS) if is_probe else None
        if len(status) < STATUS.size if status is not None else is_probe and TLV_VOID not in tlvs:
            raise Malformed("a probe of a feed says nothing")
        piece = Piece.read(frame, tlvs, now) if status is None else None
        each = self._find(frame, tlvs[TLV_NAME].decode(errors="replace"))
        if frame.destination not in (self.registration.agent, each.capability):
            raise Malformed("a frame to all names another capability than it was sent to")
        each.heard_at = now
        self._follow_offers(each)
        if piece is not None:
            self._take_piece(each, piece, frame.flags, tlvs.get(TLV_PACING, b""), now)
        elif status is not None:
            self._take_status(each, status, now)
        self._set_timer(each, now)
        return True

    # Time.

    def _serve(self, each: Subscription, now: float) -> None:
        if each.full:
            each.release()
            each.report_at = each.report_at if each.full else now
        if now >= each.report_at:
            # Reminders are counted, not timed, since this process may have stood still.
            if now >= each.reminded_at + LAZY_SECONDS and each.is_waiting():
                each.reminded_at, each.unanswered = now, each.unanswered + 1
                if each.unanswered > REMINDERS_MAX:
                    each.unanswered = 0
                    each.give_up_before(next_message_at(each.top))
            self._send_report(each, now)
            if each.is_waiting():
                self._report_lazily(each, now)
        self._set_timer(each, now)

    def due(self, now: float) -> float:
        """Returns when to call it next."""
        while now >= self.timers.first_at and (each := self.timers.take(now)) is not None:
            self._serve(each, now)
        return self.timers.first_at

    def end(self, now: float) -> None:
        """Tells the senders not to wait for this agent, and deletes all."""
        self.closing = True
        for each in [*self.table.values()]:
            self._delete(each)
            if now < each.heard_at + LEAVE_BEHIND:
                each.left = True
                self._send_report(each, now)
