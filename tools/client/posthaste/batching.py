# SPDX-License-Identifier: BSD-3-Clause
"""Collects the small messages of a stream to a capability in batches. The first message of a batch,
its lead, goes to the capability alone. The others follow it to the provider that the router has
chosen, in packs."""
from __future__ import annotations

from typing import TYPE_CHECKING

from .batch_cutting import Batched, Cutter, may_pack
from .delivery import REPEAT_NEVER, Done
from .errors import PosthasteError
from .frame import OWN_IDS, RECORD_IDS
from .packing import PACK_SECONDS, TIMEOUT_SLACK
from .path import Path
from .sending import Deliveries
from .timers import NEVER

if TYPE_CHECKING:
    from .core import Destination

RECORDS_MIN, RECORDS_MAX = 3, 128
BYTES_MAX = 16 * 1_024
# A batch has at most this part of the stream so far. So a short stream is spread over the providers
# message by message, and a long one by many choices of the router.
SHARE = 128
NAMED_ALONE = 16  # messages at the start of a stream, if they have a conversation
OPEN_MAX = 16
STREAM_GAP = 0.005  # seconds; ends a stream, unless messages are on their way
LEAD_IS_LATE = 0.005  # and two round trips
ONCE_SECONDS = 3.0  # for a batch of messages without acknowledgement
SPREAD = 0x9e37_79b9_7f4a_7c15  # makes conversation ids of message ids

Key = tuple["Destination", int | None, bool]  # with the conversation, and whether it is sent once


class Batch:
    """One that still takes messages."""

    __slots__ = ("records", "records_max", "room", "salt", "due_at", "timeout")

    def __init__(self, records_max: int, room: int, salt: int, due_at: float,
                 timeout: float) -> None:
        self.records: list[Batched] = []
        self.records_max = records_max
        self.room = room  # that is left
        self.salt = salt
        self.due_at = due_at
        self.timeout = timeout  # of all its messages


class Batches:
    def __init__(self, deliveries: Deliveries) -> None:
        self.deliveries = deliveries
        self.cutter = Cutter(deliveries)
        self.waiting: dict[Key, Batch] = {}

    def find(self, to: Destination, size: int, conversation: int | None, once: bool,
             timeout: float, now: float) -> Batch | None:
        """The batch that add() must put a message of this size in. None: it goes alone."""
        origin = self.deliveries.paths[to.id]
        gap, origin.stream_at = now - origin.stream_at, now
        begins = gap > STREAM_GAP and not origin.unreported or not may_pack(origin, now)
        origin.stream_count = 1 if begins else origin.stream_count + 1
        key, size = (to, conversation, once), size + RECORD_IDS.size
        batch = self.waiting.get(key)
        if batch is None and (gap >= PACK_SECONDS or origin.stream_count <= NAMED_ALONE) or \
                2 * size > (room := self.cutter.room(origin, to.capability)):
            return None
        if batch is not None:
            if size <= batch.room and abs(batch.timeout - timeout) <= TIMEOUT_SLACK:
                return batch
            self._start(key, now)
        if len(self.waiting) >= OPEN_MAX or \
                not (records := self._records_allowed(origin, conversation, once, now)):
            return None
        batch = self.waiting[key] = Batch(records, BYTES_MAX if conversation is None else room,
                                          self.deliveries.random(), now + PACK_SECONDS, timeout)
        return batch

    def add(self, batch: Batch, to: Destination, data: bytes, conversation: int | None,
            once: bool, done: Done, now: float) -> None:
        message = self.deliveries.next_message()
        own = (batch.salt + message * SPREAD) % 2**64 if conversation is None else conversation
        batch.records.append((RECORD_IDS.pack(len(data) | OWN_IDS, 0, own, message) + data, done))
        batch.room -= RECORD_IDS.size + len(data)
        if len(batch.records) == batch.records_max:
            self._start((to, conversation, once), now)

    @staticmethod
    def _records_allowed(origin: Path, conversation: int | None, once: bool, now: float) -> int:
        """How many messages a batch may have that begins now; 0: none begins."""
        if origin.code or (has_late_lead(origin, now) if once else not origin.unreported):
            return 0
        if conversation is not None:
            return RECORDS_MAX if not once and origin.stream_count > NAMED_ALONE else 0
        share = min(origin.stream_count // SHARE, RECORDS_MAX)
        return share if share >= RECORDS_MIN else 0

    def _start(self, key: Key, now: float) -> None:
        batch, (to, conversation, once) = self.waiting.pop(key), key
        delivery = self.cutter.pack(to.id, to.addressing, to.capability, batch.records,
                                    now + (ONCE_SECONDS if once else batch.timeout))
        if once:
            delivery.once, delivery.repeat = True, REPEAT_NEVER
        if conversation is not None:
            delivery.sequence = self.deliveries.sequence(to.id, to.addressing, conversation)
        self.deliveries.start(delivery, now)

    def send_to(self, capability: bytes, now: float) -> None:
        """So that a message in a frame of its own does not overtake them."""
        for key in [key for key in self.waiting if key[0].id == capability]:
            self._start(key, now)

    def end(self, error: PosthasteError) -> None:
        waiting, self.waiting = self.waiting, {}
        for batch in waiting.values():
            for _, done in batch.records:
                done(error)

    def due(self, until: float, now: float) -> float:
        """Starts the batches that are due by `until`. Returns when to call it next."""
        first = NEVER
        for key, batch in [*self.waiting.items()]:
            if batch.due_at <= until:
                self._start(key, now)
            else:
                first = min(first, batch.due_at)
        return first


def has_late_lead(origin: Path, now: float) -> bool:
    """A provider that reads single frames reports nothing. Few messages should wait for it."""
    sent_at = next(iter(origin.deliveries)).first_at if origin.deliveries else 0.0
    return bool(sent_at) and now > sent_at + LEAD_IS_LATE + 2 * origin.trip.smoothed
