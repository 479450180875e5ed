# SPDX-License-Identifier: BSD-3-Clause
"""Small messages to one agent that wait a moment, so that they leave in one frame."""
from __future__ import annotations

from collections.abc import Callable

from posthaste_client import AGENT, HEADER_BYTES

from .delivery import Delivery, Done
from .errors import PosthasteError
from .frame import DATAGRAM_MIN, EXTENDED, PACKED, TAG_ROOM, Frame, Record, encode_record
from .path import Path
from .sending import Deliveries
from .timers import NEVER

PACK_SECONDS = 0.0002  # a message that follows another one this soon waits for others
TIMEOUT_SLACK = 0.01  # seconds by which the timeouts of messages in one frame may differ
RECORD_ROOM = 20


class Pack:
    __slots__ = ("records", "bytes", "first", "done", "due_at", "timeout")

    def __init__(self, first: Record, due_at: float, timeout: float) -> None:
        self.first = first
        self.records: list[bytes] = []
        self.bytes = 0
        self.done: list[Done] = []  # empty: the messages are sent once
        self.due_at = due_at
        self.timeout = timeout  # of all its messages

    def tell(self, error: PosthasteError | None) -> None:
        for done in self.done:
            done(error)


class Packs:
    """By agent; and there by conversation, or None for the messages that are sent once."""

    def __init__(self, agent: bytes, emit: Callable[[bytes], None], deliveries: Deliveries) -> None:
        self.agent = agent
        self.emit = emit
        self.deliveries = deliveries
        self.sizes = deliveries.transmitter.sizes
        self.waiting: dict[bytes, dict[int | None, Pack]] = {}

    def add(self, path: Path, record: Record, done: Done | None, room: int, timeout: float,
            now: float) -> None:
        """The frame leaves at once if none went before."""
        key = None if done is None else record.conversation
        pack = self.waiting[path.id].get(key) if path.id in self.waiting else None
        if pack is not None and (pack.bytes + len(record.data) + RECORD_ROOM > room or
                                 done is not None and abs(pack.timeout - timeout) > TIMEOUT_SLACK):
            self._send(path.id, key, now)
            pack = None
        if pack is None:
            soon = now - path.packed_at < PACK_SECONDS
            pack = Pack(record, now + PACK_SECONDS if soon else now, timeout)
            self.waiting.setdefault(path.id, {})[key] = pack
        like = pack.first._replace(message=(pack.first.message + len(pack.records)) % 2**64)
        pack.records.append(encode_record(record, like))
        pack.bytes += len(pack.records[-1])
        if done is not None:
            pack.done.append(done)
        if pack.due_at <= now:
            self._send(path.id, key, now)

    def _send(self, destination: bytes, key: int | None, now: float) -> None:
        pack = self.waiting[destination].pop(key)
        if not self.waiting[destination]:
            del self.waiting[destination]
        path = self.deliveries.paths[destination]
        path.packed_at = now
        data, (_, _, conversation, message) = b"".join(pack.records), pack.first
        if key is None:
            flags = PACKED | EXTENDED
            if HEADER_BYTES + TAG_ROOM + len(data) > DATAGRAM_MIN:
                flags |= self.sizes.sent_once(path, conversation, message, now)
            self.emit(Frame(destination, self.agent, data, flags=flags,
                            conversation=conversation, message=message).encode())
            return
        delivery = Delivery(destination, data, conversation, message, 0, now + pack.timeout,
                            pack.tell)
        delivery.flags |= PACKED
        delivery.dones = pack.done
        delivery.sequence = self.deliveries.sequence(destination, AGENT, conversation)
        self.deliveries.start(delivery, now)

    def send_to(self, destination: bytes, now: float) -> None:
        """So that a message in a frame of its own does not overtake them."""
        for key in [*self.waiting.get(destination, ())]:
            self._send(destination, key, now)

    def send_all(self, now: float) -> None:
        for destination in [*self.waiting]:
            self.send_to(destination, now)

    def end(self, error: PosthasteError) -> None:
        waiting, self.waiting = self.waiting, {}
        for packs in waiting.values():
            for pack in packs.values():
                pack.tell(error)

    def due(self, now: float) -> float:
        """Returns when to call it next."""
        first = NEVER
        for destination, packs in [*self.waiting.items()]:
            for key, pack in [*packs.items()]:
                if pack.due_at <= now:
                    self._send(destination, key, now)
                else:
                    first = min(first, pack.due_at)
        return first
