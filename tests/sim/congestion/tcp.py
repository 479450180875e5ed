# SPDX-License-Identifier: BSD-3-Clause
"""A model of a TCP connection that always has data: CUBIC (RFC 9438) with selective ACKs."""
import math

SEGMENT_BYTES, ACK_BYTES = 1_472, 24  # as UDP payloads of the same size on the wire
BETA, C = 0.7, 0.4
RTO_MIN = 0.2


class Cubic:
    """`up` must not reorder, since each gap counts as a loss."""

    def __init__(self, clock, up, down):
        self.clock, self.up, self.down = clock, up, down
        self.arrived_bytes = self.sent = self.settled = self.recovery_end = 0
        self.window, self.threshold = 10, math.inf
        self.peak = self.reno_window = self.rtt = self.timeouts = 0
        self.decreased_at = self.acked_at = clock.now
        self._send()
        self._check_timeout()

    def _send(self):
        while self.sent - self.settled + 1 <= self.window:
            self.up.carry(SEGMENT_BYTES, self._arrive, self.sent, self.clock.now)
            self.sent += 1

    def _arrive(self, number, sent_at):
        self.arrived_bytes += SEGMENT_BYTES
        # Without jitter, the segments would keep a fixed phase to the departures from a full queue.
        jitter = self.clock.random.random() * SEGMENT_BYTES * 8 / self.up.bits_per_second
        self.clock.after(jitter, self.down.carry, ACK_BYTES, self._take_ack, number, sent_at)

    def _take_ack(self, number, sent_at):
        if number < self.settled:
            return
        self.acked_at, self.rtt, self.timeouts = self.clock.now, self.clock.now - sent_at, 0
        if number > max(self.settled, self.recovery_end):
            self._decrease()
        elif self.window < self.threshold:
            self.window += 1
        elif number >= self.recovery_end:
            self._grow()
        self.settled = number + 1
        self._send()

    def _grow(self):
        plateau = (max(0, self.peak - self.threshold) / C) ** (1 / 3)
        cubic = self.peak + C * (self.clock.now + self.rtt - self.decreased_at - plateau) ** 3
        self.reno_window += 3 * (1 - BETA) / (1 + BETA) / self.window
        step = min(max(0, cubic / self.window - 1), 0.5)
        self.window = max(self.window + step, self.reno_window)

    def _decrease(self):
        self.peak = self.window * ((1 + BETA) / 2 if self.window < self.peak else 1)
        self.window = self.threshold = self.reno_window = max(2, BETA * self.window)
        self.recovery_end, self.decreased_at = self.sent, self.clock.now

    def _check_timeout(self):
        if self.clock.now >= self.acked_at + (RTO_MIN + 2 * self.rtt) * 2 ** self.timeouts:
            self._decrease()
            self.window, self.settled, self.acked_at = 1, self.sent, self.clock.now
            self.timeouts += 1
            self._send()
        self.clock.after(0.02, self._check_timeout)
