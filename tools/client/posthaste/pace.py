# SPDX-License-Identifier: BSD-3-Clause
"""When an agent sends heartbeats, and when it repeats a request to its router."""
from __future__ import annotations

from collections.abc import Callable

from .booking import Booking
from .refusals import seconds_in
from .timers import NEVER, Random, jitter

TLV_HEARTBEAT = 50
HEARTBEAT_SECONDS = 1.0  # so that a restarted router is noticed soon; a third of a short lease
IDLE_SECONDS_MAX = 15.0  # between two heartbeats, whatever the router says
WORK_SECONDS = 3.0  # after its last work, an agent is idle
BEATS = 2  # times within an interval at which heartbeats leave; together they take half the CPU
TRIES = 4  # datagrams without an answer until another router is tried
TRY_SECONDS, TRY_SECONDS_MAX = 0.25, 1.0  # the wait doubles each time that all routers are silent
HELD_TRIES = 10  # of a register that the router may hold for 1.5 s, while it asks the id's holder
# A router that has said that it shuts down may be back soon, so it is asked more often for a while.
RESTART_SECONDS = 10.0
RESTART_TRY_SECONDS = 0.1
REFUSED_SECONDS = 0.5  # until a request is repeated that was refused for a while
CONFLICT_HEARTBEAT_SECONDS = 0.1  # at least, between two heartbeats that answer conflicts
CONFLICT_NOTICE_SECONDS = 1.0  # at least, between two conflicts that the program is told of


class Pace:
    """A crowded router tells its agents a longer interval. An idle agent then rests: it waits that
    long for its next heartbeat, and as long at a silent router. Work ends the rest at once."""

    def __init__(self, agent: bytes, booking: Booking, random: Random) -> None:
        self.booking = booking
        self.random = random
        self.share = int.from_bytes(agent[12:], "big") / 2**32  # of the idle interval; its phase
        self.phase = 0.0  # of the other heartbeats; the same for the agents of a process
        self.has_work: Callable[[], bool] = lambda: False  # that lasts without any frame
        self.stirred = False  # there was work since note_work()
        self.worked_at = -NEVER
        self.lease = NEVER  # seconds, as granted
        self.renewed_at = NEVER  # when the router last renewed it, at the earliest
        self.told = 0.0  # the interval for idle agents, by the last ack of a heartbeat
        self.beat_at = 0.0  # of the next heartbeat of an agent with work
        self.idle_at = 0.0  # one of the times at which the idle agent beats
        self.spread = 0.0  # the interval over which that time was spread; 0: there is none yet
        self.rests_from = NEVER  # with work, the next request would leave at this time
        self.restarts_until = 0.0  # a router shuts down, and may be back before this time
        self.silent = 0  # routers that have not answered, in a row
        self.asked_at = NEVER  # of the first copy of the request, until its first answer
        self.round_trip = 0.0  # to the router; the lesser of the last two, since frames get lost
        self.last_round_trip = NEVER
        self.conflict_heartbeat_at = self.conflict_notice_at = 0.0  # not before

    # Work.

    def note_work(self, now: float) -> float:
        """Returns when the next request leaves at the latest."""
        at, self.rests_from = self.rests_from, NEVER
        self.stirred, self.worked_at = False, now
        return at

    def is_idle(self, now: float) -> bool:
        return not self.stirred and now >= self.worked_at + WORK_SECONDS

    def _idle_interval(self) -> float:
        return min(self.told, self.lease / 3)

    def _may_rest(self, now: float) -> bool:
        return self._idle_interval() > HEARTBEAT_SECONDS and self.is_idle(now)

    # Heartbeats.

    def renewed(self, now: float) -> None:
        self.renewed_at = now - min(self.last_round_trip, self.lease)

    def may_have_lapsed(self, now: float) -> bool:
        return now > self.renewed_at + 0.7 * self.lease

    def take_interval(self, told: dict[int, bytes]) -> None:
        """From the ack of a heartbeat."""
        self.told = min(seconds_in(told, TLV_HEARTBEAT) or 0.0, IDLE_SECONDS_MAX)

    def plan_beat(self, may_rest: bool, now: float) -> float:
        """After an ack. Returns the time of the next heartbeat."""
        interval = min(HEARTBEAT_SECONDS, self.lease / 3)
        self.beat_at = now + interval - (now + interval - self.phase) % (interval / BEATS)
        return self.next_beat(now) if may_rest else self.beat_at

    def next_beat(self, now: float) -> float:
        """The times of an idle agent follow from each other, and not from the acks. So a router
        that answers many agents at once after a pause does not bring them into step."""
        if not self._may_rest(now):
            return self.beat_at
        interval = self._idle_interval()
        if interval > 1.25 * self.spread:
            self.idle_at, self.spread = now + self.share * interval, interval
        self.idle_at = now + interval - (now - self.idle_at) % interval
        self.rests_from = self.beat_at
        return self.idle_at

    def plan_restart(self, now: float) -> float:
        """The router has said that it shuts down. Returns when to ask it again."""
        self.restarts_until = now + RESTART_SECONDS
        self.beat_at = now + RESTART_TRY_SECONDS
        return self.next_beat(now)

    # Repetitions.

    def _pause(self, seconds: float, now: float) -> float:
        hurries = now < self.restarts_until and not self._may_rest(now)
        return RESTART_TRY_SECONDS if hurries else seconds

    def _is_crowded(self) -> bool:
        return self.told > HEARTBEAT_SECONDS or self.booking.refusal is not None

    def held_tries(self) -> int:
        """They take 2.5 s in either case."""
        return TRIES if self._is_crowded() else HELD_TRIES

    def plan_try(self, tries: int, held: bool, routers: int, now: float, exact: bool) -> float:
        """A request leaves for the `tries`-th time. Returns when its answer is overdue."""
        if self.has_work():
            self.worked_at = now
        least = 1.5 * self.round_trip
        doubled = TRY_SECONDS * 2.0**min(self.silent // routers, 8)
        wait = self._pause(min(doubled, TRY_SECONDS_MAX), now)
        if held:
            wait = TRY_SECONDS * (tries if self._is_crowded() else 1)
        at = now + max(wait if exact else jitter(wait, self.random), least)
        self.rests_from = NEVER
        longest = min(doubled, self._idle_interval() / routers)
        if not held and longest > TRY_SECONDS_MAX and self.is_idle(now):
            self.rests_from, at = at, now + max(jitter(longest, self.random), least)
        return at

    def plan_refused(self, now: float) -> float:
        """After a refusal that ends by itself, and names no time."""
        return now + jitter(self._pause(REFUSED_SECONDS, now), self.random)

    def answered(self, held: bool, now: float) -> None:
        """held: the router may have kept the request for a while."""
        self.silent, self.rests_from = 0, NEVER
        if self.asked_at <= now and (not held or self.last_round_trip == NEVER):
            self.round_trip = min(now - self.asked_at, self.last_round_trip)
            self.last_round_trip = now - self.asked_at
        self.asked_at = NEVER

    # Conflicts.

    def answers_conflict(self, now: float) -> bool:
        """Whether this one gets a heartbeat."""
        if is_due := now >= self.conflict_heartbeat_at:
            self.conflict_heartbeat_at = now + CONFLICT_HEARTBEAT_SECONDS
        return is_due

    def tells_conflict(self, now: float) -> bool:
        """Whether the program is told of this one."""
        if is_due := now >= self.conflict_notice_at:
            self.conflict_notice_at = now + CONFLICT_NOTICE_SECONDS
        return is_due
