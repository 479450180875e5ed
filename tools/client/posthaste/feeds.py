# SPDX-License-Identifier: BSD-3-Clause
"""The feeds of a sender, and when their frames leave."""
from __future__ import annotations

import functools
from collections.abc import Callable

from .errors import PosthasteError
from .feed import (
    BURST_FRAMES, FEED_IDS, LAZY_SECONDS, MS, NOWHERE, NUMBER_BITS, PACING, PROGRESS, QUIET_SECONDS,
    STRANGER_SECONDS, TLV_PROGRESS, WANTS_REPORT)
from .feed_audience import Audience
from .feed_history import Cut, History, Outlet
from .feed_repairs import Account, Repairs
from .frame import NUMBERS, Frame, read_tlvs
from .packing import PACK_SECONDS
from .queries import Queries, Query
from .sending import Deliveries
from .timers import NEVER, Random, Timers

FEEDS_MAX = 4_096  # then the idlest is forgotten
QUEUED_MAX, ALL_QUEUED_MAX = 4 * 2**20, 64 * 2**20  # bytes; then the program waits
TOKENS, DENSE_FRAMES = 32, 16
CAREFUL_STEP, PLAIN_STEP = 0.004, 0.000_5  # seconds for TOKENS frames
PAUSE_SECONDS = 0.01  # ends a burst
OLD_LIST, PLAIN_LIST = 5.0, 0.25  # seconds: outside of bursts; while nothing is packed


class Feed:
    wake_at = NEVER
    unmarked = 0  # frames since the last one that wanted reports
    tokens, tokens_at = 0, 0.0  # frames that may leave before that time, if no window paces them

    def __init__(self, history: History, conversation: int,
                 start_query: Callable[[Feed, float], None], now: float) -> None:
        self.history = history
        self.repairs = Repairs(history, conversation)
        self.audience = Audience(self.repairs, functools.partial(start_query, self), now)

    def _take_token(self, now: float) -> bool:
        """A clock paces the frames for providers that do not report. It is slow while they may
        begin to."""
        audience = self.audience
        if now >= self.tokens_at:
            careful = not audience.has_list or \
                audience.has_only_members() and not audience.knows_all(now) or \
                audience.strangers and now < audience.strangers_at + STRANGER_SECONDS
            self.tokens, self.tokens_at = TOKENS, now + (CAREFUL_STEP if careful else PLAIN_STEP)
        self.tokens -= 1
        return self.tokens >= 0

    def _send_next(self, packs: bool, whole: int, now: float) -> None:
        audience, pause, flags = self.audience, now - self.history.sent_at, 0
        self.unmarked += 1
        if self.unmarked >= audience.allowed // 4 and audience.has_list:
            flags, self.unmarked = WANTS_REPORT, 0
        audience.run = audience.run + 1 if pause < PAUSE_SECONDS else 1
        audience.dense += pause < MS
        pacing = PACING.pack(int(min(pause / MS, NUMBERS - 1)),
                             len(audience.members) if audience.has_list else 0)
        self.history.send(Cut(b"", NOWHERE, packs, whole, flags, pacing), now)

    def send_queued(self, datagram_bytes: int, now: float) -> float:
        """Sends what may be sent. Returns when more may be; NEVER: after a message or a report."""
        history, audience = self.history, self.audience
        if not history.queued or history.frames >= audience.limit:
            return NEVER
        known = audience.knows_all(now)
        packs, room = known and now >= self.repairs.packs_at, history.pack_room()
        while history.queued and history.frames < audience.limit:
            if packs and history.queued < room and now < history.sent_at + PACK_SECONDS and \
                    not audience.hurried and history.long_at != history.sent_at:
                return history.sent_at + PACK_SECONDS
            if (not known or not audience.keeping_up) and not self._take_token(now):
                return self.tokens_at
            self._send_next(packs, history.size if known else datagram_bytes, now)
        return NEVER

    def _after_sending(self, now: float) -> None:
        history, audience = self.history, self.audience
        history.outlet.progress += 1
        if audience.dense >= DENSE_FRAMES:
            audience.list(audience.refresh() if audience.has_only_members() else PLAIN_LIST, now)
        elif history.frames >= audience.listed_frames + 2:
            audience.list(OLD_LIST, now)
        audience.unsettled |= bool(audience.members) or audience.listing
        eager = audience.run >= BURST_FRAMES or history.queued
        wait = MS if audience.hurried else QUIET_SECONDS if eager else LAZY_SECONDS
        audience.review_at = min(audience.review_at, now + wait)

    def serve(self, datagram_bytes: int, now: float) -> float:
        """Returns when to call it next."""
        history, audience, frames = self.history, self.audience, self.history.frames
        if now >= self.repairs.raise_at or history.size > datagram_bytes:
            history.size, self.repairs.raise_at = datagram_bytes, NEVER
        if now >= audience.review_at:
            audience.review(now)
        send_at = self.send_queued(datagram_bytes, now)
        if history.frames != frames:
            self._after_sending(now)
        if history.queued and history.frames >= audience.limit:
            audience.review_at = min(audience.review_at, now + QUIET_SECONDS)
        return min(send_at, audience.review_at,
                   history.trim(audience.slowest, audience.has_laggards, now))


class Feeds:
    """`unsent` is told of each message that never left, with the name of its capability."""

    def __init__(self, outlet: Outlet, deliveries: Deliveries, queries: Queries,
                 random: Random) -> None:
        self.outlet, self.deliveries, self.queries = outlet, deliveries, queries
        self.sizes, self.random = deliveries.transmitter.sizes, random
        self.by_capability: dict[bytes, Feed] = {}  # the idlest first
        self.by_id: dict[int, Feed] = {}
        self.next_id = -1
        self.timers: Timers[Feed] = Timers()
        self.busy: set[Feed] = set()  # with messages that are queued, or not confirmed
        self.unsent: Callable[[str, bytes], None] = lambda name, data: None
        self._waiting: list[tuple[Callable[[], bool], Callable[[], None]]] = []

    def _delete(self, feed: Feed) -> None:
        history = feed.history
        for member in feed.audience.members.values():
            feed.repairs.end(member)
        for data in history.unsent_messages():
            self.unsent(history.name, data)
        history.close()
        self.outlet.members -= len(feed.audience.members)
        del self.by_capability[history.capability], self.by_id[history.ids >> NUMBER_BITS]
        self.busy.discard(feed)
        feed.wake_at = NEVER

    def _new(self, capability: bytes, name: str, now: float) -> Feed:
        while len(self.by_id) >= FEEDS_MAX and (idlest := next(
                (each for each in self.by_capability.values() if not each.history.queued), None)):
            self._delete(idlest)
        self.next_id = (self.random() if self.next_id < 0 else self.next_id + 1) % FEED_IDS
        while self.next_id in self.by_id:
            self.next_id = (self.next_id + 1) % FEED_IDS
        history = History(self.outlet, self.next_id, capability, name, self.sizes.datagram_bytes)
        feed = self.by_id[self.next_id] = Feed(history, self.random(), self._start_query, now)
        return feed

    def send(self, capability: bytes, name: str, data: bytes, conversation: int | None,
             trace: bytes, now: float) -> None:
        feed = self.by_capability.get(capability)
        if feed is not None and feed.history.count + 2 >> NUMBER_BITS:
            self._delete(feed)  # its numbers are used up
        feed = self.by_capability.pop(capability, None) or self._new(capability, name, now)
        self.by_capability[capability] = feed
        history = feed.history
        # A message joins those that wait, unless it fills their pack.
        wakes = not history.queued or history.queued < history.pack_room() <= \
            history.queued + 2 + len(data)
        conversation = feed.repairs.conversation if conversation is None else conversation
        history.add(data, conversation, trace)
        if wakes:
            self.busy.add(feed)
            self.timers.set(feed, now)

    def _start_query(self, feed: Feed, deadline: float) -> None:
        def done(error: PosthasteError | None) -> None:
            if self.by_id.get(feed.history.ids >> NUMBER_BITS) is feed:
                feed.tokens_at = feed.tokens_at if feed.audience.has_list else 0.0
                now = self.deliveries.now
                feed.audience.listed(None if error else (each.bytes for each in query.found), now)
                self.timers.set(feed, now)

        query = Query(feed.history.name, False, deadline, done, {}, denied=True)
        self.queries.start(query)

    def report(self, frame: Frame, came_at: float, now: float) -> None:
        """Raises Malformed."""
        feed = self.by_id.get(frame.message >> NUMBER_BITS)
        if feed and len(value := read_tlvs(frame.tlvs).get(TLV_PROGRESS, b"")) >= PROGRESS.size:
            feed.audience.report(frame.source, frame.conversation % NUMBERS, Account.read(value),
                                 came_at, now)
            self.timers.set(feed, feed.audience.review_at)

    def error(self, frame: Frame, now: float) -> None:
        """Takes a router's error, if it is about a feed. Raises Malformed."""
        if feed := self.by_id.get(frame.message >> NUMBER_BITS):
            feed.repairs.error(frame, now)

    def has_room(self, capability: bytes) -> bool:
        """Whether the program may add a message without waiting."""
        feed = self.by_capability.get(capability)
        return self.outlet.queued <= ALL_QUEUED_MAX and \
            (feed is None or feed.history.queued <= QUEUED_MAX)

    def when_room(self, capability: bytes, callback: Callable[[], None]) -> None:
        """Has due() call back."""
        self._waiting.append((functools.partial(self.has_room, capability), callback))

    def when_settled(self, callback: Callable[[], None], now: float) -> None:
        """Asks the providers now. due() calls back when they have all messages."""
        for feed in self.busy:
            feed.audience.hurried, feed.audience.review_at = True, min(feed.audience.review_at, now)
            self.timers.set(feed, now)
        self._waiting.append((lambda: not self.busy, callback))

    def is_active(self) -> bool:
        """Whether due() may have something to do."""
        return bool(self.by_id or self._waiting)

    def due(self, now: float) -> float:
        """Returns when to call it next."""
        while now >= self.timers.first_at and (feed := self.timers.take(now)) is not None:
            self.timers.set(feed, max(feed.serve(self.sizes.datagram_bytes, now), now + 1e-6))
            if feed.history.queued or feed.audience.unsettled:
                self.busy.add(feed)
            else:
                self.busy.discard(feed)
        if self._waiting:
            waiting, self._waiting = self._waiting, []
            for holds, callback in waiting:
                callback() if holds() else self._waiting.append((holds, callback))
        return self.timers.first_at

    def end(self, now: float) -> None:
        """Tells the providers what they will not get, and deletes all feeds."""
        for feed in [*self.by_id.values()]:
            feed.audience.hurried = True
            feed.send_queued(self.sizes.datagram_bytes, now)
            self._delete(feed)
