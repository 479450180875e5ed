# SPDX-License-Identifier: BSD-3-Clause
"""When a registered agent asks another router of its list whether it should move there."""
from __future__ import annotations

from .timers import NEVER, Random, jitter

TLV_CONDITION = 49
WELL, NO_MOVES, CUT_OFF = range(3)  # what a router says of itself
PAUSE_SECONDS = 3.0  # between two rounds
PAUSE_SECONDS_MAX = 12.0  # it doubles whenever a router is left soon after the return to it
SOON_SECONDS = 10.0
REFUSED_PAUSE_SECONDS = 30.0  # after a router that was well has not taken the agent


class Trials:
    """An agent at a router that is well asks those before it in the list. An agent at a router
    that is cut off asks all others. One is asked after each heartbeat, until a round is over."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.condition = WELL  # of the agent's router
        self.pause = PAUSE_SECONDS
        self.round_at = 0.0  # not before
        self.returned_at = -NEVER
        self.next = 0  # index of the router to ask
        self.left = 0  # routers of this round

    def choose(self, condition: int, urgent: bool, joined: int, routers: int,
               now: float) -> int | None:
        """After the ack of a heartbeat. urgent: the router knows of a better one."""
        before, self.condition = self.condition, condition
        count = routers - 1 if condition == CUT_OFF else joined if condition == WELL else 0
        if condition != before:
            self.left = 0
        if not self.left and (now >= self.round_at or urgent or condition == CUT_OFF != before):
            self.round_at = now + jitter(self.pause, self.random)
            self.next, self.left = 0, count
        self.left = min(self.left, max(0, count - self.next))
        if not self.left:
            return None
        self.left -= 1
        self.next += 1
        return self.next - 1 if self.next <= joined else self.next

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

    def failed(self, now: float) -> None:
        """A router that seemed better has not taken the agent."""
        self.round_at = now + REFUSED_PAUSE_SECONDS
