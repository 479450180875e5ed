# SPDX-License-Identifier: BSD-3-Clause
"""The reports that wait to be sent. All for one agent leave together, so that it can take a frame
that is missing from them for lost."""
from __future__ import annotations

from collections.abc import Callable

from posthaste_client import HEADER_BYTES

from .frame import (
    DATAGRAM_SMALL, DELAY_UNIT, EXTENDED, NOT_SEEN, PACKED, PARTIAL, REFUSED, REPORT, REPORT_HEAD,
    TAG_ROOM, TAKEN, BasicReport, Frame)
from .timers import NEVER
from .transfer import Transfer

REPORTS_MAX = 16  # so many wait for no timer
REPORT_ROOM = DATAGRAM_SMALL - HEADER_BYTES - TAG_ROOM
DELAY_MAX = 0xffff
LEADERS_MAX = 10_000

# State, attempt, the time of the frame, details; or else a basic report.
Entry = tuple[int, int, float, bytes | Transfer] | BasicReport


class Reporter:
    """`emit` takes datagrams."""

    def __init__(self, agent: bytes, incarnation: int, emit: Callable[[bytes], None]) -> None:
        self.agent = agent
        self.incarnation = incarnation
        self.emit = emit
        self.waiting: dict[bytes, dict[tuple[int, int], Entry]] = {}
        self.urgent: dict[bytes, None] = {}
        self.due_at = NEVER  # then all leave
        self.leaders: set[bytes] = set()  # their reports say that this agent takes packs

    def has_led(self, source: bytes) -> None:
        """The agent has sent the lead of a batch."""
        if len(self.leaders) >= LEADERS_MAX:
            self.leaders.clear()
        self.leaders.add(source)

    def add(self, frame: Frame, state: int, now: float, details: bytes | Transfer = b"",
            wait: float = 0.0, attempt: int | None = None) -> None:
        """Tells the sender of a frame how its message is. It may `wait` for others."""
        attempt = frame.attempt if attempt is None else attempt
        if not frame.flags & EXTENDED:
            assert state == TAKEN
            self.add_basic(frame, BasicReport(frame.conversation, frame.message), now, wait)
            return
        ids = frame.conversation, frame.message
        if not attempt and state in (PARTIAL, REFUSED, NOT_SEEN) and \
                (earlier := self.waiting.get(frame.source, {}).get(ids)) is not None and \
                earlier[0] in (REFUSED, NOT_SEEN):
            return  # that of the first fragment tells more
        self._put(frame.source, ids, (state, attempt, now, details), now, wait)

    def add_basic(self, frame: Frame, report: BasicReport, now: float, wait: float = 0.0) -> None:
        ids = frame.conversation, frame.message
        if isinstance(earlier := self.waiting.get(frame.source, {}).get(ids), BasicReport) and \
                earlier.missing:
            self._send(frame.source)
        self._put(frame.source, ids, report, now, wait)

    def _put(self, source: bytes, ids: tuple[int, int], entry: Entry, now: float,
             wait: float) -> None:
        if (entries := self.waiting.get(source)) is None:
            entries = self.waiting[source] = {}
        entries[ids] = entry
        if not wait or len(entries) >= REPORTS_MAX:
            self.urgent[source] = None
        elif now + wait < self.due_at:
            self.due_at = now + wait

    def withdraw(self, source: bytes, conversation: int, message: int) -> None:
        """An answer is on its way, which tells as much as the report."""
        if (entries := self.waiting.get(source)) is not None:
            entries.pop((conversation, message), None)

    def _send(self, source: bytes, now: float = 0.0) -> None:
        payload, flags = b"", 0
        for ids, entry in self.waiting.pop(source, {}).items():
            if isinstance(entry, BasicReport):
                encoded, its_flags = entry.encode(), REPORT
            else:
                state, attempt, at, details = entry
                if isinstance(details, Transfer):
                    details.unreported = 0
                    details = details.details()
                delay = max(0, min(DELAY_MAX, int((now - at) / DELAY_UNIT)))
                encoded = REPORT_HEAD.pack(*ids, state, attempt, delay, len(details)) + details
                its_flags = REPORT | EXTENDED
            if payload and (its_flags != flags or len(payload) + len(encoded) > REPORT_ROOM):
                self._emit(source, payload, flags)
                payload = b""
            payload, flags = payload + encoded, its_flags
        if payload:
            self._emit(source, payload, flags)

    def _emit(self, source: bytes, payload: bytes, flags: int) -> None:
        if flags & EXTENDED and source in self.leaders:
            flags |= PACKED
        self.emit(Frame(source, self.agent, payload, flags=flags,
                        conversation=self.incarnation if flags & EXTENDED else 0).encode())

    def send_all(self, now: float) -> None:
        self.due_at = now
        self.due(now)

    def due(self, now: float) -> float:
        """Call it after all datagrams at hand. Returns when to call it next."""
        if now >= self.due_at:
            self.urgent, self.due_at = dict.fromkeys(self.waiting), NEVER
        if self.urgent:
            for source in self.urgent:
                self._send(source, now)
            self.urgent.clear()
        return self.due_at
