# SPDX-License-Identifier: BSD-3-Clause
"""The providers that get a feed: who they are, and for which of them the sender waits."""
from __future__ import annotations

from collections.abc import Callable, Iterable

from .feed import (
    BURST_FRAMES, HAS_LEFT, KEEPS_UP, LAZY_SECONDS, LEAVE_BEHIND, LEAVES, LEFT_BEHIND, MS,
    OFFSET_BITS, QUIET_SECONDS, STRANGER, STRANGER_SECONDS, UNPLACED, WINDOW_FIRST, Member,
    next_message_at, spread_of)
from .feed_repairs import Account, Repairs, stamp_of
from .frame import NUMBERS, precedes
from .timers import NEVER

MEMBERS_MAX, ALL_MEMBERS_MAX = 16_384, 2**18  # of one feed, and of all
PAGE_PROVIDERS, ASKS_AT_ONCE, CALLS_MAX = 39, 64, 4
SOCKET_FRAMES = 128  # what the socket of a provider holds at least
REFRESH_SECONDS = 0.02  # for each page of the list
CHECK_LIST_SECONDS = 0.1  # while a member is in doubt
FORGET_SECONDS = 10.0  # a member that queries lack
TOLERATED = 0.05  # a wait of the others that is no debt
LATE_REVIEW = 0.05  # beyond that, the sender has stood still itself
ASK_MAX, ASK_LAGGARD_MAX, PATIENCE = 0.25, 2.0, 30.0
TRIP_MAX = 0.25


class Audience:
    """Of one feed. `start_query` begins a query, whose result goes to listed()."""

    def __init__(self, repairs: Repairs, start_query: Callable[[float], None], now: float) -> None:
        self.repairs, self.history = repairs, repairs.history
        self.start_query = start_query
        self.began_at = now
        self.members: dict[bytes, Member] = {}
        self.listing = self.has_list = False
        self.listing_at = self.listed_at = -NEVER  # the last query began; one last had a result
        self.listed_frames = 0  # that were sent before `listing_at`
        self.dense = 0  # frames since then that have followed another one closely
        self.run = 0  # frames since the last pause
        self.hurried = False  # the program waits until the feed is settled
        # What the last review has found.
        self.reviewed_at, self.review_at = now, NEVER
        self.limit = NEVER  # the number of the first frame that must wait
        self.slowest = NEVER  # the first frame that a member that keeps up lacks
        self.allowed = WINDOW_FIRST  # the least window of these members
        self.keeping_up = self.holding_back = self.strangers = 0
        self.strangers_at = -NEVER  # when the last one was listed
        self.has_laggards = True  # someone else may need the history
        self.unsettled = False  # a provider is still expected to confirm messages
        self._asks = 0  # in this review

    def _get(self, agent: bytes, now: float) -> Member | None:
        """Finds a member, or adds it as a stranger. None: there is no room."""
        outlet = self.history.outlet
        if agent not in self.members and len(self.members) < MEMBERS_MAX and \
                outlet.members < ALL_MEMBERS_MAX:
            self.members[agent] = Member(agent, now)
            outlet.members += 1
        return self.members.get(agent)

    # The list of providers.

    def refresh(self) -> float:
        """The time between two queries during a burst."""
        return REFRESH_SECONDS * (1 + len(self.members) // PAGE_PROVIDERS)

    def has_only_members(self) -> bool:
        return self.has_list and not self.strangers and bool(self.members)

    def knows_all(self, now: float) -> bool:
        """An earlier client that has joined since the last query could not read a pack."""
        return self.has_only_members() and now < self.listed_at + 3 * self.refresh()

    def list(self, age: float, now: float) -> None:
        """Starts a query, unless one runs or has begun within `age`."""
        if not self.listing and now >= self.listing_at + age:
            self.listing, self.listing_at = True, now
            self.listed_frames, self.dense = self.history.frames, 0
            self.start_query(now + LEAVE_BEHIND)

    def listed(self, providers: Iterable[bytes] | None, now: float) -> None:
        """None: the query has failed."""
        self.listing, self.review_at = False, min(self.review_at, now)
        if providers is None:
            return
        agents = {*providers} - {self.history.outlet.agent}
        if all([self._get(agent, now) for agent in sorted(agents)]):  # else nothing is packed
            self.listed_at = now
        self.has_list = True
        for member in [*self.members.values()]:
            member.listed = member.id in agents
            if member.listed:
                member.absent_at = NEVER
                continue
            if member.since < self.listing_at:
                member.absent_at = min(member.absent_at, now)
            if not member.follows() or now >= member.absent_at + FORGET_SECONDS:
                del self.members[member.id]
                self.history.outlet.members -= 1

    # Reports.

    def _beginning_for(self, offered_at: float) -> int:
        """Where a provider begins that does not know it: with the messages since it is one."""
        history = self.history
        if offered_at <= self.began_at:
            return 0
        if offered_at <= history.dropped_at:  # it has missed at least one
            return history.floor() - 1 >> OFFSET_BITS << OFFSET_BITS
        return next_message_at(history.start_of(history.frame_since(offered_at)))

    def _welcome(self, known: Member, incarnation: int, account: Account, came_at: float) -> Member:
        member = self.members[known.id] = Member(known.id, known.since)
        member.standing, member.incarnation, member.listed = KEEPS_UP, incarnation, known.listed
        if account.flags & UNPLACED:
            member.next = min(self._beginning_for(came_at - account.offered_ms * MS),
                              next_message_at(min(account.next, self.history.unsent)))
        return member

    @staticmethod
    def _note_trip(member: Member, seconds: float) -> None:
        """The least counts, since a member that has stood still answers late."""
        member.round_trip = min(max(seconds, 1e-6), member.round_trip or TRIP_MAX)

    def _take_account(self, member: Member, account: Account, now: float) -> None:
        history = self.history
        position = min(account.next, next_message_at(history.unsent))
        moved = not account.flags & UNPLACED and position > member.next
        if position < member.next and not (position ^ member.next) >> OFFSET_BITS and \
                account.gaps:  # it has begun a long message anew
            member.next, member.repaired, member.repeats = position, 0, 0
        if account.stamp:
            self._note_trip(member, (stamp_of(now) - account.stamp) % NUMBERS / 1e6)
            if member.repaired and not precedes(account.stamp, member.repaired_stamp):
                member.repaired = member.repeats = 0
                member.tries += 1
        member.longest, member.room = max(member.longest, account.longest), account.room
        if moved:
            member.next, member.was_behind, member.ask_at = position, False, now + MS
            member.stuck = member.wait = member.tries = member.longest = 0
            history.outlet.progress += 1
        member.stuck = min(member.stuck, LEAVE_BEHIND)  # it lives, so it is asked
        member.frame = history.frame_at(member.next)
        if moved and self.run >= BURST_FRAMES and member.frame > history.first_frame:
            self._note_trip(member, now - history.time_of(member.frame - 1))
        if member.standing == LEFT_BEHIND and member.absent_at == NEVER and member.room and \
                (moved or member.frame == history.frames) and (
                    member.debt < LEAVE_BEHIND / 2 or not self.keeping_up or
                    history.frames < member.frame + member.room):
            member.standing = KEEPS_UP
        if member.standing == KEEPS_UP:  # the history must stay until the next review
            self.slowest = min(self.slowest, member.frame)

    def report(self, frame_source: bytes, incarnation: int, account: Account, came_at: float,
               now: float) -> None:
        if (member := self._get(frame_source, now)) is None:
            return
        # A review takes time for each member, so a large audience has fewer of them.
        pause = 0.000_01 * len(self.members) if len(self.members) > 64 else 0.0
        self.review_at = min(self.review_at, max(now, self.reviewed_at + pause))
        if account.flags & LEAVES:
            member.standing = HAS_LEFT
            return
        if not member.follows() or member.incarnation != incarnation:
            member = self._welcome(member, incarnation, account, came_at)
        self._take_account(member, account, now)
        if not member.listed and member.next < self.history.unsent:
            self.list(self.refresh(), now)
        self.repairs.answer(member, account, self.has_only_members(), now)

    # The review.

    def _timeout(self, member: Member) -> float:
        return QUIET_SECONDS + 2 * member.round_trip + spread_of(len(self.members))

    def _ask_time(self, member: Member) -> float:
        """When one that lacks frames is asked. Outside of bursts it has time to report unasked."""
        history = self.history
        if member.must_answer or not history.first_frame <= member.frame < history.frames:
            return member.ask_at
        timeout = self._timeout(member)
        at = history.time_of(member.frame) + LAZY_SECONDS - QUIET_SECONDS + timeout
        if self.hurried and not history.queued:
            at = min(at, history.sent_at + MS)
        elif self.run >= BURST_FRAMES or history.queued:
            at = min(at, history.sent_at + timeout)
        return max(at, member.ask_at)

    def _ask_when_due(self, member: Member, at: float, now: float) -> bool:
        """False: it is not the time yet."""
        if now < at or self._asks == ASKS_AT_ONCE:
            self.review_at = min(self.review_at, max(at, now + MS))
            return False
        self._asks += 1
        self.repairs.ask(member, now)
        most = ASK_MAX if member.stuck < LEAVE_BEHIND else ASK_LAGGARD_MAX
        member.wait = max(min(2 * member.wait, most), self._timeout(member))
        member.ask_at = now + member.wait
        self.review_at = min(self.review_at, member.ask_at)
        return True

    def _review_stranger(self, member: Member, now: float) -> None:
        """An earlier client may give any frame to its program. So a stranger is called only after
        a long message, whose fragments that program has got as well."""
        may_overflow = self.history.frames > SOCKET_FRAMES
        until = member.since + (LEAVE_BEHIND if may_overflow else STRANGER_SECONDS)
        self.strangers += 1
        self.strangers_at, self.has_laggards = max(self.strangers_at, member.since), True
        if now < until:
            self.unsettled, self.review_at = True, min(self.review_at, until)
        if member.calls < CALLS_MAX and now < self.history.long_at + LEAVE_BEHIND:
            at = max(member.ask_at, member.since + 2 * self._timeout(member))
            member.calls += self._ask_when_due(member, at, now)

    def _keep_accounts(self, member: Member, behind: bool, others_wait: bool, elapsed: float,
                       now: float) -> None:
        """Counts the time for which a member is silent or holds the others back."""
        history = self.history
        member.stuck = member.stuck + elapsed if behind and member.was_behind else 0.0
        member.was_behind = behind
        waited = now - history.sent_at - (TOLERATED + self._timeout(member) - QUIET_SECONDS)
        if waited > 0 and others_wait and member.standing == KEEPS_UP and history.queued and \
                member.frame + min(self.repairs.window, member.room) <= history.frames:
            member.debt += min(elapsed, waited)
            member.standing = KEEPS_UP if member.debt < LEAVE_BEHIND else LEFT_BEHIND
        else:
            member.debt = max(0.0, member.debt - elapsed / 10)
        if member.stuck >= LEAVE_BEHIND or member.absent_at != NEVER:
            member.standing = LEFT_BEHIND

    def _review_member(self, member: Member, others_wait: bool, elapsed: float, now: float) -> None:
        history = self.history
        lacks = member.next < history.unsent
        behind = lacks or bool(history.queued and not member.room)
        member.frame = member.frame if lacks else history.frames
        self._keep_accounts(member, behind, others_wait, elapsed, now)
        if member.standing == KEEPS_UP:
            allowed = min(self.repairs.window, member.room)
            self.keeping_up += 1
            self.holding_back += member.frame + allowed <= history.frames
            self.allowed = min(self.allowed, max(allowed, 1))
            self.limit = min(self.limit, member.frame + allowed)
            self.slowest = min(self.slowest, member.frame)
        else:
            self.has_laggards |= lacks
        if (behind or member.must_answer) and member.stuck < PATIENCE:
            expected = member.stuck < LEAVE_BEHIND and member.absent_at == NEVER
            self.unsettled |= expected and lacks
            if self._ask_when_due(member, self._ask_time(member), now) and expected and \
                    member.stuck >= QUIET_SECONDS:
                self.list(max(CHECK_LIST_SECONDS, self.refresh()), now)

    def review(self, now: float) -> None:
        """Finds how far the feed may go, asks members, and leaves some behind."""
        slowest, others_wait = self.slowest, self.holding_back < self.keeping_up
        elapsed = max(0.0, min(now, self.review_at + LATE_REVIEW) - self.reviewed_at)
        self.reviewed_at = now
        self.review_at = self.limit = self.slowest = NEVER
        self.allowed = self.repairs.window
        self.keeping_up = self.holding_back = self.strangers = self._asks = 0
        self.has_laggards = not self.has_list
        self.unsettled = self.listing and not self.has_list
        for member in self.members.values():
            if member.standing == STRANGER:
                self._review_stranger(member, now)
            elif member.standing != HAS_LEFT:
                self._review_member(member, others_wait, elapsed, now)
        if slowest < self.slowest < NEVER:
            self.repairs.grow(int(self.slowest - slowest), self.allowed)
        self.hurried &= self.unsettled or bool(self.history.queued)
