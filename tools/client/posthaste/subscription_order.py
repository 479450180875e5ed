# SPDX-License-Identifier: BSD-3-Clause
"""Puts the frames of a feed in order, and counts the messages that will not come."""
from __future__ import annotations

import bisect
from collections.abc import Callable
from typing import NamedTuple

from posthaste_client import FRAGMENT, MESSAGE, Malformed, capability_id

from .feed import (
    GAP, GAPS_MAX, NUMBER_BITS, OFFSET, OFFSET_BITS, PIECE, TLV_PIECE, WINDOW_MAX, next_message_at,
    position_of)
from .frame import MESSAGE_BYTES_MAX, OVERLOADED, PACKED, PROBE, Frame
from .receiving import GIVE_UP, Arrival, position
from .tracing import traceparent_in

HELD_MAX = WINDOW_MAX  # frames of one feed
HELD_BYTES_MAX = 32 * 2**20  # of all feeds
LONG_BYTES_MAX = 64 * 2**20  # of messages that are not complete
PIECE_COST = 256  # bytes beside the data


class Piece(NamedTuple):
    """A frame of a feed, and the positions that it covers."""
    start: int
    end: int
    total: int  # bytes of the message, if it is a fragment
    each: int  # and of the fragments before the last
    messages: list[bytes]  # or the fragment; none: the message will not come
    conversation: int
    traceparent: str | None
    size: int
    at: float  # when it came

    @classmethod
    def read(cls, frame: Frame, tlvs: dict[int, bytes], now: float) -> Piece:
        """Raises Malformed."""
        start, data, total, each = position_of(frame.message), frame.payload, 0, 0
        end, messages = start + (1 << OFFSET_BITS), [] if frame.flags & PROBE else [data]
        if messages and frame.flags & FRAGMENT:
            if len(value := tlvs.get(TLV_PIECE, b"")) != PIECE.size:
                raise Malformed("a fragment to all without its offset")
            offset, total = PIECE.unpack(value)
            if not offset < offset + len(data) <= total <= MESSAGE_BYTES_MAX:
                raise Malformed("a fragment to all lies outside of its message")
            index, count = position(tlvs)
            each = max(1, offset // index) if index else len(data)
            if offset != index * each or len(data) != min(each, total - offset) or \
                    count != -(-total // each) or frame.flags & PACKED:
                raise Malformed("a fragment to all does not lie where policies have searched it")
            end = start + offset + len(data) if offset + len(data) < total else end
            start += offset
        elif messages and frame.flags & PACKED:
            at, messages = 0, []
            while at + 2 <= len(data):
                first, at = at + 2, at + 2 + (data[at] << 8 | data[at + 1])
                messages.append(data[first:at])
            if at != len(data) or not messages:
                raise Malformed("a packed message runs past the end")
            end = start + (len(messages) << OFFSET_BITS)
        if end >> 64:
            raise Malformed("the numbers of a feed run past their end")
        return cls(start, end, total, each, messages, frame.conversation, traceparent_in(tlvs),
                   PIECE_COST + len(data), now)

    def differs_from(self, other: Piece) -> bool:
        """Whether both are fragments of one message that policies have not searched together."""
        return bool(self.total and other.total) and not (self.start ^ other.start) & ~OFFSET and (
            self.total != other.total or self.each != other.each or
            self.conversation != other.conversation or abs(self.at - other.at) >= GIVE_UP)


class Inlet:
    """What the subscriptions of an agent share. `refusal` and `accept` are those of Core."""

    def __init__(self, accept: Callable[[Arrival], None],
                 refusal: Callable[[bytes, str], int]) -> None:
        self.accept, self.refusal = accept, refusal
        self.held_bytes = self.long_bytes = 0
        self.missed = 0
        self.on_missed: Callable[[bytes, str, int], None] = lambda sender, name, count: None


class Order:
    """Of one subscription."""

    placed = False  # it knows where it begins
    full = False  # a frame waits for room
    next = 0
    floor = top = 0  # what is missing before the first is missed; the sender is at the second
    missed = 0  # since the last message for the program

    def __init__(self, inlet: Inlet, sender: bytes, feed: int, name: str) -> None:
        self.inlet = inlet
        self.sender, self.name = sender, name
        self.ids = feed << NUMBER_BITS
        self.capability = capability_id(name).bytes
        self.held: list[Piece] = []  # by their start
        self.partial: list[bytes] = []  # of the long message at `next`
        self._total = 0  # its length
        self._last: Piece | None = None  # of its fragments

    def place(self, position: int) -> None:
        self.placed, self.next = True, max(self.next, next_message_at(position))

    def drop_partial(self) -> None:
        self.inlet.long_bytes -= self._total
        self.partial, self._total, self._last = [], 0, None

    def close(self) -> None:
        self.drop_partial()
        self.inlet.held_bytes -= sum(piece.size for piece in self.held)

    def _miss_until(self, position: int) -> None:
        position = next_message_at(position)
        count = (position >> OFFSET_BITS) - (self.next >> OFFSET_BITS)
        self.drop_partial()
        self.missed += count
        self.inlet.missed += count
        self.next = position
        self.inlet.on_missed(self.sender, self.name, count)

    def _hand_over(self, piece: Piece, messages: list[bytes]) -> None:
        accept = self.inlet.accept
        for number, data in enumerate(messages, self.ids | self.next >> OFFSET_BITS):
            arrival = Arrival(tuple.__new__(Frame, (
                self.capability, self.sender, b"", MESSAGE, 0, 0, 0, piece.conversation, number,
                b"", 0, b"")), data)
            arrival.name, arrival.traceparent = self.name, piece.traceparent
            arrival.missed, self.missed = self.missed, 0
            accept(arrival)

    def _follow_division(self, piece: Piece) -> None:
        """Begins the long message anew if the sender has divided it otherwise."""
        if self._last is not None and piece.differs_from(self._last):
            self.drop_partial()
            self.next &= ~OFFSET
            self.inlet.held_bytes -= sum(each.size for each in self.held
                                         if each.differs_from(piece))
            self.held[:] = [each for each in self.held if not each.differs_from(piece)]

    def _take(self, piece: Piece) -> bool:
        """False: there is no room. The piece may begin before `next`."""
        if not piece.messages:
            self._miss_until(piece.end)
            return True
        code = 0 if self._total else self.inlet.refusal(self.capability, self.name)
        if code == OVERLOADED or not self._total and \
                self.inlet.long_bytes + piece.total > LONG_BYTES_MAX:
            return False
        if code:  # the agent closes, or has withdrawn the offer
            self.next = next_message_at(piece.end)
            return True
        if not piece.total:
            self.drop_partial()
            self._hand_over(piece, piece.messages[self.next - piece.start >> OFFSET_BITS:])
        else:
            self.inlet.long_bytes += piece.total - self._total
            self._total, self._last = piece.total, piece
            self.partial.append(piece.messages[0])
            if not piece.end & OFFSET:
                data = b"".join(self.partial)
                self.drop_partial()
                self._hand_over(piece, [data])
        self.next = piece.end
        return True

    def _hold(self, piece: Piece) -> None:
        """Without room the frame is lost, and repeated later."""
        at = bisect.bisect_right(self.held, piece.start, key=lambda each: each.start)
        if len(self.held) < HELD_MAX and self.inlet.held_bytes < HELD_BYTES_MAX and \
                (not at or self.held[at - 1].end < piece.end):
            self.held.insert(at, piece)
            self.inlet.held_bytes += piece.size

    def release(self) -> None:
        """Hands over the held pieces whose turn it is, and passes what lies below the floor."""
        held = self.held
        while self.placed:
            if held:
                self._follow_division(held[0])
            if held and held[0].start <= self.next:
                if held[0].end > self.next and not self._take(held[0]):
                    self.full = True
                    return
                self.inlet.held_bytes -= held.pop(0).size
            elif self.next < self.floor:
                self._miss_until(min(self.floor, held[0].start) if held else self.floor)
            else:
                break
        self.full = False

    def take(self, piece: Piece) -> None:
        """Gives the program its messages, or holds the piece until its turn."""
        self._follow_division(piece)
        if piece.end > self.next:
            has_turn = self.placed and piece.start <= self.next
            taken = has_turn and self._take(piece)
            if not taken:
                self._hold(piece)
            self.release()
            self.full |= has_turn and not taken

    def give_up_before(self, position: int) -> None:
        """Waits no longer for what is missing before a position."""
        if not self.placed:
            self.place(self.held[0].start if self.held else self.top)
        self.floor = max(self.floor, position)
        self.release()

    def gaps(self) -> bytes:
        """Up to GAPS_MAX ranges that are missing."""
        covered, gaps = self.next, []
        for piece in self.held:
            if piece.start > covered:
                gaps.append(GAP.pack(covered, piece.start))
            covered = max(covered, piece.end)
        if covered < self.top:
            gaps.append(GAP.pack(covered, self.top))
        return b"".join(gaps[:GAPS_MAX])
