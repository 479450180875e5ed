# SPDX-License-Identifier: BSD-3-Clause
"""The time that a full router has named for an agent's register."""
from __future__ import annotations

from posthaste_client import ERROR

from .errors import Refused
from .frame import OVERLOADED, RATE_LIMITED, Frame
from .refusals import seconds_in, told_in
from .timers import Random, share_of

TLV_RETRY = 51
RETRY_SECONDS_MIN, RETRY_SECONDS_MAX = 0.02, 30.0
RETRY_JITTER_MAX = 0.25  # seconds that are added to a wait, and at most an eighth of it
LONG_SECONDS = 1.0  # a longer wait would delay the notice of a dead router


class Booking:
    """If the wait is long, an agent that needs a router may first ask its other ones. It does so
    once, and keeps the earliest time. All of this ends when it is registered."""

    def __init__(self) -> None:
        self.router = 0
        self.at = 0.0  # not before
        self.refusal: Refused | None = None  # the last one that has named a time
        self.times = 0  # that the router which is asked has named
        self.waits = False  # a register will leave then
        self.toured = False  # the other routers were asked

    def take(self, router: int, at: float, refusal: Refused, now: float) -> bool:
        """False: the wait is long, and another router has named an earlier time."""
        self.refusal = refusal
        self.times += 1
        if router != self.router and now < self.at <= at and is_long_wait(at, now):
            return False
        self.router, self.at, self.waits = router, at, True
        return True

    def holds_back(self, router: int, now: float) -> bool:
        """Whether a register to this router must wait."""
        self.waits = router == self.router and now < self.at
        return self.waits

    def begins_tour(self, now: float) -> bool:
        begins = not self.toured and is_long_wait(self.at, now)
        self.toured |= begins
        return begins

    def cancel(self, router: int) -> None:
        """This router is silent. If it starts anew, its time means nothing."""
        if router == self.router:
            self.at = 0.0

    def end(self) -> None:
        self.at, self.refusal, self.waits, self.toured = 0.0, None, False, False
        self.times = 0


def is_long_wait(at: float, now: float) -> bool:
    return at > now + LONG_SECONDS


def retry_at_of(frame: Frame, random: Random, now: float) -> float:
    """When the router wants to be asked again. 0: its answer names no time."""
    if frame.type != ERROR or frame.performative not in (RATE_LIMITED, OVERLOADED) or \
            (wait := seconds_in(told_in(frame), TLV_RETRY)) is None:
        return 0.0
    wait = min(max(wait, RETRY_SECONDS_MIN), RETRY_SECONDS_MAX)
    return now + wait + share_of(min(wait / 8, RETRY_JITTER_MAX), random)
