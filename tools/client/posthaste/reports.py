# SPDX-License-Identifier: BSD-3-Clause
"""What the reports of receivers mean for the messages on their way."""
from __future__ import annotations

from posthaste_client import AGENT

from .delivery import CALLING, EARLY, ENDED, IN_HAND, REPEAT_NEVER, RESTING, WAITING, Delivery
from .errors import refusal
from .frame import (
    DELAY_UNIT, DRAINING, EXTENDED, HELD, NOT_SEEN, OVERLOADED, PACKED, PARTIAL, RANGE,
    READY, REFUSED, REQUEST, RUN, TAKEN, UNKNOWN_AGENT, UNKNOWN_CAPABILITY, WORD, BasicReport,
    Frame, decode_basic_reports, decode_reports, precedes)
from .path import Path
from .search import Searches
from .sending import Deliveries
from .timers import NEVER
from .transmitting import ALL


class Reports:
    def __init__(self, deliveries: Deliveries, searches: Searches) -> None:
        self.deliveries = deliveries
        self.transmitter = deliveries.transmitter
        self.searches = searches

    def frame(self, frame: Frame, peer: Path, now: float) -> None:
        """Raises Malformed."""
        peer.heard_at = now
        if not frame.flags & EXTENDED:
            for report in decode_basic_reports(frame.payload):
                if (delivery := self._find(report.conversation, report.message, peer)) is not None:
                    self._basic(delivery, report, peer, now)
                else:
                    self.transmitter.sizes.reported(report.message, peer, now)
        elif self.is_current(peer, frame.conversation, now):
            if frame.flags & PACKED:
                peer.packs_of = peer.incarnation
            for conversation, message, state, attempt, delay, details in \
                    decode_reports(frame.payload):
                if (delivery := self._find(conversation, message, peer, state == TAKEN)) is None:
                    self.transmitter.sizes.reported(message, peer, now)
                    continue
                self._heard(delivery, now, state != NOT_SEEN)
                if state == TAKEN:
                    self._taken(delivery, peer, attempt, delay * DELAY_UNIT, details, now)
                elif delivery.state != IN_HAND:
                    self._other(delivery, peer, state, attempt, delay * DELAY_UNIT, details, now)

    def _find(self, conversation: int, message: int, peer: Path,
              taken: bool = False) -> Delivery | None:
        """A policy may have redirected a message, so any provider can have taken it."""
        delivery = self.deliveries.open.get((conversation, message))
        while delivery is not None and (delivery.state == WAITING or not (
                delivery.path is peer or delivery.follows or
                delivery.addressing != AGENT and (taken or not delivery.holder))):
            delivery = delivery.same
        return delivery

    def is_current(self, peer: Path, incarnation: int, now: float) -> bool:
        """False: the frame is from a process that has been replaced."""
        if incarnation == peer.incarnation:
            return True
        if incarnation == peer.previous_incarnation or not incarnation:
            return False
        peer.previous_incarnation, peer.incarnation = peer.incarnation, incarnation
        if peer.previous_incarnation:
            in_hand = [each for each in peer.deliveries if each.state == IN_HAND]
            sequences = {each.sequence: None for each in peer.deliveries
                         if each.state in (IN_HAND, EARLY) and each.sequence is not None and
                         each.sequence.holder == peer.id}
            for delivery in peer.deliveries:
                delivery.doubt |= delivery.may_have_arrived()
            still_open = [each for sequence in sequences for each in sequence.open]
            self.deliveries.redirect(in_hand + still_open, peer, UNKNOWN_AGENT, now, peer.id)
        return True

    def _heard(self, delivery: Delivery, now: float, progress: bool = True) -> None:
        path = delivery.path
        assert path is not None
        path.heard_at = now
        if path.code:
            path.code = 0
            if (scout := path.scout) is not None:
                path.scout = None
                self.transmitter.stirred[path] = None
                if scout is not delivery:
                    self.transmitter.resend(scout)
        if progress and delivery.patience:
            delivery.deadline = now + delivery.patience
        if progress and delivery.sequence is not None:
            delivery.sequence.heard_at = now

    def answered(self, request: Delivery, peer: Path, result: object, now: float) -> None:
        """An answer tells as much as a report."""
        if request.state != WAITING and request.path is not None:
            request.path.trip.basic = peer.basic
            self._heard(request, now)
            if request.flying:
                self.transmitter.arrived(request, ALL, 1, None, now)
            if request.sequence is not None and request.path is not peer:
                self.deliveries.pin(request, peer, now)
        self.deliveries.finish(request, result, now)

    def began(self, request: Delivery, peer: Path, now: float) -> None:
        """A part of the answer has come."""
        if request.state != IN_HAND:
            self._heard(request, now)
            self._taken(request, peer, 1, None, b"", now)

    def _taken(self, delivery: Delivery, peer: Path, attempt: int, delay: float | None,
               details: bytes, now: float) -> None:
        if delivery.flying:
            self.transmitter.arrived(delivery, ALL, attempt, delay, now)
        elif peer.basic and delivery.state == CALLING:
            self._count_loss(delivery)
        if delivery.follows and delivery.left not in (b"", peer.id):
            self.deliveries.release(delivery, delivery.left, now)
            delivery.left = b""
        if delivery.path is not peer:
            self.deliveries.pin(delivery, peer, now)
        sequence = delivery.sequence
        if sequence is not None and len(details) == RUN.size and sequence.holder == peer.id:
            run, following = RUN.unpack(details)
            while run == sequence.run and sequence.open and \
                    precedes((first := sequence.first()).number, following):
                self.transmitter.arrived(first, ALL, 1, delay, now)
                self._conclude(first, now)
        self._conclude(delivery, now)

    def _conclude(self, delivery: Delivery, now: float) -> None:
        if delivery.state in (WAITING, IN_HAND, ENDED):
            return
        if delivery.performative == REQUEST:
            self.deliveries.take_in_hand(delivery, now)
        else:
            self.deliveries.finish(delivery, None, now)

    def _other(self, delivery: Delivery, peer: Path, state: int, attempt: int, delay: float,
               details: bytes, now: float) -> None:
        if state == HELD:
            self._held(delivery, peer, attempt, delay, now)
        elif state == PARTIAL and len(details) >= RANGE.size:
            count, received = RANGE.unpack_from(details)
            bits = int.from_bytes(details[RANGE.size:], "little") << received // 8 * 8
            # The receiver may have fragments from before the sender started again. They count once
            # they were sent again, or they would fly for ever.
            bits = (bits | (1 << received) - 1) & (1 << max(1, min(count, delivery.sent))) - 1
            # Without a provider, only the fate of the first frame tells where the rest may go.
            if count == delivery.count and self._is_taker(delivery, peer, attempt) and \
                    (delivery.holder or bits & 1 or not delivery.grounded):
                if delivery.whole and delivery.sent < count and delivery.path is peer:
                    # It has begun the new division, so it has not completed the one before.
                    delivery.whole = delivery.resent = False
                    delivery.first_at = now
                self._partial(delivery, peer, bits, attempt, delay, now)
                self._go_on(delivery, received + delivery.fragments_ahead(), bits)
        elif state == READY:
            if delivery.sequence is not None and delivery.number >= 0 and \
                    (first := delivery.sequence.first()).state == RESTING:
                self.transmitter.resend(first)
        elif state in (REFUSED, NOT_SEEN) and details and \
                (delivery.close_attempt(attempt) if attempt else state == REFUSED):
            if attempt == delivery.attempt:
                self.transmitter.arrived(delivery, 1, attempt, delay, now)
            if state == REFUSED:
                self._refused(delivery, peer, details[0], now)
            elif len(details) == WORD.size:
                self._not_seen(delivery, peer, WORD.unpack(details)[0] / 1_000, now)

    @staticmethod
    def _is_taker(delivery: Delivery, peer: Path, attempt: int) -> bool:
        """False: a report of fragments is from the receiver that had them before a redirect."""
        if not delivery.follows:
            return True
        if attempt and not delivery.open >> attempt & 1:
            delivery.left = delivery.left or peer.id
            return False
        if attempt or peer.id != delivery.left:
            delivery.taker = peer.id
        return delivery.taker in (b"", peer.id)

    def _held(self, delivery: Delivery, peer: Path, attempt: int, delay: float, now: float) -> None:
        sequence = delivery.sequence
        if sequence is None or delivery.number < 0:
            return
        self.transmitter.arrived(delivery, ALL, attempt, delay, now)
        if delivery.path is not peer:
            self.deliveries.pin(delivery, peer, now)
        delivery.whole, delivery.open = True, delivery.open | 1
        if sequence.first() is delivery:
            self.transmitter.rest(delivery, now, EARLY)
        else:
            self.transmitter.ground(delivery)
            delivery.state, delivery.again_at = EARLY, NEVER
        self.deliveries.admit(sequence, now)

    def _partial(self, delivery: Delivery, peer: Path, bits: int, attempt: int, delay: float | None,
                 now: float) -> None:
        if bits & ~delivery.arrived:
            self.deliveries.progress += 1
        self.transmitter.arrived(delivery, bits, attempt, delay, now)
        if delivery.path is not peer and not delivery.follows:
            self.deliveries.pin(delivery, peer, now)
        if delivery.sequence is not None:
            self.deliveries.admit(delivery.sequence, now)

    def _go_on(self, delivery: Delivery, limit: int, bits: int) -> None:
        """Sends more fragments. If nothing else is left to do, the receiver has lost some."""
        delivery.limit = max(delivery.limit, min(limit, delivery.count))
        if delivery.grounded or not (delivery.flying or delivery.lost or delivery.again or
                                     delivery.sent < delivery.limit):
            delivery.grounded, delivery.arrived = False, bits
            delivery.again = not bits & 1 and 0 not in delivery.flying
            delivery.lost = [index for index in range(delivery.sent - 1, 0, -1)
                             if not bits >> index & 1]
        delivery.code, delivery.wait = 0, 0.0
        self.transmitter.enqueue(delivery)

    def _basic(self, delivery: Delivery, report: BasicReport, peer: Path, now: float) -> None:
        self._heard(delivery, now)
        if delivery.state == IN_HAND:
            return
        if report.code:
            delivery.close_attempt(0)
            self._refused(delivery, peer, report.code, now)
        elif report.received >= delivery.count:
            self._taken(delivery, peer, 1, None, b"", now)
        elif self._is_taker(delivery, peer, 0):
            bits = (1 << min(report.received, max(1, delivery.sent))) - 1
            self._partial(delivery, peer, bits, 1, None, now)
            # Such a receiver also asks for fragments that are still on their way.
            young = now - peer.trip.smoothed
            for first, count in report.missing:
                for index in range(first, min(first + count, delivery.sent)):
                    if (sent := delivery.flying.get(index)) is not None and sent.at <= young:
                        self.transmitter.lose(sent, now)
                    self.transmitter.fill_gap(delivery, index, now)
            self._go_on(delivery, report.granted, bits)

    def _count_loss(self, delivery: Delivery) -> None:
        if (path := delivery.path) is not None:
            path.window.lost(delivery.first_number, path.next_number, path.trip)

    def _not_seen(self, delivery: Delivery, peer: Path, offered: float, now: float) -> None:
        if delivery.follows:
            self.transmitter.call(delivery, now)
        elif not delivery.holder and delivery.may_have_arrived():
            if delivery.search is None and delivery.repeat != REPEAT_NEVER:
                self._count_loss(delivery)
                self.transmitter.call(delivery, now)
                self.searches.start(delivery, peer.id, offered, now)
        elif delivery.repeat == REPEAT_NEVER and delivery.doubt:
            self.deliveries.fail(delivery, UNKNOWN_AGENT, now)
        else:
            if delivery.path is not peer:
                self.deliveries.pin(delivery, peer, now)
            delivery.open = 0
            self.transmitter.resend(delivery)

    def _refused(self, delivery: Delivery, peer: Path, code: int, now: float) -> None:
        path, sequence = delivery.path, delivery.sequence
        assert path is not None
        chosen = delivery.addressing != AGENT and not delivery.follows  # another one may take it
        if code == UNKNOWN_CAPABILITY and not delivery.holder and not delivery.named:
            path.named = True
            self.transmitter.resend(delivery)
        elif code not in (OVERLOADED, DRAINING) and not (code == UNKNOWN_CAPABILITY and chosen):
            self.deliveries.finish(delivery, refusal(code), now)
        elif chosen and delivery.holder and code != OVERLOADED and (
                delivery.number < 0 or sequence is not None and sequence.first() is delivery):
            # It has not begun this one or those behind it, and never will.
            leaving = [*sequence.open] if sequence and delivery.number >= 0 else [delivery]
            for each in leaving:
                each.doubt |= each.may_have_arrived()
                each.open = 0
            self.deliveries.redirect(leaving, peer, code, now)
        elif chosen and delivery.holder and sequence is None and not delivery.may_have_arrived() \
                and not delivery.careful:
            self.deliveries.redirect([delivery], peer, code, now)
        elif delivery.state != RESTING:
            delivery.code = code
            if delivery.holder and not delivery.follows:
                self._count_loss(delivery)
            if sequence is None or delivery.number < 0 or sequence.first() is delivery:
                self.transmitter.rest(delivery, now)
            else:
                self.transmitter.ground(delivery)
                delivery.state, delivery.again_at = RESTING, NEVER
                sequence.parked[delivery] = None
