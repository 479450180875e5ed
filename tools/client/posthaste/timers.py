# SPDX-License-Identifier: BSD-3-Clause
"""The timers of a Core, and the waits between repetitions."""
from __future__ import annotations

import heapq
import itertools
import math
from collections.abc import Callable
from typing import Generic, Protocol, TypeVar

NEVER = math.inf

Random = Callable[[], int]  # 64 bits


class Timed(Protocol):
    wake_at: float  # NEVER: it has no timer


Item = TypeVar("Item", bound=Timed)


class Timers(Generic[Item]):
    """An item has one timer, which only moves forward in the queue. If it fires too early, the
    item sets it again. So a time that moves back with each frame costs nothing."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Item]] = []
        self._numbers = itertools.count()
        self._tidy_at = 1_024  # entries
        self.first_at = NEVER  # none fires before

    def set(self, item: Item, at: float) -> None:
        if at < item.wake_at:
            item.wake_at = at
            heapq.heappush(self._heap, (at, next(self._numbers), item))
            self.first_at = min(self.first_at, at)
            if len(self._heap) >= self._tidy_at:
                self._heap = [entry for entry in self._heap if entry[0] == entry[2].wake_at]
                heapq.heapify(self._heap)
                self._tidy_at = 1_024 + 2 * len(self._heap)

    def take(self, now: float) -> Item | None:
        """An item whose timer has fired."""
        while self._heap:
            at, _, item = self._heap[0]
            if at == item.wake_at and at > now:
                self.first_at = at
                return None
            heapq.heappop(self._heap)
            if at == item.wake_at:
                item.wake_at = NEVER
                return item
        self.first_at = NEVER
        return None


def jitter(seconds: float, random: Random) -> float:
    """Three quarters of the time, up to all of it. Agents that failed together drift apart."""
    return seconds * (0.75 + random() % 256 / 1_024)


def share_of(seconds: float, random: Random) -> float:
    """Any part of the time."""
    return seconds * (random() % 1_024) / 1_024
