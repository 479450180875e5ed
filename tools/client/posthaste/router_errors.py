# SPDX-License-Identifier: BSD-3-Clause
"""What the errors of routers mean for the messages on their way."""
from __future__ import annotations

from posthaste_client import AGENT

from .batch_cutting import Cutter
from .delivery import CALLING, EARLY, IN_HAND, REPEAT_NEVER, RESTING, SENDING, WAITING, Delivery
from .frame import (
    ANSWERS, DATAGRAM_MIN, DATAGRAM_SMALL, EXTENDED, MALFORMED, NO_PROVIDER, OVERLOADED, PROBE,
    RATE_LIMITED, TLV_LIMIT, TOO_LARGE, TRANSIENT, UNKNOWN_CAPABILITY, UNREACHABLE, UNSETTLED,
    Frame, read_tlvs)
from .path import Path
from .refusals import reason_of
from .search import Searches
from .sending import ABSENT, Deliveries
from .timers import NEVER
from .verdicts import Verdicts

GRACE_SECONDS = 0.15  # for the news of a registration to reach all routers
ANSWER_GRACE_SECONDS = 1.0  # the request of a new process may be faster than that news
SILENT_TIMEOUTS = 2  # an agent that deregisters reports until then
STALE_SECONDS = 0.2  # errors may come so late after the frames that they are about


def limit_of(frame: Frame) -> int:
    """The longest datagram that fits, after the error too-large. Raises Malformed."""
    value = read_tlvs(frame.payload).get(TLV_LIMIT, b"")
    return int.from_bytes(value, "big") if len(value) == 2 else DATAGRAM_SMALL


class RouterErrors:
    def __init__(self, deliveries: Deliveries, searches: Searches, cutter: Cutter) -> None:
        self.cutter = cutter
        self.deliveries = deliveries
        self.transmitter = deliveries.transmitter
        self.searches = searches
        self.verdicts = Verdicts(deliveries, cutter)

    def frame(self, frame: Frame, now: float) -> None:
        if frame.performative == RATE_LIMITED:
            self.transmitter.throttle.pause(frame, now)
        delivery = self.deliveries.open.get((frame.conversation, frame.message))
        if delivery is None and frame.performative == TOO_LARGE:
            self.transmitter.sizes.refused(frame, limit_of(frame), now)
        # An error does not name the destination, so it could be about any with these ids.
        if delivery is None or delivery.same is not None or delivery.state in (WAITING, IN_HAND):
            return
        path, code = delivery.path, frame.performative
        assert path is not None
        if self.verdicts.error(delivery, path, frame, now):
            return
        if delivery.batched and code == MALFORMED:  # else it is about the pack in which it was
            if delivery.records:
                delivery.close_attempt(frame.attempt)
                self.cutter.unpack(delivery, path, frame, now)
            return
        if frame.attempt:
            if not delivery.close_attempt(frame.attempt):
                return
        elif delivery.resent and not delivery.holder and frame.flags & EXTENDED:
            return  # about a fragment to a provider that it has left
        elif not delivery.resent and not delivery.close_attempt(0):
            return  # with `resent` it may be about a later fragment
        if code not in (*TRANSIENT, *ABSENT, TOO_LARGE):
            self.deliveries.fail(delivery, code, now, reason_of(frame))
        elif code == TOO_LARGE:
            self._too_large(delivery, path, frame, now)
        elif code in ABSENT:
            self._absent(delivery, path, frame, now)
        elif delivery.state not in (RESTING, CALLING, EARLY):
            if code in (OVERLOADED, RATE_LIMITED):
                path.window.lost(delivery.first_number, path.next_number, path.trip)
            delivery.code = code
            if code == RATE_LIMITED:
                self.transmitter.throttle.retry(self.transmitter, delivery, path, now)
            else:
                self.transmitter.rest(delivery, now)

    def _too_large(self, delivery: Delivery, path: Path, frame: Frame, now: float) -> None:
        transmitter, sizes = self.transmitter, self.transmitter.sizes
        sizes.lower(path, limit_of(frame), now)
        fits = 0 < delivery.fragment_bytes <= transmitter.fragment_bytes(delivery, path)
        if fits and now - delivery.divided_at <= STALE_SECONDS:
            if delivery.state != RESTING:
                transmitter.rest(delivery, now)
        elif fits and sizes.of(path) <= DATAGRAM_MIN:
            self.deliveries.fail(delivery, TOO_LARGE, now, reason_of(frame))
        else:
            if fits:  # the router has not told the limit, or does not know it
                sizes.lower(path, DATAGRAM_SMALL if sizes.of(path) > DATAGRAM_SMALL else 0, now)
            transmitter.resend(delivery)
            transmitter.divide(delivery, path, now)

    def _absent(self, delivery: Delivery, path: Path, frame: Frame, now: float) -> None:
        """The router does not find the destination. One message tries again for all."""
        code, extended = frame.performative, bool(frame.flags & EXTENDED)
        if code == UNKNOWN_CAPABILITY and not delivery.holder and not delivery.named:
            path.named = True
            self.transmitter.resend(delivery)
            return
        if path.scout is None:
            path.scout, path.denied_at, path.scout_wait = delivery, NEVER, 0.0
        if not path.code:
            path.lapsed = bool(delivery.holder) and self._was_silent(path, now)
        if path.scout is delivery:
            delivery.wait = path.scout_wait
            self.transmitter.rest(delivery, now, CALLING)
            path.scout_wait = delivery.wait
        elif delivery.state != EARLY:
            self.transmitter.resend(delivery)
        path.code, path.unreachable = code, bool(frame.flags & UNREACHABLE)
        if frame.flags & (UNREACHABLE | UNSETTLED) or \
                not extended and self.deliveries.registration.is_unsettled(now):
            path.denied_at = NEVER
            return
        path.denied_at = min(path.denied_at, now)
        stopped = code == NO_PROVIDER and bool(delivery.holder)
        next_error_at = path.scout.again_at + self.deliveries.registration.pace.round_trip
        if stopped or not extended and delivery.count == 1 or \
                path.scout is delivery and next_error_at > path.denied_at + GRACE_SECONDS:
            self._verdict(path, code, stopped or extended and not path.lapsed, now)

    def _was_silent(self, path: Path, now: float) -> bool:
        """A sender that has stood still cannot tell. It assumes so if a second provider could
        otherwise get a message."""
        return path.timeouts >= SILENT_TIMEOUTS or self.deliveries.has_stalled(now) and any(
            each.asks or each.addressing != AGENT and each.may_have_arrived() and
            each.is_repeatable() for each in path.deliveries)

    def _verdict(self, path: Path, code: int, sure: bool, now: float) -> None:
        """The destination does not exist. Not `sure`: it may only have lost its lease, or the
        router says the same of one that it cannot reach."""
        failed, moved = [], []
        path.gone = sure
        young = now - self.transmitter.timeout(path)
        keeps_answers = not self.deliveries.closing and now < path.denied_at + ANSWER_GRACE_SECONDS
        for delivery in [*path.deliveries]:
            if keeps_answers and delivery.performative in ANSWERS and not delivery.flags & PROBE:
                continue
            uncertain = delivery.may_have_arrived() and not delivery.flags & PROBE
            chosen = delivery.holder and delivery.addressing != AGENT
            if not chosen and delivery.state == SENDING and delivery.open and \
                    delivery.first_at > young:
                continue  # its own error will tell that it was not delivered
            if not delivery.holder and uncertain:
                if delivery.search is None and delivery.repeat != REPEAT_NEVER:
                    self.searches.start(delivery, b"", 0.0, now)
            elif not sure and delivery.holder and (path.lapsed or not delivery.asks) and (
                    uncertain or delivery.performative in ANSWERS and not self.deliveries.closing):
                continue
            elif chosen:
                moved.append(delivery)
            else:
                failed.append(delivery)
        if not sure:  # a sequence moves as a whole
            moved = [each for each in moved if each.sequence is None or
                     not any(other.may_have_arrived() for other in each.sequence.open)]
        sequences = {each.sequence: None for each in failed if each.sequence is not None}
        waiting = [each for sequence in sequences for each in sequence.waiting]
        self.deliveries.redirect(moved, path, code, now)
        for delivery in reversed(failed + waiting):
            self.deliveries.fail(delivery, code, now)
