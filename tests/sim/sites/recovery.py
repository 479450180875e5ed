# SPDX-License-Identifier: BSD-3-Clause
"""The rule *no recovery*: a steady sender's traffic and delay return to normal after a fault."""
from __future__ import annotations

import math
from typing import NamedTuple

from history.record import Call

from .agents import Running
from .virtual_site import VirtualSite

RECOVERY_SECONDS = 30.0
WINDOW_SECONDS = 3.0
TRAFFIC_FACTOR = 2.0
EXTRA_DELAY_SECONDS = 0.5


class Load(NamedTuple):
    bytes_per_call: float  # including the frames that the uplink or the router drops
    delay: float  # of the slowest call; an incomplete call counts with its age

    def is_near(self, normal: Load) -> bool:
        return (self.bytes_per_call <= TRAFFIC_FACTOR * normal.bytes_per_call
                and self.delay <= normal.delay + EXTRA_DELAY_SECONDS)

    def __str__(self) -> str:
        return f"{self.bytes_per_call:.0f} bytes per call and a delay of {self.delay:.2f} s"


class Recovery:
    """Measures the normal load on creation. The sender must be alone on its host."""

    def __init__(self, site: VirtualSite, sender: Running) -> None:
        self._site, self._sender = site, sender
        self._clock, self._record = sender.owner.clock, sender.owner.record
        self._normal = self._measure()

    def check(self) -> None:
        """Call this when the fault has ended."""
        deadline = self._clock.now() + RECOVERY_SECONDS
        load = self._measure()
        while not load.is_near(self._normal) and self._clock.now() < deadline:
            load = self._measure()
        self._record.require(load.is_near(self._normal), "no recovery",
                             f"{self._sender.name} has {load} after {RECOVERY_SECONDS:.0f} s; "
                             f"before the fault it had {self._normal}")

    def _measure(self) -> Load:
        host = self._sender.recorded.agent.host
        first, before = len(self._sender.calls), self._site.bytes_sent_by(host)
        self._clock.let_pass(WINDOW_SECONDS)
        calls = self._sender.calls[first:]
        if not calls:
            return Load(math.inf, math.inf)
        return Load((self._site.bytes_sent_by(host) - before) / len(calls),
                    max(map(self._delay_of, calls)))

    def _delay_of(self, call: Call) -> float:
        if call.kind == "all" and len(call.arrivals) >= len(self._record.processes_of(call.to)):
            return call.arrivals[-1].at - call.begin
        return (call.end if call.outcome == "ok" else self._clock.now()) - call.begin
