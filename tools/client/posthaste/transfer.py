# SPDX-License-Identifier: BSD-3-Clause
"""Long messages of which some fragments have arrived, and the memory for them."""
from __future__ import annotations

from collections.abc import Sequence

from posthaste_client import HEADER_BYTES

from .frame import (
    FIRST_FRAGMENTS, FRAGMENTS_AHEAD, MESSAGE_BYTES_MAX, RANGE, TLV_FRAGMENT, Frame, value_at)
from .headers import HEADERS_BYTES_MAX, LENGTH

PAYLOAD_BYTES_MAX = MESSAGE_BYTES_MAX + HEADERS_BYTES_MAX + LENGTH.size
OPEN_BYTES_MAX = 64 * 2**20  # of messages that are not complete
SHORT_BYTES = 4 * 2**20  # beyond that, for messages that need no report to be finished
STALLED = 2.0  # seconds without a fragment, after which a message may lose its room
GAPS_MAX = 32  # in one basic report
ASK_AGAIN = 0.01  # seconds until a basic sender is asked for missing fragments; doubles


class Transfer:
    """One message."""

    def __init__(self, first: Frame, count: int, origin: bytes | None, now: float) -> None:
        self.origin = origin  # of an answer: has the incarnation of its sender
        self.first = first  # later ones may go to the agent instead of the capability
        self.count = count
        self.progress_at = self.asked_at = now
        self.wait = ASK_AGAIN
        self.attempt = 0  # of the first fragment
        self.unreported = 0
        self.clear()

    def clear(self) -> None:
        """Drops all fragments."""
        self.parts: list[bytes | None] = []
        self.bits = bytearray()
        self.received = 0  # without a gap
        self.highest = -1
        self.gap = self.count  # the first missing fragment that was not asked for yet
        self.held = 0
        self.bytes = 0
        self.room = 0  # bytes that are reserved for it; 0: it waits for room
        self.granted = min(FIRST_FRAGMENTS, self.count)

    def add(self, index: int, part: bytes, now: float) -> None:
        parts = self.parts
        parts[index] = part
        self.bits[index >> 3] |= 1 << (index & 7)
        self.held += 1
        self.bytes += len(part)
        if index > self.highest:
            if index > self.highest + 1:
                self.gap = min(self.gap, self.highest + 1)
            self.highest = index
        self.progress_at = now
        self.wait = ASK_AGAIN
        while self.received < self.count and parts[self.received] is not None:
            self.received += 1

    def follow(self, known: bytes, datagrams: Sequence[bytes], at: int) -> int:
        """Adds the datagrams from `at` on while they are the next fragments, but for the last one,
        and differ from a `known` one only in index and data. Returns how many."""
        data_at, size, first = (known[2] & 15) * 16, len(known), self.highest + 1
        index_at = HEADER_BYTES + value_at(known[HEADER_BYTES:data_at], TLV_FRAGMENT)
        before, after = known[:index_at], known[index_at + 2:data_at]
        most = min(self.count - 1 - first, (self.room - self.bytes) // (size - data_at))
        parts, bits, index = self.parts, self.bits, first
        for datagram in datagrams[at:at + max(0, most)]:
            if len(datagram) != size or \
                    not datagram.startswith(before + index.to_bytes(2, "big") + after):
                break
            parts[index] = datagram[data_at:]
            bits[index >> 3] |= 1 << (index & 7)
            index += 1
        self.highest = index - 1
        self.received = index if self.received == first else self.received
        self.held += index - first
        self.unreported += index - first
        self.bytes += (index - first) * (size - data_at)
        return index - first

    def details(self) -> bytes:
        """For a report."""
        end = min(self.highest, self.received + FRAGMENTS_AHEAD) // 8 + 1
        return RANGE.pack(self.count, self.received) + self.bits[self.received // 8:end]

    def gaps(self, at: int, end: int) -> tuple[tuple[int, int], ...]:
        """(first, count) of the fragments from `at` to before `end` that are missing."""
        found: list[tuple[int, int]] = []
        while at < end and len(found) < GAPS_MAX:
            if self.parts[at] is None:
                first = at
                while at < end and self.parts[at] is None:
                    at += 1
                found.append((first, at - first))
            else:
                at += 1
        return tuple(found)


class Room:
    """A message gets room for all its fragments or none, so each one that was begun can be
    finished."""

    def __init__(self) -> None:
        self.holders: dict[Transfer, None] = {}
        self.bytes = 0
        # Room is kept for the first message that found none, or shorter ones would starve it.
        self.next_key: bytes | None = None
        self.next_bytes = 0
        self.next_until = 0.0
        self.reclaim_at = 0.0  # no holder is stalled before

    def reserve(self, transfer: Transfer, fragment_bytes: int, early: bool, now: float) -> bool:
        """False: there is no room now, and the sender must try again. Messages that are `early`
        leave half of it to those that they wait for."""
        key = transfer.first.key
        wanted = min(transfer.count * fragment_bytes, PAYLOAD_BYTES_MAX + fragment_bytes) + \
            8 * transfer.count  # the list of the parts
        if key == self.next_key or now >= self.next_until:
            self.next_key, self.next_bytes = None, 0
        short = transfer.count <= FIRST_FRAGMENTS
        limit = OPEN_BYTES_MAX // 2 if early else \
            OPEN_BYTES_MAX + (SHORT_BYTES if short else -self.next_bytes)
        if self.bytes + wanted > limit:
            self._reclaim(now)
        if self.bytes + wanted > limit:
            if self.next_key is None and not short and not early:
                self.next_key, self.next_bytes, self.next_until = key, wanted, now + STALLED
            return False
        self.holders[transfer] = None
        self.bytes += wanted
        transfer.room = wanted
        transfer.parts = [None] * transfer.count
        transfer.bits = bytearray(transfer.count // 8 + 1)
        transfer.bytes = 8 * transfer.count
        return True

    def release(self, transfer: Transfer) -> None:
        self.holders.pop(transfer, None)
        self.bytes -= transfer.room
        transfer.clear()

    def _reclaim(self, now: float) -> None:
        """Takes the room of silent senders. One that comes back sends everything again."""
        if now >= self.reclaim_at:
            for transfer in [each for each in self.holders if now - each.progress_at >= STALLED]:
                self.release(transfer)
            self.reclaim_at = min((each.progress_at for each in self.holders),
                                  default=now) + STALLED
