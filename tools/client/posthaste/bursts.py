# SPDX-License-Identifier: BSD-3-Clause
"""On a short path, the frames on their way lie in the socket buffer of the router or the receiver.
A burst that overflows it loses its end, which only a timeout reveals. This host's buffer stands for
theirs."""
from __future__ import annotations

from .delivery import Delivery
from .frame import DATAGRAM_MIN
from .path import Path
from .timers import NEVER

# A round trip in which nearly all of a window is in queues. That of two Python agents on one host
# is often over 1 ms.
NEAR_SECONDS = 0.004
BURST_MIN = 96  # frames; two trains, which any socket holds
OVERFLOW_SECONDS = 1.0  # for so long a loss keeps bursts short


class Bursts:
    def __init__(self) -> None:
        self.frames = NEVER  # long ones that a socket's buffer holds; a core alone has no limit

    def _of(self, path: Path, now: float) -> float:
        return min(self.frames, path.overflow_frames) if now < path.overflow_until else self.frames

    def most(self, delivery: Delivery, path: Path, now: float) -> float:
        """A frame of this message leaves only while fewer are on their way."""
        limited = len(delivery.payload) > DATAGRAM_MIN and path.trip.least < NEAR_SECONDS
        return self._of(path, now) if limited and self.frames != NEVER else NEVER

    def lost(self, path: Path, number: int, now: float) -> None:
        """Their buffer may be smaller, or others fill it too. The window alone would overflow it
        again after a few of its short round trips."""
        if number >= path.overflow_from:
            path.overflow_frames = max(BURST_MIN, min(self._of(path, now), path.window.size) // 2)
            path.overflow_from, path.overflow_until = path.next_number, now + OVERFLOW_SECONDS
