# SPDX-License-Identifier: BSD-3-Clause
"""One measurement: a process of receivers and one of senders, through one server."""
from __future__ import annotations

import contextlib
import itertools
import json
import os
import pathlib
import select
import signal
import subprocess
import sys
from collections.abc import Iterator
from typing import NamedTuple

from benchmark.clients.programs import Libraries
from benchmark.messages.node import node_clients
from benchmark.messages.rows import Row
from benchmark.messages.servers import Server
from lab.clock import REAL_CLOCK
from lab.namespaces import Namespace

TOOLS = pathlib.Path(__file__).resolve().parents[2]
WAIT_SECONDS = 120
REQUEST_TIMEOUT_MS = 20_000  # of message-load
FAULTS = ("lost", "damaged", "repeated", "errors")
NUMBERS = itertools.count()  # each turn has a name of its own for its receivers
IDLE_IN_A_PROCESS = 200  # an agent has several descriptors, and a process may be limited to 1 024


class Turn(NamedTuple):
    """A message is a request with its answer, or a copy of a message to all."""
    per_second: float = 0
    median_us: float = 0
    p99_us: float = 0
    longest_us: float = 0
    expected: int = 0
    lost: int = 0
    damaged: int = 0
    repeated: int = 0
    errors: int = 0  # calls of the library that failed
    server_us: float = 0  # processor time for each message that arrived
    senders_us: float = 0
    receivers_us: float = 0
    sleeps: float = 0  # of the clients' threads, for each message that arrived
    of_highest: float = 0  # under overload: per_second, divided by the rate before
    core_share: float = 0  # of the server, with idle clients
    bytes_each: float = 0  # by which an idle client has raised the server's resident memory

    @property
    def processor_us(self) -> float:
        return self.server_us + self.senders_us + self.receivers_us

    def with_faults_of(self, other: Turn) -> Turn:
        return self._replace(**{name: getattr(self, name) + getattr(other, name)
                                for name in ("expected", *FAULTS)})

    def text(self) -> str:
        if self.core_share:
            return f"the server uses {self.core_share:.4f} of a core; {self.bytes_each:.0f} B each"
        times = (f"median {self.median_us:.1f} us, p99 {self.p99_us:.0f} us, "
                 f"longest {self.longest_us:.0f} us, ")
        share = f"{self.of_highest:.2f} of peak throughput, " if self.of_highest else ""
        return (f"{self.per_second:.0f}/s, {share}{times if self.median_us else ''}"
                f"{self.lost} of {self.expected} lost, {self.errors} errors; CPU us per "
                f"message: server {self.server_us:.3f}, senders {self.senders_us:.3f}, receivers "
                f"{self.receivers_us:.3f}; sleeps {self.sleeps:.3f}")


class Clients:
    """A process of message-load or of asyncio_requests.py."""

    def __init__(self, process: subprocess.Popen[bytes], what: str) -> None:
        assert process.stdin is not None and process.stdout is not None
        self.input, self.output, self.what = process.stdin, process.stdout, what
        self.pid, self.kill = process.pid, process.kill

    def line(self) -> str:
        if not select.select([self.output], [], [], WAIT_SECONDS)[0]:
            raise RuntimeError(f"{self.what}: no result within {WAIT_SECONDS} s")
        line = self.output.readline()
        if not line:
            raise RuntimeError(f"{self.what}: the program exited without a result")
        return line.decode().strip()

    def say(self, line: object) -> None:
        with contextlib.suppress(BrokenPipeError):  # line() reports that
            self.input.write(f"{line}\n".encode())

    def result(self) -> dict[str, int]:
        return dict(json.loads(self.line()))

    def await_stop(self) -> None:
        """Waits until the process has stopped itself."""
        REAL_CLOCK.wait_until(lambda: os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WNOHANG),
                              what=f"{self.what}: the pause")

    def go_on(self) -> None:
        os.kill(self.pid, signal.SIGCONT)


class Runner(NamedTuple):
    load: pathlib.Path
    libraries: Libraries
    patience_ms: int
    server: Server
    options: tuple[str, ...] = ()  # of all clients
    namespaces: dict[str, Namespace] = {}  # of "senders" and "receivers", unless on loopback

    @contextlib.contextmanager
    def clients(self, row: Row, role: str, **keys: object) -> Iterator[Clients]:
        server, sends = self.server, role in ("ask", "send")
        program = (node_clients(self.libraries.javascript()) if row.node else
                   [sys.executable, "-B", str(TOOLS / "benchmark/messages/asyncio_requests.py")]
                   if row.python else [str(self.load)])
        keys |= {"host": server.host, "to": row.to, "bytes": row.size,
                 "least_bytes": row.least_size,
                 "port": server.senders_port if sends else server.receivers_port,
                 "receivers": row.receivers, "rate": row.rate, "in_flight": row.in_flight,
                 "count": row.messages, "warm_ms": row.warm_ms, "send_ms": row.send_ms,
                 "patience_ms": max(self.patience_ms, REQUEST_TIMEOUT_MS if row.kills else 0)}
        if row.delivery:
            keys[row.delivery] = 1
        if row.work_ms:
            keys["work_ms"] = row.work_ms
        if row.names > 1:
            keys["names"] = row.names
        command = [*program, server.library, role,
                   *(f"{key}={value}" for key, value in keys.items()), *self.options]
        if self.namespaces:
            command = self.namespaces["senders" if sends else "receivers"].command(*command)
        environment = {**os.environ, **server.environment, **self.libraries.environment()}
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                              env=environment) as process:
            try:
                yield Clients(process, f"{row.name}, {server.library} {role}")
                process.communicate(timeout=WAIT_SECONDS)  # agents deregister
            finally:
                process.kill()

    def turn(self, row: Row) -> Turn:
        if row.idle:
            return self.idle(row)
        usual = self.exchange(row)
        if not row.overload or usual.per_second < 1:
            return usual
        offered = self.exchange(row._replace(rate=round(row.overload * usual.per_second)))
        return offered._replace(of_highest=offered.per_second / usual.per_second
                                ).with_faults_of(usual)

    def exchange(self, row: Row) -> Turn:
        sends, receives = ("ask", "answer") if row.requests else ("send", "receive")
        name = f"bench/load{next(NUMBERS)}"
        with contextlib.ExitStack() as stack:
            def start(role: str, **keys: object) -> Clients:
                return stack.enter_context(self.clients(row, role, **keys))

            running = row.receivers - (row.pause_ms != 0)
            receivers = [start(receives, name=name, clients=running)]
            after_warm_up = row.rate * row.warm_ms // 1000 + 1
            if row.pause_ms:
                receivers.append(start(receives, name=name, stop_at=after_warm_up))
            address, *_ = [each.line() for each in receivers]
            self.server.await_receivers(row.last_name(name),
                                        0 if row.to == "agent" else row.receivers)
            server_us = -self.server.processor_us()
            senders = start(sends, name=address, clients=row.senders,
                            stop_at=after_warm_up if row.kills else 0)
            if row.pause_ms:
                receivers[1].await_stop()
                REAL_CLOCK.let_pass(row.pause_ms / 1000)
                receivers[1].go_on()
            if row.kills:
                senders.await_stop()
                self.server.restart(senders.go_on)
            there = senders.result()
            for each in receivers:
                each.say(f"{there['sent']} {there['began_ns']}" if row.rate else there["sent"])
            here, *paused = [each.result() for each in receivers]
            server_us += self.server.processor_us()
        done = turn_of(row._replace(receivers=running), there, here, server_us)
        if paused:
            done = done.with_faults_of(turn_of(row._replace(receivers=1), there | {"errors": 0},
                                               paused[0], 0))
        return done

    def idle(self, row: Row) -> Turn:
        name = f"bench/load{next(NUMBERS)}"
        before = self.server.resident_bytes()
        with contextlib.ExitStack() as stack:
            for first in range(0, row.receivers, IDLE_IN_A_PROCESS):
                count = min(IDLE_IN_A_PROCESS, row.receivers - first)
                clients = stack.enter_context(self.clients(row, "idle", name=name, clients=count))
                stack.callback(clients.kill)  # to deregister would take many seconds
                clients.line()
            if self.server.library == "posthaste":  # the router changes the heartbeats' interval
                REAL_CLOCK.let_pass(row.warm_ms / 1000)
            began, server_us = REAL_CLOCK.now(), self.server.processor_us()
            REAL_CLOCK.let_pass(row.send_ms / 1000)
            share = (self.server.processor_us() - server_us) / 1e6 / (REAL_CLOCK.now() - began)
            grown = self.server.resident_bytes() - before
            self.server.await_receivers(name, row.receivers)  # none has lost its registration
        return Turn(core_share=share, bytes_each=grown / row.receivers)


def turn_of(row: Row, senders: dict[str, int], receivers: dict[str, int], server_us: float) -> Turn:
    arrived = senders if row.requests else receivers
    expected = senders["sent"] * row.copies
    count = max(arrived["received"], 1)
    measured_ns = arrived["last_ns"] - senders["began_ns"] - row.requests * row.warm_ms * 1_000_000
    return Turn(
        per_second=(arrived["received"] - arrived["early"]) * 1e9 / max(measured_ns, 1),
        median_us=arrived["median_ns"] / 1e3, p99_us=arrived["p99_ns"] / 1e3,
        longest_us=arrived["longest_ns"] / 1e3, expected=expected,
        lost=expected - arrived["received"], damaged=arrived["damaged"],
        repeated=arrived["repeated"], errors=senders["errors"], server_us=server_us / count,
        senders_us=senders["processor_us"] / count, receivers_us=receivers["processor_us"] / count,
        sleeps=(senders["sleeps"] + receivers["sleeps"]) / count)
