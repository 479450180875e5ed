# SPDX-License-Identifier: BSD-3-Clause
"""What the providers report of a feed, and the repetitions for each of them."""
from __future__ import annotations

from typing import NamedTuple

from posthaste_client import ERROR_NAMES, HEADER_BYTES

from .feed import (
    ATTEMPT_BITS, GAP, KEEPS_UP, MS, NOWHERE, OF_FEED, OFFSET_BITS, PROGRESS, QUIET_SECONDS,
    REPEATS_ONE, STATUS, STRANGER, TLV_STATUS, UNPLACED, WINDOW_FIRST, WINDOW_MAX, WINDOW_MIN,
    Member, position_of, tlv)
from .feed_history import STRUCK, SUSPECT, Cut, History
from .frame import (
    DATAGRAM_MIN, DATAGRAM_SMALL, FINAL, INFORM, NUMBERS, OVERLOADED, PROBE, TLV_BEGIN_AGAIN,
    TLV_LIMIT, TOO_LARGE, Frame, padded, read_tlvs)
from .timers import NEVER

# Rounds without progress, in which the member has answered.
TRIES_SUSPECT = 2  # then the messages go one by one, and sizes are tried
TRIES_NARROW = 6  # then the size goes down, if no status of that size has arrived
TRIES_MAX = 12  # then the message is given up for this member
ROUND_SECONDS = 0.005  # between such rounds
SHARED_SECONDS = 0.002
RAISE_SECONDS = 60.0
AFTER_OLD_ROUTER, AFTER_POLICY = 60.0, 10.0  # seconds without packs
MALFORMED = ERROR_NAMES.index("malformed")


class Account(NamedTuple):
    """What a report says."""
    flags: int
    next: int
    room: int
    offered_ms: int
    stamp: int
    longest: int
    gaps: list[tuple[int, ...]]

    @classmethod
    def read(cls, value: bytes) -> Account:
        flags, position, room, offered_ms, stamp, longest = PROGRESS.unpack_from(value)
        gaps = [GAP.unpack_from(value, at)
                for at in range(PROGRESS.size, len(value) - GAP.size + 1, GAP.size)]
        return cls(flags, position, room, offered_ms, stamp, longest, gaps)


def stamp_of(now: float) -> int:
    """Never 0."""
    return round(now * 1e6) % NUMBERS | 1


class Repairs:
    """Of one feed. It also keeps the window, which losses shrink."""

    def __init__(self, history: History, conversation: int) -> None:
        self.history = history
        self.conversation = conversation  # of messages that name none
        self.window, self.growth = WINDOW_FIRST, 0
        self.recovery = 0  # losses before this position have shrunk the window; 0: none has
        self.raise_at = NEVER
        self.packs_at = 0.0  # a router has refused a pack, so none is sent before
        # A router of an earlier release is on the way. Repetitions then go to all.
        self.old_router_until = 0.0
        self._shared, self._shared_at = range(0), 0.0  # the last ones of them

    def grow(self, confirmed: int, allowed: int) -> None:
        more, self.growth = divmod(self.growth + min(confirmed, WINDOW_MAX),
                                   8 if self.recovery else 1)
        self.window = min(self.window + more, max(self.window, 2 * allowed), WINDOW_MAX)

    def _send_status(self, member: Member, floor: int, top: int, stamp: int, size: int) -> None:
        history = self.history
        tlvs = history.name_tlv + tlv(TLV_STATUS, STATUS.pack(
            member.next if member.standing != STRANGER else NOWHERE, floor, top, stamp, size))
        padding = max(0, size - HEADER_BYTES - history.outlet.tag_room() - padded(tlvs))
        history.outlet.emit(Frame(
            member.id, history.outlet.agent, bytes(padding), performative=INFORM,
            flags=OF_FEED | PROBE, conversation=self.conversation, message=history.ids,
            tlvs=tlvs).encode())

    def ask(self, member: Member, now: float, size: int = 0) -> None:
        """Sends a status, which the member answers. `size`: of its datagram; 0: it is not padded.
        It may overtake the last frames in a router, so it leaves them out."""
        history = self.history
        top = history.start_of(history.frame_since(now - 0.999 * MS))
        self._send_status(member, history.floor(), top, stamp_of(now), size)

    def end(self, member: Member) -> None:
        """The last status of a feed."""
        end = self.history.count << OFFSET_BITS
        if member.follows() and member.next < end:
            self._send_status(member, end, end, 0, 0)

    def _lower_size(self, size: int, now: float) -> None:
        if max(size, DATAGRAM_MIN) < self.history.size:
            self.history.size, self.raise_at = max(size, DATAGRAM_MIN), now + RAISE_SECONDS

    def _try_otherwise(self, member: Member, now: float) -> None:
        """The member has answered a round, but still lacks the same message. A policy may take it
        away without an error, or the path is narrow. Only the latter is a reason to divide it."""
        history = self.history
        if member.tries == TRIES_NARROW and max(member.longest, DATAGRAM_MIN) < history.size:
            self._lower_size(member.longest, now)
            member.tries = member.longest = 0
        elif member.tries >= TRIES_MAX:
            member.repaired = history.void(member.next, member.id)
        elif member.tries >= TRIES_SUSPECT:
            history.mark(member.next, SUSPECT)
            if member.longest < history.size:
                self.ask(member, now, history.size)
            if member.longest < DATAGRAM_SMALL < history.size:
                self.ask(member, now, DATAGRAM_SMALL)

    def _repeat_via_all(self, position: int, cut: Cut, only_members: bool, now: float) -> int:
        """A router of an earlier release would let a frame to an id pass the policies of the
        capability, so it is made to refuse such frames. One repetition to all serves the members
        that lack the same. An earlier client would take it for a new message, so then the member
        must do without."""
        recent = now < self._shared_at + SHARED_SECONDS
        if not only_members:
            return self.history.void(position, cut.member)
        if recent and position in self._shared:
            return min(self._shared.stop, cut.until)
        if not recent or position != self._shared.stop:
            self._shared, self._shared_at = range(position, position), now
        self._shared = range(self._shared.start, self.history.cut(position, cut))
        return self._shared.stop

    def _repeat_gap(self, member: Member, gap: tuple[int, ...], only_members: bool,
                    now: float) -> None:
        history = self.history
        position = max(gap[0], member.repaired, member.next, history.floor())
        cut = Cut(member.id, min(gap[1], history.unsent), now >= self.packs_at, history.size,
                  via_all=now < self.old_router_until)
        if member.standing == KEEPS_UP and self.recovery <= position < cut.until:
            self.window = max(WINDOW_MIN, min(self.window, member.room) * 7 // 10)
            self.recovery = history.unsent
        while position < cut.until and member.repeats < min(self.window, member.room):
            position = member.repaired = self._repeat_via_all(position, cut, only_members, now) \
                if cut.via_all else history.cut(position, cut)
            member.repeats += 1

    def answer(self, member: Member, account: Account, only_members: bool, now: float) -> None:
        """Repeats what a report says is missing. Only providers get repetitions."""
        unplaced, repaired = bool(account.flags & UNPLACED), member.repaired
        member.must_answer = unplaced or bool(account.gaps)
        if not unplaced and account.gaps and member.listed and member.room:
            if not repaired and self.history.floor() <= member.next < self.history.unsent:
                self._try_otherwise(member, now)
            for gap in account.gaps:
                self._repeat_gap(member, gap, only_members, now)
        if member.repaired != repaired and member.tries >= TRIES_SUSPECT:
            member.repaired_stamp = stamp_of(now + ROUND_SECONDS)
            member.ask_at, member.wait = now + ROUND_SECONDS, 0.0
        elif member.repaired != repaired or unplaced:
            self.ask(member, now)
            member.repaired_stamp = stamp_of(now)
            member.ask_at = now + QUIET_SECONDS + 2 * member.round_trip

    def error(self, error: Frame, now: float) -> None:
        """Takes a router's error about a frame of the feed. Raises Malformed."""
        history, position = self.history, position_of(error.message)
        if position >= history.unsent:
            return
        number = position >> OFFSET_BITS
        is_kept = number >= history.floor() >> OFFSET_BITS
        is_long = is_kept and history.is_divided(number)
        if error.performative == TOO_LARGE:
            if len(limit := read_tlvs(error.payload).get(TLV_LIMIT, b"")) == 2:
                self._lower_size(int.from_bytes(limit, "big"), now)
        elif error.performative == MALFORMED:
            self.packs_at = self.old_router_until = now + AFTER_OLD_ROUTER
        elif error.performative == OVERLOADED and is_long and \
                TLV_BEGIN_AGAIN in read_tlvs(error.payload):
            history.divide_anew(number, now)
        elif error.flags & FINAL and error.flags & ATTEMPT_BITS != REPEATS_ONE and not is_long:
            self.packs_at = max(self.packs_at, now + AFTER_POLICY)
        elif error.flags & FINAL and is_kept:
            history.mark(position, STRUCK)
