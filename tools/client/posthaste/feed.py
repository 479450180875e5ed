# SPDX-License-Identifier: BSD-3-Clause
"""Messages to all providers. A feed is what one sender sends to one capability, and a subscription
is what a provider knows of a feed. routing/messages-to-all.md has the rules."""
from __future__ import annotations

import struct

from .frame import ACKNOWLEDGE, ATTEMPT_MAX, ATTEMPT_SHIFT, EXTENDED, PART
from .timers import NEVER

TLV_PIECE, TLV_PACING, TLV_STATUS, TLV_PROGRESS, TLV_VOID = range(64, 69)
PIECE = struct.Struct("!II")  # offset, and the length of the message
PACING = struct.Struct("!IH")  # ms since the frame before, and the audience
STATUS = struct.Struct("!QQQIH")  # beginning, floor, top, stamp, size
PROGRESS = struct.Struct("!BQHIIH")  # flags, next, room, offered ms, stamp, longest status
GAP = struct.Struct("!QQ")
GAPS_MAX = 8  # in one report
UNPLACED, LEAVES = 1, 2  # flags of a report
# The attempt bits of a frame. A router's error repeats them.
ATTEMPT_BITS, WANTS_REPORT, REPEATS_ONE = (each << ATTEMPT_SHIFT for each in (ATTEMPT_MAX, 1, 2))
FEED_MASK, OF_FEED = EXTENDED | PART | ACKNOWLEDGE, EXTENDED | PART

# A message id has the id of the feed, and then the number of the message. A position has that
# number, and then an offset in the message.
NUMBER_BITS, OFFSET_BITS, FEED_IDS = 40, 24, 2**24
OFFSET = 2**OFFSET_BITS - 1
NOWHERE = 2**64 - 1

WINDOW_FIRST, WINDOW_MIN, WINDOW_MAX = 64, 16, 1_024  # frames
LEAVE_BEHIND = 2.0
STRANGER_SECONDS = 0.2  # after that, one that has not reported probably never will
LAZY_SECONDS = 0.3  # by then a provider has reported unasked
QUIET_SECONDS = 0.02  # after a burst; then the providers that lack its end are asked
BURST_FRAMES = 8
MS = 0.001

# A member's standing.
STRANGER = 0  # listed, and never heard: its client may be an earlier one
KEEPS_UP = 1  # the feed waits for it
LEFT_BEHIND = 2  # it gets repetitions, but the feed does not wait
HAS_LEFT = 3  # it offers the capability no longer


def position_of(message_id: int) -> int:
    return message_id << OFFSET_BITS & NOWHERE


def next_message_at(position: int) -> int:
    """The first position at which a message begins, from this one on."""
    return position + OFFSET & ~OFFSET


def spread_of(audience: int) -> float:
    """The time over which so many providers spread their reports."""
    return 0.000_02 * audience if audience > 64 else 0.0


def tlv(kind: int, value: bytes) -> bytes:
    return bytes((kind, len(value))) + value


class Member:
    """What a sender knows of one provider."""

    standing = STRANGER
    incarnation = 0
    listed = False  # by the last query
    absent_at = NEVER  # since when queries lack it
    next = 0  # it has all before this position
    frame = 0  # the number of the frame with that position
    room = 0  # frames
    round_trip = 0.0  # the least; 0: not measured
    was_behind = False  # at the last review
    stuck = 0.0  # time without progress
    debt = 0.0  # time for which the others have waited
    must_answer = False  # it is asked at `ask_at`, whatever the feed does
    ask_at = wait = 0.0
    calls = 0  # that went to a stranger
    # A round of repetitions lasts until the status behind them is answered.
    repaired = 0  # position; 0: there is no round
    repaired_stamp = 0
    repeats = 0  # frames in the round
    tries = 0  # rounds without progress
    longest = 0  # status that it has got in them

    def __init__(self, agent: bytes, since: float) -> None:
        self.id = agent
        self.since = since

    def follows(self) -> bool:
        return self.standing in (KEEPS_UP, LEFT_BEHIND)
