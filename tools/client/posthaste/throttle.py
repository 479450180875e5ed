# SPDX-License-Identifier: BSD-3-Clause
"""The pause that an agent makes after its router has answered a message with rate-limited."""
from __future__ import annotations

from typing import TYPE_CHECKING

from .booking import TLV_RETRY
from .delivery import EARLY, IN_HAND, Delivery
from .errors import NoAnswer, RateLimited
from .frame import PROBE, Frame
from .path import Path
from .refusals import seconds_in, told_in
from .timers import NEVER

if TYPE_CHECKING:
    from .transmitting import Transmitter

PAUSE_SECONDS = 0.05  # if the error names no time
PAUSE_MAX = 1.0  # a reload may lift the limit, so the router is asked again
RECENT_SECONDS = 1.0  # after a pause; for so long the limit explains a loss or a timeout
YIELD_SECONDS = 0.001  # by which a refused path begins after those that have only waited


class Throttle:
    """A limit is for the whole agent, so all its windows and feeds pause."""

    def __init__(self) -> None:
        self.until = -NEVER

    def pause(self, error: Frame, now: float) -> None:
        wait = seconds_in(told_in(error), TLV_RETRY) or PAUSE_SECONDS
        self.until = max(self.until, now + min(wait, PAUSE_MAX))

    def is_recent(self, now: float) -> bool:
        return now < self.until + RECENT_SECONDS

    def retry(self, transmitter: Transmitter, delivery: Delivery, path: Path, now: float) -> None:
        """A frame of the message was refused. It is sent again after the pause."""
        delivery.limited = True
        path.paced_until = max(path.paced_until, self.until + YIELD_SECONDS)
        if delivery.count == 1 or not delivery.arrived & 1 or not delivery.holder or \
                delivery.grounded:
            transmitter.resend(delivery, first=False)
            return
        # A copy of the first frame could use up all the room that a low limit leaves.
        for _, sent in sorted(delivery.flying.items(), reverse=True):
            transmitter.lose(sent, now)
        if delivery.lost:
            delivery.again = False

    def explains(self, delivery: Delivery, path: Path, now: float) -> bool:
        """Whether the limit is why the message has not arrived by its deadline."""
        if not self.is_recent(now) or path.code or delivery.flags & PROBE:
            return False
        return delivery.state == EARLY or delivery.state != IN_HAND and (
            delivery.limited or delivery.delivered() is False)

    def timeout(self, text: str, now: float) -> NoAnswer:
        """The error for a call that has waited for other messages of this agent."""
        return RateLimited(f"{text}: {RateLimited.REASON}") if self.is_recent(now) else \
            NoAnswer(text)
