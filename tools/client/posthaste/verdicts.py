# SPDX-License-Identifier: BSD-3-Clause
"""What a sender does when a router drops or redirects one message, or must search it again."""
from __future__ import annotations

from .batch_cutting import Cutter
from .delivery import EARLY, RESTING, Delivery, ignore
from .frame import (
    ANSWERS, ATTEMPT_MAX, FINAL, FIRST_FRAGMENTS, OVERLOADED, PACKED, PROBE, REDIRECT,
    TLV_BEGIN_AGAIN, TLV_STANDING, TLV_STRUCK, UNAUTHORISED, UNREACHABLE, UNSETTLED, Frame)
from .path import Path
from .refusals import reason_of, seconds_in, told_in
from .sending import ABSENT, Deliveries
from .striking import Striker

FRAGMENT_BYTES_MIN = 64  # a report about such fragments still fits one of them
ABSENT_WAIT = 0.08  # the pauses up to this one last as long as the news of a registration
COPY_SECONDS = 3.0  # of silence, for the copy of a redirected answer


class Verdicts:
    def __init__(self, deliveries: Deliveries, cutter: Cutter) -> None:
        self.deliveries = deliveries
        self.transmitter = deliveries.transmitter
        self.cutter = cutter
        self.striker = Striker(deliveries, cutter)

    def error(self, delivery: Delivery, path: Path, frame: Frame, now: float) -> bool:
        """Takes a router's error. False: it is no verdict, and is handled like any other."""
        code, told = frame.performative, told_in(frame)
        is_verdict = frame.flags & FINAL or code == REDIRECT
        again = code == OVERLOADED and TLV_BEGIN_AGAIN in told and delivery.count > 1
        if not (is_verdict or again or delivery.follows and code in ABSENT):
            return False
        if code == REDIRECT and (delivery.follows or delivery.flags & PROBE) or \
                TLV_STRUCK in told and not delivery.flags & PACKED or \
                not self._close_copy(delivery, path, frame):
            return True
        if is_verdict:
            self._close_other_copies(delivery, path, frame, seconds_in(told, TLV_STANDING), now)
            self._obey(delivery, path, frame, told.get(TLV_STRUCK), now)
        elif again:
            self._begin_again(delivery, path, frame, now)
        elif delivery.wait >= ABSENT_WAIT and not frame.flags & (UNREACHABLE | UNSETTLED):
            # The policy's capability has no provider. That says nothing about the path.
            self.deliveries.fail(delivery, code, now, reason_of(frame))
        elif delivery.state != RESTING:
            delivery.code = code
            self.transmitter.rest(delivery, now)
        return True

    @staticmethod
    def _close_copy(delivery: Delivery, path: Path, frame: Frame) -> bool:
        """False: the error is an old one, or about another message that had these ids."""
        if frame.attempt:
            return delivery.close_attempt(frame.attempt)
        return delivery.count > 1 or \
            path.basic and not delivery.flags & PACKED and delivery.close_attempt(0)

    def _close_other_copies(self, delivery: Delivery, path: Path, frame: Frame,
                            standing: float | None, now: float) -> None:
        """Later copies get the same verdict. So have earlier ones that came while the router's
        policies were `standing`."""
        attempt = frame.attempt
        while attempt not in (0, delivery.attempt):
            attempt = attempt + 1 if attempt < ATTEMPT_MAX else 2
            delivery.close_attempt(attempt)
        only_copy = not frame.attempt and delivery.count > 1 and not delivery.resent and \
            not path.basic
        all_judged = standing is not None and \
            delivery.first_at > max(0.0, now - standing, self.deliveries.registration.joined_at)
        if delivery.state != EARLY and (frame.attempt == 1 or only_copy or all_judged):
            delivery.open = 0

    def _obey(self, delivery: Delivery, path: Path, frame: Frame, struck: bytes | None,
              now: float) -> None:
        code = frame.performative
        if delivery.flags & PACKED and code in (UNAUTHORISED, REDIRECT):
            if struck is None:
                self.striker.scatter(delivery, path, frame, now)
            else:
                self.striker.strike(delivery, struck, reason_of(frame), now)
            return
        if code == REDIRECT and delivery.performative in ANSWERS and not delivery.once:
            self._divert_answer(delivery, now)
            code = UNAUTHORISED
        if code == REDIRECT:
            self._follow(delivery, path, now)
            return
        if delivery.arrived or not frame.attempt:  # so some fragments have passed
            self.deliveries.release(delivery, delivery.holder, now)
        self.deliveries.fail(delivery, code, now, reason_of(frame))

    def _divert_answer(self, answer: Delivery, now: float) -> None:
        """The caller gets a failure with the answer's ids, so a copy follows the redirect."""
        copy = Delivery(answer.destination, answer.data, answer.conversation,
                        self.deliveries.next_message(), answer.performative, now + COPY_SECONDS,
                        ignore)
        copy.headers, copy.patience, copy.once = answer.headers, COPY_SECONDS, True
        self.deliveries.start(copy, now)

    def _follow(self, delivery: Delivery, path: Path, now: float) -> None:
        """Sends the message again from its start, outside of its conversation's order."""
        if delivery.search is not None:
            delivery.search.end()
        self.deliveries.detach(delivery, now)
        self.cutter.dismiss_lead(delivery, now)
        delivery.doubt |= delivery.may_have_arrived()
        self.transmitter.resend(delivery)
        if delivery.count > 1:
            self.transmitter.divide(delivery, path, now)
        delivery.limit = min(delivery.limit, FIRST_FRAGMENTS)
        delivery.open = delivery.sent = 0
        delivery.whole = delivery.grounded = False
        delivery.follows, delivery.wait = True, 0.0
        delivery.taker, delivery.left = b"", delivery.holder

    def _begin_again(self, delivery: Delivery, path: Path, frame: Frame, now: float) -> None:
        """Only the first fragment leaves until a report comes. Meanwhile the errors for other
        fragments are about the division before."""
        if delivery.grounded and not frame.attempt:
            return
        each = (len(delivery.payload) - 1) // delivery.count  # gives a higher count
        if each < FRAGMENT_BYTES_MIN:
            self.transmitter.rest(delivery, now)
            return
        delivery.resent = delivery.may_have_arrived()
        delivery.open = int(delivery.resent)
        self.transmitter.resend(delivery)
        delivery.fragment_bytes = each
        self.transmitter.divide(delivery, path, now)
