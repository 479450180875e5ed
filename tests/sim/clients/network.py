# SPDX-License-Identifier: BSD-3-Clause
"""Virtual time, and links that delay, lose, copy and reorder datagrams."""
import dataclasses
import heapq
import itertools
import math
import random

# A router's datagrams take this part of a link's delay before they enter the link. So the routers'
# clock may lag by as much, and the simulator gets datagrams in batches.
LOOKAHEAD = 0.0001


class Clock:
    def __init__(self, seed):
        self.now = 1.0
        self.random = random.Random(seed)
        self.advance_routers = lambda until: math.inf  # returns the time that they have reached
        self._routers_at = 0.0
        self._events = []
        self._numbers = itertools.count()

    def at(self, time, action, *arguments):
        heapq.heappush(self._events, (max(time, self.now), next(self._numbers), action, arguments))

    def after(self, seconds, action, *arguments):
        self.at(self.now + seconds, action, *arguments)

    def run(self, seconds, until=lambda: False):
        end = self.now + seconds
        while True:
            due = self._events[0][0] if self._events else math.inf
            if min(due, end) > self._routers_at + LOOKAHEAD:
                self._routers_at = self.advance_routers(min(due, end))
            elif due > end:
                self.now = end
                return False
            else:
                self.now, _, action, arguments = heapq.heappop(self._events)
                action(*arguments)
                if until():
                    return True


@dataclasses.dataclass
class Link:
    """One direction between a host and its routers."""
    clock: Clock
    delay: float = 0.0001
    jitter: float = 0.0  # a tenth of the datagrams is up to so much later
    loss: float = 0.0
    copies: float = 0.0
    bits_per_second: float = 1e10
    queue: float = 1.0  # seconds
    cut: bool = False
    datagram_bytes: int = 65_507  # longer ones vanish
    longest: int = 0  # that has passed
    free_at: float = 0.0
    bytes: int = 0  # with IP and UDP headers
    datagrams: int = 0
    dropped: int = 0  # by the queue

    def carry(self, size, arrive, *arguments, passed=0.0):
        clock, chance = self.clock, self.clock.random.random
        self.bytes += size + 28
        self.datagrams += 1
        if self.cut or size > self.datagram_bytes or self.loss and chance() < self.loss:
            return
        self.longest = max(self.longest, size)
        if self.free_at - clock.now > self.queue:
            self.dropped += 1
            return
        self.free_at = max(self.free_at, clock.now) + 8 * (size + 42) / self.bits_per_second
        for _ in range(2 if self.copies and chance() < self.copies else 1):
            late = self.jitter * chance() if self.jitter and chance() < 0.1 else 0.0
            clock.at(self.free_at + self.delay - passed + late, arrive, *arguments)
