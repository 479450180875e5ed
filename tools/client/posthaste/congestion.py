# SPDX-License-Identifier: BSD-3-Clause
"""The round trip to a destination, and how many frames may be on their way there."""
from __future__ import annotations

import math

FIRST_TIMEOUT = 0.1  # seconds, while no round trip is known
TIMEOUT_MIN = 0.02  # a busy receiver is often this late
BASIC_WAIT = 0.05  # an agent that reports nothing has so long for its answer
REPORT_SLACK = 0.01  # a report may wait 5 ms, and its timer may be late
SAMPLES = 4  # the least of so many tells a queue from a late thread
QUEUE_MIN = 0.001  # seconds

WINDOW_FIRST, WINDOW_MIN, WINDOW_MAX = 32.0, 4.0, 16_384.0  # frames
DECREASE = 0.7  # as in CUBIC (RFC 9438)
INCREASE = 0.5  # frames in a round trip; with DECREASE as fast as Reno (RFC 9438, 4.3)
FAST_INCREASE = 0.25  # of the window in a round trip, while there is no queue
CAREFUL_ROUNDS = 16  # round trips without FAST_INCREASE after heavy loss: the buffer is small
LOSS_WEIGHT = 8  # FAST_INCREASE is used up at a loss of 2.5 %


class RoundTrip:
    """The estimates of RFC 9002, section 5, and whether frames wait in a queue on the way."""

    __slots__ = ("latest", "least", "smoothed", "variation", "recent", "queued", "basic", "_block",
                 "_count")

    def __init__(self) -> None:
        self.latest = self.smoothed = self.variation = 0.0  # 0: not measured yet
        self.least = self._block = math.inf
        self.recent = 0.0  # the least of the last SAMPLES
        self.queued = False
        self.basic = False  # the last answer was
        self._count = 0

    def sample(self, seconds: float, delay: float) -> None:
        """`delay`: how long the report has waited at the receiver."""
        seconds = self.latest = seconds - delay if seconds > delay else seconds or 1e-6
        if self.smoothed:
            difference = seconds - self.smoothed
            self.variation += (abs(difference) - self.variation) / 4
            self.smoothed += difference / 8
        else:
            self.smoothed, self.variation = seconds, seconds / 2
        if seconds < self._block:
            self._block = seconds
            if seconds < self.least:
                self.least = seconds
        self._count += 1
        if self._count == SAMPLES:
            self.recent, self._block, self._count = self._block, math.inf, 0
            self.queued = self.recent > self.least + max(QUEUE_MIN, self.least / 8)

    def timeout(self, to_router: float) -> float:
        """Seconds without a report until a frame is repeated (RFC 9002, 6.2.1)."""
        if not self.smoothed:
            return max(FIRST_TIMEOUT, 3 * to_router)
        return max(BASIC_WAIT if self.basic else TIMEOUT_MIN,
                   self.smoothed + 4 * self.variation + REPORT_SLACK)

    def loss_delay(self) -> float:
        """The age at which a frame is lost if a later one has arrived (RFC 9002, 6.1.2)."""
        slack = BASIC_WAIT if self.basic else REPORT_SLACK
        return 1.125 * max(self.smoothed, self.latest) + slack


class Window:
    """Loss means congestion if there is a queue, or if it is heavy. Then the window behaves like
    Reno's, and shares a link with TCP. Without a queue it grows fast, so that a little loss on a
    long path does not keep it small."""

    __slots__ = ("size", "slow_start", "limited", "_was_limited", "_round_end", "recovery_end",
                 "_arrived", "_lost", "_careful")

    def __init__(self) -> None:
        self.size = WINDOW_FIRST
        self.slow_start = True
        self.limited = self._was_limited = False  # frames have waited for it, in this round trip
        self._round_end = self.recovery_end = 0  # numbers of frames
        self._arrived = self._lost = 0  # in this round trip
        self._careful = 0  # round trips

    def grow(self, frames: int, trip: RoundTrip) -> None:
        """So many have arrived that were sent after the last decrease."""
        self._arrived += frames
        if (self.limited or self._was_limited) and self.size < WINDOW_MAX:
            if trip.queued or self._careful:
                more = INCREASE / self.size
            else:
                more = 1 if self.slow_start else FAST_INCREASE
            self.size = min(WINDOW_MAX, self.size + frames * more)

    def arrived(self, number: int, next_number: int, trip: RoundTrip) -> None:
        if number >= self.recovery_end:
            self.grow(1, trip)
        else:
            self._arrived += 1
        if number >= self._round_end:
            if self._lost and not self.slow_start:
                share = self._lost / (self._arrived + self._lost)
                self.size = max(WINDOW_MIN, self.size * max(DECREASE, 1 - LOSS_WEIGHT * share))
            self._careful = max(0, self._careful - 1)
            self._was_limited, self.limited = self.limited, False
            self._round_end, self._arrived, self._lost = next_number, 0, 0

    def lost(self, number: int, next_number: int, trip: RoundTrip) -> None:
        if number < self.recovery_end:
            return  # it was sent before the last decrease
        self._lost += 1
        if self._lost >= 3 and self._lost > self.size / 10:
            self._decrease(DECREASE, next_number)
            self._careful = CAREFUL_ROUNDS
        elif trip.queued:  # by no more than is needed to empty the queue
            share = trip.least / trip.recent  # over 1: timeouts have made it forget the least
            self._decrease(share if DECREASE < share <= 1 else DECREASE, next_number)

    def _decrease(self, factor: float, next_number: int) -> None:
        self.size = max(WINDOW_MIN, self.size * factor)
        self.slow_start = False
        self.recovery_end, self._lost = next_number, 0

    def restart(self, size: float) -> None:
        """What was known of the path may hold no longer."""
        self.size = min(self.size, size)
        self.slow_start, self._careful = True, 0
