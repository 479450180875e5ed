# SPDX-License-Identifier: BSD-3-Clause
"""The cases of `tools/bench messages`, their goals, and the ways to use libnats in each."""
from __future__ import annotations

import pathlib
from typing import NamedTuple

KIB = 1024
NATS_PY, STAND_IN = "nats.py", "a stand-in for nats.py"


class Line(NamedTuple):
    """A line of the table. Its ratio is above 1 where Posthaste is the faster."""
    title: str
    figure: str  # of a Turn: per_second, median_us or p99_us
    goal: float | None


class Row(NamedTuple):
    """One load. It gives one line or two."""
    name: str
    lines: tuple[Line, ...]
    requests: bool
    to: str = "capability"
    size: int = 100
    senders: int = 1
    receivers: int = 1
    messages: int = 0  # of each sender; 0: it sends for send_ms
    send_ms: int = 400
    python: bool = False
    in_flight: int = 1  # requests of a Python client

    @property
    def copies(self) -> int:
        """How often each message should arrive."""
        return self.receivers if self.to == "all" else 1

    def titles(self) -> list[str]:
        return [line.title.format(size=spaced(self.size), count=spaced(self.messages),
                                  senders=self.senders, receivers=self.receivers,
                                  in_flight=self.in_flight)
                for line in self.lines]

    def with_goal(self, goal: float | None) -> Row:
        return self._replace(lines=tuple(line._replace(goal=goal) for line in self.lines))

    def nats_ways(self, nats_py: pathlib.Path | None) -> dict[str, tuple[str, ...]]:
        """The options of the clients, by a name. All are measured, and the best one counts."""
        if self.python:
            return {NATS_PY: (f"nats_py={nats_py}",)} if nats_py else {STAND_IN: ()}
        ways: dict[str, tuple[str, ...]] = {"asynchronous": (), "synchronous": ("synchronous=1",)}
        if self.senders > 1:
            name, option = "buffered replies", "buffered_replies=1"
        elif not self.requests or self.size > 32 * KIB:  # the default size of the buffers
            name, option = "buffers of 256 KiB", f"io_buffer={256 * KIB}"
        else:
            return ways
        return ways | {f"{way}, {name}": (*options, option) for way, options in ways.items()}


def spaced(number: float) -> str:
    return f"{number:,.0f}".replace(",", " ")


ROWS = (
    Row("request", (Line("request and reply, {size} bytes", "median_us", 4),), True),
    Row("many", (Line("{senders} clients, requests", "per_second", 1.5),
                 Line("{senders} clients, 99th percentile", "p99_us", 1)),
        True, senders=400, receivers=8, send_ms=1_000),
    Row("agent", (Line("stream to an agent, {size} bytes", "per_second", 3.5),), False, "agent"),
    Row("agent-1300", (Line("stream to an agent, {size} bytes", "per_second", 1.3),), False,
        "agent", size=1_300),
    Row("capability", (Line("stream to a capability, {size} bytes", "per_second", 1.5),), False),
    Row("64k", (Line("64 KiB each way", "median_us", 1.2),), True, size=64 * KIB),
    Row("1m", (Line("1 MiB each way", "median_us", 1.2),), True, size=KIB * KIB),
    Row("all", (Line("{count} messages at once to {receivers} receivers, copies", "per_second",
                     1.1),), False, "all", receivers=16, messages=50_000),
    Row("asyncio", (Line("Python, request and reply", "median_us", 2.5),), True, python=True),
    Row("asyncio-32", (Line("Python, {in_flight} requests in flight", "per_second", 2),), True,
        python=True, in_flight=32),
    Row("asyncio-stream", (Line("Python, unacknowledged stream, {size} bytes", "per_second", 1.3),),
        False, python=True),
    Row("asyncio-1m", (Line("Python, 1 MiB each way", "median_us", 2),), True, size=KIB * KIB,
        python=True),
)


def quick(row: Row) -> Row:
    """The row with tiny counts."""
    count = 5 if row.requests else 20 if row.to == "all" else 100
    return row._replace(senders=min(row.senders, 8), messages=count)


def resized(row: Row, messages: int | None, requests: int | None, size: int | None) -> Row:
    """The row with the counts and the size of the command line. Goals are for the usual ones."""
    count = row.messages
    if row.senders == 1 and row.to != "all":
        count = (requests if row.requests else messages) or count
    if size is None or size == row.size or row.name not in ("agent", "capability"):
        return row._replace(messages=count)
    return row._replace(messages=count, size=size).with_goal(None)
