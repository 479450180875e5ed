# SPDX-License-Identifier: BSD-3-Clause
"""Messages from other agents: fragments are put together, repetitions left out, and what has
arrived is reported to the sender."""
from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable

from posthaste_client import ERROR_NAMES, FRAGMENT, decode_tlvs

from .frame import (
    ACKNOWLEDGE, FAILURE, INFORM, PACKED, REPORT, REQUEST, TLV_NAME, Frame, Report, decode_records,
    encode_reports)
from .sending import FIRST_FRAGMENTS, MESSAGE_BYTES_MAX
from .tracing import traceparent_in

Key = tuple[bytes, int, int]  # source, conversation id, message id

REMEMBERED = 65_536  # messages, so that repetitions are recognised
OPEN_BYTES_MAX = 64 * 2**20  # of messages that are not complete
SHORT_BYTES = 4 * 2**20  # beyond that, for messages that need no grant
FRAGMENT_BYTES_MAX = 9_216
STALLED = 2.0  # seconds without a fragment, after which a message may lose its room
GRANTED = 64  # fragments on their way at a time, of all messages: what a socket's buffer holds
GAPS_MAX = 32  # in one report
GAP_AGE = 3  # later fragments that make a gap a loss
ASK_AGAIN = 0.01  # seconds until missing fragments are asked for again; doubles
ASK_MAX, GIVE_UP = 1.0, 30.0
REPORT_WAIT = 0.005  # a reply within this time makes a report unnecessary
ANSWERED_SOON = (REQUEST, INFORM, FAILURE)  # their reports wait for the reply, or for each other
REPORTS_MAX = 16  # reports that wait make a frame; also the number that fits one
TRANSFERS_MAX = 1_024  # messages that are not complete
TOO_LARGE = ERROR_NAMES.index("too-large")
OVERLOADED = ERROR_NAMES.index("overloaded")


@dataclasses.dataclass(slots=True)
class Arrival:
    """A message as it came."""
    source: bytes
    destination: bytes
    data: bytes
    performative: int
    conversation: int
    message: int
    name: str = ""  # of the capability, if the frame has it
    traceparent: str | None = None


def name_of(frame: Frame) -> str:
    """The capability's name, if the frame has it."""
    name = dict(decode_tlvs(frame.tlvs)).get(TLV_NAME, b"") if frame.tlvs else b""
    return name.decode(errors="replace")


class Transfer:
    """A message of which some fragments have arrived."""

    __slots__ = ("first", "count", "parts", "received", "highest", "gap", "held", "bytes", "room",
                 "granted", "asked_at", "wait", "progress_at")

    def __init__(self, first: Frame, count: int, now: float) -> None:
        self.first = first  # later ones may go to the agent instead of the capability
        self.count = count
        self.progress_at = self.asked_at = now
        self.wait = ASK_AGAIN
        self.clear()

    def clear(self) -> None:
        """Drops all fragments."""
        self.parts: list[bytes | None] = []
        self.received = 0  # without a gap
        self.highest = -1
        self.gap = self.count  # the first missing fragment that was not asked for yet
        self.held = 0
        self.bytes = 0
        self.room = 0  # bytes that are reserved for it; 0: it waits for room
        self.granted = min(FIRST_FRAGMENTS, self.count)

    def add(self, index: int, part: bytes, now: float) -> None:
        self.parts[index] = part
        self.held += 1
        self.bytes += len(part)
        if index > self.highest + 1:
            self.gap = min(self.gap, self.highest + 1)
        self.highest = max(self.highest, index)
        self.progress_at = now
        self.wait = ASK_AGAIN
        while self.received < self.count and self.parts[self.received] is not None:
            self.received += 1

    def due_at(self, senders: int) -> float:
        """When to ask for missing fragments, or to give up. Its fragments queue behind those of
        the other senders, so it waits longer among many."""
        if not self.room:
            return self.progress_at + GIVE_UP
        return max(self.progress_at, self.asked_at) + min(ASK_MAX, self.wait * senders)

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
    """The memory for messages that are not complete. A message gets room for all its fragments or
    none, so each one that was begun can be finished."""

    def __init__(self) -> None:
        self.holders: set[Transfer] = set()
        self.bytes = 0
        # Room is kept for the first message that found none, or shorter ones would starve it.
        self.next_key: Key | None = None
        self.next_bytes = 0
        self.next_until = 0.0
        self.reclaim_at = 0.0  # no holder is stalled before

    def reserve(self, key: Key, transfer: Transfer, fragment_bytes: int, now: float) -> bool:
        """False: there is no room now, and the sender must try again."""
        wanted = min(transfer.count * fragment_bytes, MESSAGE_BYTES_MAX + fragment_bytes) + \
            8 * transfer.count  # the list of the parts
        if key == self.next_key or now >= self.next_until:
            self.next_key, self.next_bytes = None, 0
        short = transfer.count <= FIRST_FRAGMENTS
        limit = OPEN_BYTES_MAX + (SHORT_BYTES if short else -self.next_bytes)
        if self.bytes + wanted > limit:
            self._reclaim(now)
        if self.bytes + wanted > limit:
            if self.next_key is None and not short:
                self.next_key, self.next_bytes, self.next_until = key, wanted, now + STALLED
            return False
        self.holders.add(transfer)
        self.bytes += wanted
        transfer.room = wanted
        transfer.parts = [None] * transfer.count
        transfer.bytes = 8 * transfer.count
        return True

    def release(self, transfer: Transfer) -> None:
        self.holders.discard(transfer)
        self.bytes -= transfer.room
        transfer.clear()

    def _reclaim(self, now: float) -> None:
        """Takes the room of silent senders. One that comes back is asked for everything again."""
        if now >= self.reclaim_at:
            for transfer in [each for each in self.holders if now - each.progress_at >= STALLED]:
                self.release(transfer)
            self.reclaim_at = min((each.progress_at for each in self.holders),
                                  default=now) + STALLED


class Arrivals:
    """`accept` takes messages. `refusal` returns an error code if one for this destination and name
    cannot be taken, or 0. `emit` takes datagrams."""

    def __init__(self, agent: bytes, emit: Callable[[bytes], None],
                 accept: Callable[[Arrival, float], None],
                 refusal: Callable[[bytes, str], int]) -> None:
        self.agent = agent
        self.emit = emit
        self.accept = accept
        self.refusal = refusal
        self.seen: set[Key] = set()
        self.seen_order: collections.deque[Key] = collections.deque()
        self.transfers: dict[Key, Transfer] = {}
        self.room = Room()
        self.check_at = 0.0  # no transfer has something due before
        self.reports: dict[bytes, dict[tuple[int, int], Report]] = {}
        self.later: dict[Key, float] = {}  # reports that wait for a reply

    def frame(self, frame: Frame, now: float) -> None:
        key = frame.source, frame.conversation, frame.message
        if frame.flags & FRAGMENT:
            self._fragment(key, frame, now)
        elif frame.flags & ACKNOWLEDGE and key in self.seen:
            self._report(key, Report(frame.conversation, frame.message))
        elif not self._refuse(key, frame):
            self._deliver(frame, now)
            if frame.flags & ACKNOWLEDGE:
                self._remember(key)
                if frame.performative not in ANSWERED_SOON:
                    self._report(key, Report(frame.conversation, frame.message))
                    return
                self.later[key] = now + REPORT_WAIT
                if len(self.later) >= REPORTS_MAX:
                    self._report_later(now + REPORT_WAIT)

    def _refuse(self, key: Key, frame: Frame) -> bool:
        """Reports why a message cannot be taken. Without room it reports nothing: then the sender
        tries again."""
        if frame.performative in (INFORM, FAILURE):
            return False  # a request waits for it
        code = self.refusal(frame.destination, name_of(frame))
        if code not in (0, OVERLOADED) and frame.flags & ACKNOWLEDGE:
            self._report(key, Report(frame.conversation, frame.message, 0, 0, code))
        return code != 0

    def _deliver(self, frame: Frame, now: float) -> None:
        if frame.flags & PACKED:
            for record in [*decode_records(frame)]:  # all or none
                self.accept(Arrival(frame.source, frame.destination, bytes(record.data),
                                    *record[1:]), now)
        else:
            self.accept(Arrival(frame.source, frame.destination, bytes(frame.payload),
                                frame.performative, frame.conversation, frame.message,
                                name_of(frame), traceparent_in(frame.tlvs)), now)

    def _remember(self, key: Key) -> None:
        self.seen.add(key)
        self.seen_order.append(key)
        if len(self.seen_order) > REMEMBERED:
            self.seen.discard(self.seen_order.popleft())

    # Fragments.

    def _fragment(self, key: Key, frame: Frame, now: float) -> None:
        index, count = frame.fragment()
        if key in self.seen:
            self._report(key, Report(frame.conversation, frame.message, count, count))
            return
        if not frame.payload:
            return  # no sender has a reason for it
        if len(frame.payload) * (count - 1) > MESSAGE_BYTES_MAX:
            self._report(key, Report(frame.conversation, frame.message, 0, 0, TOO_LARGE))
            return
        transfer = self._transfer(key, frame, index, count, now)
        if transfer is None:
            return  # the sender tries again
        if transfer.parts[index] is None:
            if transfer.bytes + len(frame.payload) > transfer.room:  # their lengths differ
                self._forget(key)
                self._report(key, Report(frame.conversation, frame.message, 0, 0, TOO_LARGE))
                return
            transfer.add(index, bytes(frame.payload), now)
            self.check_at = min(self.check_at, now + ASK_AGAIN)
        if transfer.held == count:
            self._complete(key, transfer, now)
            return
        granted = min(count, transfer.received + max(8, GRANTED // len(self.room.holders)))
        missing: tuple[tuple[int, int], ...] = ()
        if transfer.highest - transfer.gap >= GAP_AGE:
            missing = transfer.gaps(transfer.gap,
                                    min(transfer.highest, max(transfer.granted, granted)))
            transfer.gap = count
        if missing or granted - transfer.granted >= 8 or granted == count > transfer.granted:
            transfer.granted = max(transfer.granted, granted)
            self._report(key, Report(key[1], key[2], transfer.received, transfer.granted, 0,
                                     missing))

    def _transfer(self, key: Key, frame: Frame, index: int, count: int,
                  now: float) -> Transfer | None:
        """The message that a fragment belongs to, if it has room."""
        transfer = self.transfers.get(key)
        if transfer is not None and transfer.count != count:
            self._forget(key)  # the sender has divided it anew
            transfer = None
        if transfer is None:
            if len(self.transfers) >= TRANSFERS_MAX or self._refuse(key, frame):
                return None
            transfer = Transfer(frame, count, now)
        if not transfer.room:
            # The last fragment does not tell how long the others are.
            length = len(frame.payload) if index < count - 1 else \
                max(len(frame.payload), FRAGMENT_BYTES_MAX)
            if not self.room.reserve(key, transfer, length, now):
                return None
            self.transfers[key] = transfer
        return transfer

    def _complete(self, key: Key, transfer: Transfer, now: float) -> None:
        """It is delivered even if the program has no room now. Here it would keep out the answers
        that the program may need before it can take more."""
        data = b"".join(part for part in transfer.parts if part is not None)
        self._forget(key)
        self._deliver(transfer.first._replace(payload=data), now)
        self._remember(key)
        self._report(key, Report(key[1], key[2], transfer.count, transfer.count))

    def _forget(self, key: Key) -> None:
        self.room.release(self.transfers.pop(key))

    # Reports.

    def _report(self, key: Key, report: Report) -> None:
        source, *ids = key
        waiting = self.reports.setdefault(source, {})
        if (earlier := waiting.get((ids[0], ids[1]))) is not None and earlier.missing:
            report = report._replace(missing=(earlier.missing + report.missing)[:GAPS_MAX])
        waiting[ids[0], ids[1]] = report
        if len(waiting) >= REPORTS_MAX:
            self._send_reports(source)

    def _report_later(self, until: float) -> None:
        for key in [key for key, at in self.later.items() if at <= until]:
            del self.later[key]
            self._report(key, Report(key[1], key[2]))

    def _send_reports(self, source: bytes) -> None:
        reports = self.reports.pop(source)
        self.emit(Frame(source, self.agent, encode_reports(reports.values()),
                        flags=REPORT).encode())

    def replied(self, source: bytes, conversation: int, message: int) -> None:
        """A reply is on its way, which tells as much as a report."""
        self.later.pop((source, conversation, message), None)

    def flush(self) -> None:
        """Sends the reports that wait. Call it after all datagrams at hand."""
        for source in [*self.reports]:
            self._send_reports(source)

    def report_all(self) -> None:
        """Also sends the reports that wait for a reply."""
        self._report_later(float("inf"))
        self.flush()

    def due(self, now: float) -> float | None:
        """Asks again for what is missing. Returns when to call it next."""
        if not (self.later or self.transfers or self.reports):
            return None
        self._report_later(now)
        if self.transfers and now >= self.check_at:
            self._ask_again(now)
        self.flush()
        times = [*self.later.values(), self.check_at] if self.transfers else self.later.values()
        return min(times, default=None)

    def _ask_again(self, now: float) -> None:
        senders = max(1, sum(now - each.progress_at < STALLED for each in self.room.holders))
        for key, transfer in [*self.transfers.items()]:
            if now >= transfer.progress_at + GIVE_UP:
                self._forget(key)
            elif now >= transfer.due_at(senders):
                transfer.wait = min(ASK_MAX, transfer.wait * 2)
                transfer.asked_at = now
                self._report(key, Report(key[1], key[2], transfer.received, transfer.granted, 0,
                                         transfer.gaps(transfer.received, transfer.granted)))
        self.check_at = min((each.due_at(senders) for each in self.transfers.values()),
                            default=now)
