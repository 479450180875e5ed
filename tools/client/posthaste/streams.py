# SPDX-License-Identifier: BSD-3-Clause
"""The parts of an answer that wait for the caller's program."""
from __future__ import annotations

import collections
from collections.abc import Callable
from typing import TYPE_CHECKING

from .frame import Frame
from .jobs import PARTS_BYTES_MAX, PARTS_MAX

if TYPE_CHECKING:
    from .receiving import Arrival


class Parts:
    """`arrived` is called when a part is added."""

    def __init__(self, arrived: Callable[[], None]) -> None:
        self.arrived = arrived
        self.waiting: collections.deque[Arrival] = collections.deque()
        self.bytes = 0
        self.begun = False  # the request cannot be repeated any more
        self.refused: Frame | None = None  # for lack of room

    def is_full(self) -> bool:
        return len(self.waiting) >= PARTS_MAX or self.bytes >= PARTS_BYTES_MAX

    def add(self, part: Arrival) -> None:
        self.waiting.append(part)
        self.bytes += len(part.data)
        self.begun = True
        self.arrived()

    def take(self) -> tuple[Arrival, Frame | None]:
        """The next part; and the frame that was refused, once half of the room is free."""
        part, refused = self.waiting.popleft(), None
        self.bytes -= len(part.data)
        if len(self.waiting) <= PARTS_MAX // 2 and self.bytes <= PARTS_BYTES_MAX // 2:
            refused, self.refused = self.refused, None
        return part, refused
