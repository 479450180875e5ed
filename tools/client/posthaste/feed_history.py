# SPDX-License-Identifier: BSD-3-Clause
"""The messages of a feed, from when they are accepted until nobody needs them, and their frames."""
from __future__ import annotations

import bisect
from collections.abc import Callable
from typing import NamedTuple

from posthaste_client import AGENT, CAPABILITY_ALL, FRAGMENT, HEADER_BYTES, WANT_ERROR

from .feed import (
    NUMBER_BITS, OF_FEED, OFFSET, OFFSET_BITS, PACING, PIECE, REPEATS_ONE, TLV_PACING, TLV_PIECE,
    TLV_VOID, WANTS_REPORT, next_message_at, tlv)
from .frame import (
    DATAGRAM_SMALL, FRAGMENT_TLV, INFORM, PACKED, PROBE, RECORD, TAG_ROOM, TLV_FRAGMENT,
    TO_PROVIDER, Frame, name_tlv, padded)
from .timers import NEVER
from .tracing import trace_flag

STRUCK, SUSPECT = 1, 2  # marks: a policy drops the message; it is repeated outside of packs
MESSAGE_COST, FRAME_COST = 64, 64  # bytes beside the data
KEPT_MAX = 2**20  # of frames that all members have; a newcomer may need them
KEPT_FOR_LAGGARDS_MAX, ALL_KEPT_MAX = 16 * 2**20, 64 * 2**20
KEEP_SECONDS = 5.0
DIVISIONS_MAX = 7  # beyond the first one of a message; routers take no more
DIVISION_SECONDS = 0.2  # errors may come so late after the frames that they are about
PACING_ROOM = bytes(2 + PACING.size)
FRAGMENT_ROOM = bytes(FRAGMENT_TLV.size + 2 + PIECE.size)


class Outlet:
    """What the feeds of an agent share."""

    def __init__(self, agent: bytes, emit: Callable[[bytes], None],
                 tag_room: Callable[[], int]) -> None:
        self.agent = agent
        self.emit = emit
        self.tag_room = tag_room
        self.queued = 0  # bytes that have not been sent
        self.kept = 0  # bytes of the others
        self.members = 0
        self.progress = 0


class Cut(NamedTuple):
    """How the next frame is made."""
    member: bytes  # that it is repeated for; empty: it goes to all
    until: int  # a pack ends before this position
    packs: bool
    whole: int  # the longest datagram of a message that is not divided
    flags: int = 0
    pacing: bytes = b""
    via_all: bool = False  # the repetition goes to the capability


class History:
    """Its lists lose their first entries in steps, so that this costs little."""

    def __init__(self, outlet: Outlet, feed: int, capability: bytes, name: str, size: int) -> None:
        self.outlet = outlet
        self.ids = feed << NUMBER_BITS  # of its messages, without their numbers
        self.capability, self.name = capability, name
        self.name_tlv = name_tlv(name)
        self.size = size  # of datagrams that reach all members
        self._messages: list[tuple[bytes, int, bytes]] = []  # data, conversation, trace
        self._skipped = 0  # messages before those
        self.count = 0  # that were accepted
        self.marks: dict[int, int] = {}  # by number
        self._divisions: dict[int, tuple[int, float]] = {}  # by number: how often anew, and when
        self.unsent = 0  # all before this position has gone to all
        self.queued = self.kept = 0
        self._starts: list[int] = []  # of the frames that went to all
        self._times: list[float] = []
        self._skipped_frames = 0
        self.first_frame = self.frames = 0  # the numbers of the oldest one, and of the next one
        self.sent_at = self.dropped_at = -NEVER  # of the last one, and the last that is forgotten
        self.long_at = -NEVER  # when a long message last began

    def add(self, data: bytes, conversation: int, trace: bytes) -> None:
        self._messages.append((data, conversation, trace))
        self.count += 1
        self.queued += 2 + len(data)
        self.outlet.queued += 2 + len(data)

    def unsent_messages(self) -> list[bytes]:
        return [each[0] for each in self._messages[(self.unsent >> OFFSET_BITS) - self._skipped:]]

    # Positions.

    def start_of(self, frame: int) -> int:
        """One that was not sent yet begins behind all others."""
        return self._starts[frame - self._skipped_frames] if frame < self.frames else self.unsent

    def time_of(self, frame: int) -> float:
        return self._times[frame - self._skipped_frames]

    def floor(self) -> int:
        """What lies before it cannot be repeated any more."""
        return self.start_of(self.first_frame)

    def frame_at(self, position: int) -> int:
        """The number of the frame that has a position, or of the oldest one."""
        if position >= self.unsent:
            return self.frames
        return max(self.first_frame,
                   self._skipped_frames + bisect.bisect_right(self._starts, position) - 1)

    def frame_since(self, time: float) -> int:
        """The number of the first frame that was sent at this time or later."""
        return max(self.first_frame, self._skipped_frames + bisect.bisect_left(self._times, time))

    def mark(self, position: int, mark: int) -> None:
        """Marks the message there; SUSPECT also the rest of its frame."""
        end = self.start_of(self.frame_at(position) + 1) if mark == SUSPECT else position + 1
        for number in range(position >> OFFSET_BITS, next_message_at(end) >> OFFSET_BITS):
            self.marks[number] = self.marks.get(number, 0) | mark

    def is_divided(self, number: int) -> bool:
        """Whether a message that is still kept is too long for a frame."""
        data, _, trace = self._messages[number - self._skipped]
        return HEADER_BYTES + self.outlet.tag_room() + padded(self.name_tlv + trace) + len(data) > \
            self.size

    def divide_anew(self, number: int, now: float) -> None:
        """A router must search the message from its start. The first fragment of a new count makes
        all providers begin anew, and they ask for the rest."""
        times, at = self._divisions.get(number, (0, -NEVER))
        if times < DIVISIONS_MAX and now >= at + DIVISION_SECONDS:
            self._divisions[number] = times + 1, now
            self.cut(number << OFFSET_BITS, Cut(b"", 0, False, self.size, WANTS_REPORT))

    # Frames.

    def _payload_room(self, tlvs: bytes) -> int:
        return min(self.size, DATAGRAM_SMALL) - HEADER_BYTES - TAG_ROOM - padded(tlvs + PACING_ROOM)

    def pack_room(self) -> int:
        return self._payload_room(self.name_tlv)

    def _records(self, first: int, until: int) -> list[bytes]:
        """Of the messages from this number on that may share a frame."""
        room, records = self.pack_room(), []
        conversation = self._messages[first - self._skipped][1]
        for number in range(first, min(self.count, next_message_at(until) >> OFFSET_BITS)):
            data, its_conversation, trace = self._messages[number - self._skipped]
            room -= 2 + len(data)
            if room < 0 or trace or its_conversation != conversation or number in self.marks:
                break
            records.append(RECORD.pack(len(data)) + data)
        return records

    def void(self, position: int, member: bytes) -> int:
        """Tells a member that it will not get this message. Returns the position behind it."""
        number = position >> OFFSET_BITS
        self.outlet.emit(Frame(
            member, self.outlet.agent, performative=INFORM, flags=OF_FEED | PROBE,
            conversation=self._messages[number - self._skipped][1], message=self.ids | number,
            tlvs=self.name_tlv + tlv(TLV_VOID, b"")).encode())
        return number + 1 << OFFSET_BITS

    def cut(self, position: int, cut: Cut) -> int:
        """Sends one frame. Returns the position behind it."""
        number, offset = position >> OFFSET_BITS, position & OFFSET
        if cut.member and self.marks.get(number, 0) & STRUCK:
            return self.void(position, cut.member)
        data, conversation, trace = self._messages[number - self._skipped]
        header, tlvs = HEADER_BYTES + self.outlet.tag_room(), self.name_tlv + trace
        flags, end = OF_FEED | cut.flags | trace_flag(trace), number + 1 << OFFSET_BITS
        to, addressing = (cut.member, AGENT | TO_PROVIDER) if cut.member and not cut.via_all else \
            (self.capability, CAPABILITY_ALL)
        if header + padded(tlvs) + len(data) > cut.whole:
            each, total = self._payload_room(tlvs + FRAGMENT_ROOM), len(data)
            for _ in range(self._divisions.get(number, (0, 0.0))[0]):
                each = (total - 1) // -(-total // each)
            first = offset - offset % each if offset < total else 0  # a report may say anything
            tlvs += FRAGMENT_TLV.pack(TLV_FRAGMENT, 4, first // each, -(-total // each)) + \
                tlv(TLV_PIECE, PIECE.pack(first, total))
            data, flags = data[first:first + each], flags | FRAGMENT
            end = position - offset + first + each if first + each < total else end
        elif cut.packs and len(records := self._records(number, cut.until)) > 1:
            data, flags = b"".join(records), flags | PACKED | WANT_ERROR
            addressing, end = addressing | TO_PROVIDER, number + len(records) << OFFSET_BITS
        if cut.member:
            flags |= 0 if flags & PACKED else WANT_ERROR | REPEATS_ONE
        elif cut.pacing and header + padded(tlvs + PACING_ROOM) + len(data) <= self.size:
            tlvs += tlv(TLV_PACING, cut.pacing)
        self.outlet.emit(Frame(
            to, self.outlet.agent, data, addressing=addressing,
            flags=flags, conversation=conversation, message=self.ids | number, tlvs=tlvs).encode())
        return end

    def _bytes_between(self, start: int, end: int) -> int:
        whole = self._messages[(start >> OFFSET_BITS) - self._skipped:
                               (end >> OFFSET_BITS) - self._skipped]
        return sum(2 + len(each[0]) for each in whole) + (end & OFFSET) - (start & OFFSET)

    def _count_kept(self, start: int, end: int, size: int, sign: int) -> None:
        size += FRAME_COST + MESSAGE_COST * ((end >> OFFSET_BITS) - (start >> OFFSET_BITS))
        self.kept += sign * size
        self.outlet.kept += sign * size

    def send(self, cut: Cut, now: float) -> None:
        """Sends the next frame to all."""
        start = self.unsent
        end = self.unsent = self.cut(start, cut)
        self._starts.append(start)
        self._times.append(now)
        self.frames += 1
        size = self._bytes_between(start, end)
        self.queued -= size
        self.outlet.queued -= size
        self._count_kept(start, end, size, 1)
        self.sent_at = now
        if end & OFFSET:
            self.long_at = now

    # Forgetting.

    def trim(self, needed: float, has_laggards: bool, now: float) -> float:
        """Forgets the frames before `needed` that nobody may want. Returns when to do it again."""
        most, first, again_at = KEPT_FOR_LAGGARDS_MAX if has_laggards else KEPT_MAX, \
            self.first_frame, NEVER
        if first <= needed < NEVER and (inside := self.start_of(int(needed))) & OFFSET:
            needed = self.frame_at(inside & ~OFFSET)  # its provider may have to begin it anew
        while self.first_frame < min(self.frames, needed):
            sent_at = self.time_of(self.first_frame)
            if now < sent_at + KEEP_SECONDS and self.kept <= most and \
                    self.outlet.kept <= ALL_KEPT_MAX:
                again_at = sent_at + 1.1 * KEEP_SECONDS  # then many go at once
                break
            start, self.dropped_at = self.floor(), sent_at
            self.first_frame += 1
            self._count_kept(start, self.floor(), self._bytes_between(start, self.floor()), -1)
            for number in range(start >> OFFSET_BITS, self.floor() >> OFFSET_BITS):
                self._messages[number - self._skipped] = b"", 0, b""
                self.marks.pop(number, None)
                self._divisions.pop(number, None)
        if self.first_frame != first and \
                2 * (self.first_frame - self._skipped_frames) >= len(self._starts):
            number = self.floor() >> OFFSET_BITS
            del self._messages[:number - self._skipped]
            del self._starts[:self.first_frame - self._skipped_frames]
            del self._times[:self.first_frame - self._skipped_frames]
            self._skipped, self._skipped_frames = number, self.first_frame
        return again_at

    def close(self) -> None:
        self.outlet.queued -= self.queued
        self.outlet.kept -= self.kept
