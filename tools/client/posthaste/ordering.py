# SPDX-License-Identifier: BSD-3-Clause
"""Messages that have come before their turn, and which one is next in each conversation."""
from __future__ import annotations

import collections

from .frame import NUMBERS, RUN, Frame, precedes

ORDERS_MAX = 65_536  # then the one that has been idle for the longest time is forgotten
EARLY_BYTES_MAX = 32 * 2**20
EARLY_OVERHEAD = 512  # bytes that a message counts besides its data

Early = tuple[Frame, float]  # a whole message, and when it came


class Order:
    """One run of one sender's conversation."""

    __slots__ = ("run", "next", "early", "heard_at")

    def __init__(self, run: int, floor: int) -> None:
        self.run = run
        self.next = floor
        self.early: dict[int, Early] = {}  # by number
        self.heard_at = 0.0

    def details(self) -> bytes:
        """For a report."""
        return RUN.pack(self.run, self.next)


class Orders:
    def __init__(self) -> None:
        self._orders: collections.OrderedDict[tuple[bytes, int, int], Order] = \
            collections.OrderedDict()
        self.holding: dict[Order, None] = {}  # those with early messages
        self.bytes = 0

    def find(self, frame: Frame, run: int, floor: int, now: float) -> Order:
        """The sender waits for no message below `floor`, so the receiver does not either."""
        key = frame.source, frame.conversation, run
        if (order := self._orders.get(key)) is None:
            if len(self._orders) >= ORDERS_MAX:
                self.drop(self._orders.popitem(last=False)[1])
            order = self._orders[key] = Order(run, floor)
        else:
            self._orders.move_to_end(key)
        order.heard_at = now
        if precedes(order.next, floor):
            passed = (floor - order.next) % NUMBERS
            numbers = [*order.early] if passed > len(order.early) else \
                [(order.next + step) % NUMBERS for step in range(passed)]
            order.next = floor
            for number in numbers:
                if precedes(number, floor):
                    self.take(order, number)
        return order

    def has_room(self) -> bool:
        return self.bytes < EARLY_BYTES_MAX

    def hold(self, order: Order, number: int, message: Frame, at: float) -> None:
        order.early[number] = message, at
        self.holding[order] = None
        self.bytes += len(message.payload) + EARLY_OVERHEAD

    def take(self, order: Order, number: int) -> Early | None:
        if (early := order.early.pop(number, None)) is not None:
            self.bytes -= len(early[0].payload) + EARLY_OVERHEAD
            if not order.early:
                del self.holding[order]
        return early

    def drop(self, order: Order) -> None:
        """Their sender still has the early messages, and sends them again if it lives."""
        for number in [*order.early]:
            self.take(order, number)

    def drop_silent(self, since: float) -> None:
        for order in [each for each in self.holding if each.heard_at < since]:
            self.drop(order)
