# SPDX-License-Identifier: BSD-3-Clause
"""The cases of `tools/bench messages`, their goals, and the NATS clients of each."""
from __future__ import annotations

import pathlib
from typing import NamedTuple

KIB = 1024
NATS_PY, STAND_IN = "nats.py", "a stand-in for nats.py"
SINGLE_THREADED = "single-threaded"  # the way that uses nats_single_client.cpp instead of libnats


class Line(NamedTuple):
    """A line of the table. Its ratio is above 1 where Posthaste is the better."""
    title: str
    figure: str  # of a Turn
    goal: float | None = None  # the least ratio
    bound: float | None = None  # instead of a goal: what Posthaste's own figure must reach


class Row(NamedTuple):
    """One load. It gives one line or more."""
    name: str
    lines: tuple[Line, ...]
    requests: bool
    to: str = "capability"
    size: int = 100
    least_size: int = 0  # lengths are spread evenly from this to `size`; 0: all are equal
    names: int = 1  # a stream goes to each of them in turn
    senders: int = 1
    receivers: int = 1
    messages: int = 0  # of each sender; 0: it sends for send_ms
    warm_ms: int = 0  # it sends so much longer, before the measurement begins
    send_ms: int = 400
    rate: int = 0  # messages a second; 0: as fast as possible
    delivery: str = ""  # of a stream: "acknowledged" or "bare" instead of plain send()
    python: bool = False
    node: bool = False  # its clients are node_requests.mjs
    in_flight: int = 1  # requests of one client
    servers: int = 1  # senders use the first one, receivers the last
    one_core: bool = False
    pause_ms: int = 0  # for which one of the receivers is stopped
    overload: float = 0  # after the usual load, so many times its rate are offered
    idle: bool = False  # there is no sender; warm_ms and send_ms pass all the same
    tls: bool = False  # on the connections of all clients; Posthaste's go through a gate
    kills: str = ""  # "gate" or "router", after the warm-up; it is started again at once
    work_ms: int = 0  # median service time of a request; see slow_work.h
    veth: bool = False  # links with an MTU of 1,500 bytes instead of loopback
    mbits: int = 0  # the rate of the senders' veth link; 0: unlimited

    @property
    def copies(self) -> int:
        """How often each message should arrive."""
        return self.receivers if self.to == "all" else 1

    def last_name(self, name: str) -> str:
        """Of those that message-load derives from `name`."""
        return name if self.names == 1 else f"{name}.{self.names - 1}"

    def titles(self) -> list[str]:
        size = f"{spaced(self.least_size)} to " * (self.least_size != 0) + spaced(self.size)
        return [line.title.format(size=size, count=spaced(self.messages), senders=self.senders,
                                  receivers=spaced(self.receivers), rate=spaced(self.rate),
                                  in_flight=spaced(self.in_flight), warm=self.warm_ms / 1000,
                                  pause=self.pause_ms / 1000, overload=self.overload,
                                  names=self.names)
                for line in self.lines]

    def with_goal(self, goal: float | None) -> Row:
        """Lines with a bound keep it."""
        return self._replace(lines=tuple(line if line.bound else line._replace(goal=goal)
                                         for line in self.lines))

    def for_earlier(self) -> Row:
        """In 1.5.0, plain send() may lose messages, so acknowledged ones are the equivalent."""
        if self.requests or self.to == "all" or self.delivery:
            return self
        return self._replace(delivery="acknowledged")

    def applies_to(self, system: str) -> bool:
        if self.tls or self.veth or self.work_ms or self.names > 1:
            return system == "nats" and not self.kills
        return system == "nats" or not (self.python or self.node or self.idle or self.servers > 1)

    def nats_ways(self, nats_py: pathlib.Path | None) -> dict[str, tuple[str, ...]]:
        """The options of the clients, by a name. All are measured, and the best one counts."""
        if self.python:
            return {NATS_PY: (f"nats_py={nats_py}",)} if nats_py else {STAND_IN: ()}
        if self.node:
            return {"nats.js": ()}
        return self.libnats_ways() | {SINGLE_THREADED: ()}

    def libnats_ways(self) -> dict[str, tuple[str, ...]]:
        ways: dict[str, tuple[str, ...]] = {"asynchronous": (), "synchronous": ("synchronous=1",)}
        if self.idle or self.pause_ms or self.work_ms:  # long rows, in which the way hardly matters
            return {"synchronous": ways["synchronous"]}
        if self.in_flight > 1:
            name, more = "buffered", "buffered_requests=1 buffered_replies=1"
        elif self.senders > 1:
            name, more = "buffered replies", "buffered_replies=1"
        elif not (self.requests or self.rate) or self.size > 32 * KIB:  # the default buffers
            name, more = "buffers of 256 KiB", f"io_buffer={256 * KIB}"
        else:
            return ways
        further = {f"{way}, {name}": (*words, *more.split()) for way, words in ways.items()}
        return further if self.overload else ways | further  # buffers give the highest rate


def spaced(number: float) -> str:
    return f"{number:,.0f}".replace(",", " ")


STREAM = "stream to a capability, {size} bytes"
WINDOW = "{in_flight} requests in flight, {size} bytes"
AT_RATE = (Line("{rate} requests/s, median", "median_us"),
           Line("{rate} requests/s, 99th percentile", "p99_us"))
ROWS = (
    Row("request", (Line("request and reply, {size} bytes", "median_us", 4),), True),
    Row("many", (Line("{senders} clients, requests", "per_second", 1.5),
                 Line("{senders} clients, 99th percentile", "p99_us", 1)),
        True, senders=400, receivers=8, send_ms=1_000),
    Row("agent", (Line("stream to an agent, {size} bytes", "per_second", 3.5),), False, "agent"),
    Row("agent-1300", (Line("stream to an agent, {size} bytes", "per_second", 1.3),), False,
        "agent", size=1_300),
    Row("capability", (Line(STREAM, "per_second", 1.5),), False),
    *(Row(f"names-{names}", (Line("stream to {names} capabilities in turn, {size} bytes",
                                  "per_second"),), False, names=names) for names in (2, 50)),
    Row("64k", (Line("64 KiB each way", "median_us", 1.2),), True, size=64 * KIB),
    Row("1m", (Line("1 MiB each way", "median_us", 1.2),), True, size=KIB * KIB),
    Row("all", (Line("{count} messages at once to {receivers} receivers, copies", "per_second",
                     1.1),), False, "all", receivers=16, messages=50_000),
    Row("mixed-150", (Line(STREAM, "per_second"),), False, least_size=50, size=150,
        send_ms=300),
    Row("mixed-1300", (Line(STREAM, "per_second", 1.1),), False, least_size=700, size=1_300,
        send_ms=300),
    Row("mixed-4k", (Line(STREAM, "per_second", 1.1),), False, least_size=KIB, size=4 * KIB,
        send_ms=300),
    Row("8k", (Line(STREAM, "per_second", 1),), False, size=8 * KIB, send_ms=300),
    Row("window-32", (Line(WINDOW, "per_second", 4),), True, least_size=50, size=150,
        warm_ms=50, send_ms=300, in_flight=32),
    Row("window-1024", (Line(WINDOW, "per_second", 1),), True, least_size=50, size=150,
        warm_ms=50, send_ms=300, in_flight=1_024),
    Row("one-way", (Line("one way, {rate} messages/s, median", "median_us", 1.2),), False,
        warm_ms=100, rate=10_000),
    Row("rate-1000", AT_RATE, True, warm_ms=100, send_ms=600, rate=1_000),
    Row("rate-10000", (
        *AT_RATE, Line("{rate} requests/s, CPU time per request", "processor_us"),
        Line("{rate} requests/s, server CPU time per request", "server_us")),
        True, warm_ms=100, rate=10_000),
    Row("many-warm", (Line("{senders} clients after {warm:g} s, requests", "per_second", 1.2),
                      Line("{senders} clients after {warm:g} s, 99th percentile", "p99_us", 1)),
        True, senders=400, receivers=8, warm_ms=1_500, send_ms=1_000),
    # The mean service time is 148 ms, so the workers are busy 80% of the time.
    Row("slow-workers", (Line("{receivers} slow workers, median wait", "median_us"),
                         Line("{receivers} slow workers, 99th percentile of the wait", "p99_us")),
        True, receivers=16, warm_ms=2_000, send_ms=8_000, rate=86, work_ms=100),
    Row("slow-workers-16", (
        Line("{receivers} slow workers, {senders} callers, median wait", "median_us"),
        Line("{receivers} slow workers, {senders} callers, 99th percentile of the wait", "p99_us")),
        True, senders=16, receivers=16, warm_ms=2_000, send_ms=8_000, rate=86, work_ms=100),
    Row("veth-request", (Line("veth, request and reply, {size} bytes", "median_us"),), True,
        warm_ms=50, veth=True),
    Row("veth-1300", (Line(f"veth, {STREAM}", "per_second"),), False, least_size=700, size=1_300,
        veth=True),
    Row("veth-8k", (Line(f"veth, {STREAM}", "per_second"),), False, size=8 * KIB, veth=True),
    Row("veth-100mbit", (Line(f"veth at 100 Mbit/s, {STREAM}", "per_second"),), False,
        least_size=700, size=1_300, send_ms=1_500, veth=True, mbits=100),
    Row("cluster", (Line("cluster of three, request and reply", "median_us", 2.5),), True,
        warm_ms=50, servers=3),
    Row("cluster-10000", (
        Line("cluster of three, {rate} requests/s, median", "median_us", 3),),
        True, warm_ms=100, rate=10_000, servers=3),
    Row("one-core", (Line("all on one core, {rate} requests/s, median", "median_us", 1.4),),
        True, warm_ms=100, rate=5_000, one_core=True),
    Row("paused", (Line("one of {receivers} subscribers pauses for {pause:g} s, longest wait of "
                        "the others", "longest_us", bound=15_000),),
        False, "all", receivers=4, warm_ms=100, send_ms=2_200, rate=10_000, pause_ms=2_000),
    Row("overload", (Line("throughput at {overload} times peak load, relative to peak",
                          "of_highest", bound=0.9),),
        True, warm_ms=50, in_flight=1_024, overload=1.2),
    Row("idle", (Line("{receivers} idle agents, server CPU usage in cores", "core_share",
                      bound=0.1),),
        True, receivers=10_000, warm_ms=10_000, send_ms=10_000, idle=True),
    Row("gate", (Line("TLS, request and reply, {size} bytes", "median_us", 0.8),), True, tls=True),
    Row("gate-1m", (Line("TLS, 1 MiB each way", "median_us", 0.8),), True, size=KIB * KIB,
        tls=True),
    Row("gate-asyncio", (Line("TLS, Python, request and reply", "median_us", 1),), True,
        python=True, tls=True),
    Row("gate-asyncio-1m", (Line("TLS, Python, 1 MiB each way", "median_us", 1),), True,
        size=KIB * KIB, python=True, tls=True),
    Row("gate-idle", (
        Line("TLS, {receivers} idle agents, gate memory per agent", "bytes_each",
             bound=50_000),
        Line("TLS, {receivers} idle agents, gate CPU usage in cores", "core_share", bound=0.1)),
        True, receivers=8_000, warm_ms=10_000, send_ms=10_000, idle=True, tls=True),
    *(Row(f"{killed}-killed", (Line(f"TLS, {killed} killed at {{rate}} requests/s, longest "
                                    "wait", "longest_us", bound=2_500_000),),
          True, warm_ms=500, send_ms=3_000, rate=1_000, tls=True, kills=killed)
      for killed in ("gate", "router")),
    Row("asyncio", (Line("Python, request and reply", "median_us", 2.5),), True, python=True),
    Row("asyncio-32", (Line("Python, {in_flight} requests in flight", "per_second", 2),), True,
        python=True, in_flight=32),
    Row("asyncio-stream", (Line("Python, unacknowledged stream, {size} bytes", "per_second", 1.3),),
        False, delivery="bare", python=True),
    Row("asyncio-send", (Line(f"Python, {STREAM}", "per_second"),), False, python=True),
    Row("asyncio-64k", (Line("Python, 64 KiB each way", "median_us"),), True, size=64 * KIB,
        python=True),
    Row("asyncio-1m", (Line("Python, 1 MiB each way", "median_us", 2),), True, size=KIB * KIB,
        python=True),
    Row("node", (Line("Node.js, request and reply", "median_us", 1.5),), True, warm_ms=3_000,
        node=True),
    Row("node-send", (Line(f"Node.js, {STREAM}", "per_second"),), False, send_ms=1_500, node=True),
    Row("node-64k", (Line("Node.js, 64 KiB each way", "median_us"),), True, size=64 * KIB,
        warm_ms=1_000, node=True),
    Row("node-1m", (Line("Node.js, 1 MiB each way", "median_us"),), True, size=KIB * KIB,
        warm_ms=1_000, node=True),
)
# Plain send(), and requests of three sizes, in each language.
LIBRARIES = ("request", "agent", "capability", "64k", "1m", "asyncio", "asyncio-send",
             "asyncio-64k", "asyncio-1m", "node", "node-send", "node-64k", "node-1m")


def quick(row: Row) -> Row:
    """The row with tiny counts."""
    is_slow = row.requests and row.in_flight == 1 and not row.kills
    count = 5 if is_slow else 20 if row.to == "all" else 100
    return row._replace(senders=min(row.senders, 8), receivers=min(row.receivers, 16),
                        messages=count, warm_ms=0, send_ms=50, pause_ms=min(row.pause_ms, 50))


def resized(row: Row, messages: int | None, requests: int | None, size: int | None) -> Row:
    """The row with the counts and the size of the command line. Goals are for the usual ones."""
    count = requests if row.requests else messages
    if count and row.senders == 1 and row.to != "all" and not row.idle:
        row = row._replace(messages=count, warm_ms=0)
    if size is None or size == row.size or row.name not in ("agent", "capability"):
        return row
    return row._replace(size=size).with_goal(None)
