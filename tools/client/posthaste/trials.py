# SPDX-License-Identifier: BSD-3-Clause
"""When a registered agent asks another router of its list whether it should move there."""
from __future__ import annotations

from .timers import NEVER, Random, jitter, share_of

TLV_CONDITION = 49
WELL, NO_MOVES, CUT_OFF = range(3)  # what a router says of itself
PAUSE_SECONDS = 3.0  # between two rounds
PAUSE_SECONDS_MAX = 12.0  # it doubles whenever a router is left soon after the return to it
SOON_SECONDS = 10.0
SPREAD = 4  # seconds by which a round may be later, for each second of the told interval above one
REFUSED_PAUSE_SECONDS = 30.0  # after a router that was well has not taken the agent


class Trials:
    """An agent at a router that is well asks those before it in the list. An agent at a router
    that is cut off asks all others. One is asked after each heartbeat, until a round is over.

    The more agents a router has, the longer is the interval that it tells them. Their rounds
    spread by it, so that they do not all return to another router at once."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.condition = WELL  # of the agent's router
        self.pause = PAUSE_SECONDS
        self.round_at = 0.0  # not before
        self.is_spread = False  # that time has its random part
        self.full = 0  # the router that has named a time
        self.full_until = 0.0
        self.returned_at = -NEVER
        self.next = 0  # index of the router to ask
        self.left = 0  # routers of this round

    def choose(self, condition: int, urgent: bool, joined: int, routers: int, told: float,
               now: float) -> int | None:
        """After the ack of a heartbeat. urgent: the router knows of a better one. told: its
        interval for idle agents."""
        before, self.condition = self.condition, condition
        count = routers - 1 if condition == CUT_OFF else joined if condition == WELL else 0
        if condition != before:
            self.left = 0
        if not self.left and now >= self.round_at and condition == WELL and told > 1 and \
                count and not self.is_spread:
            self.round_at, self.is_spread = now + share_of(SPREAD * (told - 1), self.random), True
        if not self.left and (now >= self.round_at or urgent or condition == CUT_OFF != before):
            self.round_at = now + jitter(self.pause, self.random)
            self.next, self.left, self.is_spread = 0, count, False
        self.left = min(self.left, max(0, count - self.next))
        while self.left:
            self.left -= 1
            self.next += 1
            router = self.next - 1 if self.next <= joined else self.next
            if router != self.full or now >= self.full_until:
                return router
        return None

    def is_better(self, condition: int | None) -> bool:
        """For the answer of the router that was asked. None: it is too old to say."""
        return condition == WELL or condition == NO_MOVES and self.condition == CUT_OFF

    def moved(self, returned: bool, now: float) -> None:
        """The agent has registered at another router. returned: at one before the last."""
        if returned:
            self.returned_at = now
        elif now < self.returned_at + SOON_SECONDS:
            self.pause = min(2 * self.pause, PAUSE_SECONDS_MAX)
        else:
            self.pause = PAUSE_SECONDS
        self.condition, self.left, self.round_at = WELL, 0, now + self.pause
        self.is_spread = False

    def failed(self, now: float) -> None:
        """A router that seemed better has not taken the agent."""
        self.round_at = now + REFUSED_PAUSE_SECONDS

    def postpone(self, router: int, at: float) -> None:
        """A router that was asked has named a time. The next round begins then."""
        self.full, self.full_until = router, at
        self.round_at, self.is_spread = at, True


def condition_in(told: dict[int, bytes]) -> int | None:
    value = told.get(TLV_CONDITION, b"")
    return value[0] if len(value) == 1 else None
