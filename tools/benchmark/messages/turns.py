# SPDX-License-Identifier: BSD-3-Clause
"""One measurement: a process of receivers and one of senders, through one server."""
from __future__ import annotations

import contextlib
import itertools
import json
import os
import pathlib
import select
import subprocess
import sys
from collections.abc import Iterator
from typing import NamedTuple

from benchmark.clients.programs import Libraries
from benchmark.messages.rows import Row
from benchmark.messages.servers import HOST, Server

TOOLS = pathlib.Path(__file__).resolve().parents[2]
WAIT_SECONDS = 120
NUMBERS = itertools.count()  # each turn has a name of its own for its receivers


class Turn(NamedTuple):
    """A message is a request with its answer, or a copy of a message to all."""
    per_second: float
    median_us: float
    p99_us: float
    expected: int
    lost: int
    damaged: int
    repeated: int
    errors: int  # calls of the library that failed
    server_us: float  # processor time for each message that arrived
    senders_us: float
    receivers_us: float
    sleeps: float  # of the clients' threads, for each message that arrived

    def text(self) -> str:
        times = f"median {self.median_us:.1f} us, p99 {self.p99_us:.0f} us, "
        return (f"{self.per_second:.0f}/s, {times if self.median_us else ''}"
                f"{self.lost} of {self.expected} lost, {self.errors} errors; processor us a "
                f"message: server {self.server_us:.3f}, senders {self.senders_us:.3f}, receivers "
                f"{self.receivers_us:.3f}; sleeps {self.sleeps:.3f}")


class Clients:
    """A process of message-load or of asyncio_requests.py."""

    def __init__(self, process: subprocess.Popen[bytes], what: str) -> None:
        assert process.stdin is not None and process.stdout is not None
        self.input, self.output, self.what = process.stdin, process.stdout, what

    def line(self) -> str:
        if not select.select([self.output], [], [], WAIT_SECONDS)[0]:
            raise RuntimeError(f"{self.what}: no result within {WAIT_SECONDS} s")
        line = self.output.readline()
        if not line:
            raise RuntimeError(f"{self.what}: the program has ended without a result")
        return line.decode().strip()

    def say(self, line: object) -> None:
        with contextlib.suppress(BrokenPipeError):  # line() reports that
            self.input.write(f"{line}\n".encode())


class Runner(NamedTuple):
    load: pathlib.Path
    libraries: Libraries
    patience_ms: int

    @contextlib.contextmanager
    def clients(self, row: Row, server: Server, role: str, *options: str) -> Iterator[Clients]:
        program = [str(self.load)]
        if row.python:
            program = [sys.executable, "-B", str(TOOLS / "benchmark/asyncio_requests.py")]
            options += (f"in_flight={row.in_flight}",)
        command = [*program, server.library, role, f"host={HOST}", f"port={server.port}",
                   f"to={row.to}", f"bytes={row.size}", *options]
        environment = {**os.environ, **server.environment, **self.libraries.environment()}
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                              env=environment) as process:
            try:
                yield Clients(process, f"{row.name}, {server.library} {role}")
                process.communicate(timeout=WAIT_SECONDS)  # agents deregister
            finally:
                process.kill()

    def turn(self, row: Row, server: Server, options: tuple[str, ...] = ()) -> Turn:
        sends, receives = ("ask", "answer") if row.requests else ("send", "receive")
        with self.clients(row, server, receives, f"name=bench/load{next(NUMBERS)}",
                          f"clients={row.receivers}", f"patience_ms={self.patience_ms}",
                          *options) as receivers:
            name = receivers.line()
            server.await_receivers()
            server_us = -server.processor_us()
            with self.clients(row, server, sends, f"name={name}", f"clients={row.senders}",
                              f"count={row.messages}", f"send_ms={row.send_ms}",
                              *options) as senders:
                there = json.loads(senders.line())
                receivers.say(there["sent"])
                here = json.loads(receivers.line())
                server_us += server.processor_us()
        return turn_of(row, there, here, server_us)


def turn_of(row: Row, senders: dict[str, int], receivers: dict[str, int], server_us: float) -> Turn:
    arrived = senders if row.requests else receivers
    expected = senders["sent"] * row.copies
    count = max(arrived["received"], 1)
    return Turn(
        per_second=arrived["received"] * 1e9 / max(arrived["last_ns"] - senders["began_ns"], 1),
        median_us=senders["median_ns"] / 1e3, p99_us=senders["p99_ns"] / 1e3, expected=expected,
        lost=expected - arrived["received"], damaged=arrived["damaged"],
        repeated=arrived["repeated"], errors=senders["errors"], server_us=server_us / count,
        senders_us=senders["processor_us"] / count, receivers_us=receivers["processor_us"] / count,
        sleeps=(senders["sleeps"] + receivers["sleeps"]) / count)
