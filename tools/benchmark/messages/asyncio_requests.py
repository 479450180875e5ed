# SPDX-License-Identifier: BSD-3-Clause
"""Requests and streams of asyncio programs: with the posthaste package, with nats.py, and with a
small NATS client that stands in for it. For bench_messages.py, with the words and the output of
message-load:

    (posthaste|nats) (ask|answer|send|receive) host=ADDRESS port=PORT name=NAME bytes=BYTES
        [count=MESSAGES | send_ms=TIME] [in_flight=REQUESTS] [patience_ms=TIME] [nats_py=FOLDER]
        [acknowledged=1 | bare=1]

A stream of Posthaste uses plain send(), or post() if `acknowledged`, or bare datagrams if `bare`.
NATS ignores both words, and acknowledges nothing."""
from __future__ import annotations

import asyncio
import contextlib
import functools
import importlib
import itertools
import json
import logging
import random
import resource
import ssl
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from typing import Any, NamedTuple

import posthaste

NUMBER_BYTES = 8  # a message begins with its number
TIMEOUT = 30.0
Keys = dict[str, str]
Take = Callable[[bytes], None]


class Client(NamedTuple):
    request: Callable[[bytes], Awaitable[Any]]  # its result has `data`
    send: Callable[[bytes], Awaitable[object]]
    flush: Callable[[], Awaitable[object]]


class Answer(NamedTuple):
    data: bytes


class StandIn:
    """A connection with one subscription. Like nats.py, it has a task that reads, one for the
    handler, and a future with a time limit for each request."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer
        self.messages: asyncio.Queue[tuple[str, bytes]] = asyncio.Queue()  # reply subject, data
        self.answers: dict[str, asyncio.Future[bytes]] = {}
        self.count = 0
        self.unsent = bytearray()

    async def subscribe(self, subject: str) -> None:
        self.writer.write(f'CONNECT {{"verbose":false}}\r\nSUB {subject} 1\r\nPING\r\n'.encode())
        while await self.reader.readline() != b"PONG\r\n":
            pass

    async def read(self) -> None:
        while True:
            words = (await self.reader.readline()).decode().split()
            if words[0] == "MSG":
                data = (await self.reader.readexactly(int(words[-1]) + 2))[:-2]
                answer = self.answers.pop(words[1], None)
                if answer is None:
                    self.messages.put_nowait((words[3], data))
                elif not answer.done():
                    answer.set_result(data)
            elif words[0] == "PING":
                self.writer.write(b"PONG\r\n")

    def publish(self, subject: str, data: bytes, reply: str = "") -> None:
        self.writer.write(f"PUB {subject} {reply} {len(data)}\r\n".encode() + data + b"\r\n")

    async def request(self, subject: str, data: bytes) -> Answer:
        self.count += 1
        inbox = f"inbox.{self.count}"
        self.answers[inbox] = asyncio.get_running_loop().create_future()
        self.publish(subject, data, inbox)
        return Answer(await asyncio.wait_for(self.answers[inbox], TIMEOUT))

    async def send(self, subject: str, data: bytes) -> None:
        self.unsent += f"PUB {subject} {len(data)}\r\n".encode() + data + b"\r\n"
        if len(self.unsent) >= 1 << 16:
            await self.flush()

    async def flush(self) -> None:
        unsent, self.unsent = self.unsent, bytearray()
        self.writer.write(unsent)
        await self.writer.drain()

    async def serve(self, take: Take | None) -> None:
        while True:
            reply, data = await self.messages.get()
            self.publish(reply, data) if take is None else take(data)


@contextlib.asynccontextmanager
async def stand_in(keys: Keys, serves: bool, take: Take | None) -> AsyncIterator[Client]:
    name = keys["name"]
    host = keys["host"].removeprefix("tls://")
    nats = StandIn(*await asyncio.open_connection(host, int(keys["port"])))
    if host != keys["host"]:
        await nats.reader.readline()  # INFO comes before the handshake
        await nats.writer.start_tls(ssl.create_default_context(), server_hostname=host)
    await nats.subscribe(name if serves else "inbox.*")
    tasks = [asyncio.ensure_future(each) for each in (nats.read(), nats.serve(take))]
    yield Client(functools.partial(nats.request, name), functools.partial(nats.send, name),
                 nats.flush)
    for task in tasks:
        task.cancel()


@contextlib.asynccontextmanager
async def nats_py(keys: Keys, serves: bool, take: Take | None) -> AsyncIterator[Client]:
    async def echo(message: Any) -> None:
        await message.respond(message.data)

    async def sink(message: Any) -> None:
        take(message.data)  # type: ignore[misc]

    name = keys["name"]
    sys.path.insert(0, keys["nats_py"])
    logging.getLogger("asyncio").setLevel(logging.ERROR)  # Python 3.11 warns when its TLS closes
    nats = await importlib.import_module("nats").connect(f"{keys['host']}:{keys['port']}",
                                                         allow_reconnect=False)
    if serves:
        await nats.subscribe(name, "providers", echo if take is None else sink,
                             pending_msgs_limit=1 << 30, pending_bytes_limit=1 << 40)
        await nats.flush()
    yield Client(functools.partial(nats.request, name, timeout=TIMEOUT),
                 functools.partial(nats.publish, name), nats.flush)
    await nats.close()


@contextlib.asynccontextmanager
async def agent(keys: Keys, serves: bool, take: Take | None) -> AsyncIterator[Client]:
    name = keys["name"]
    made = posthaste.Agent(keys["host"], port=int(keys["port"]))
    if take is not None:
        sink = take
        made.serve(name, lambda message: sink(message.data))
    elif serves:
        made.serve(name, lambda message: message.data)
    send: Callable[[bytes], Awaitable[object]] = functools.partial(made.send, name)
    if "acknowledged" in keys:
        send = functools.partial(made.post, name)
    elif "bare" in keys:
        send = functools.partial(made.send, name, acknowledge=False)
    async with made:
        yield Client(functools.partial(made.request, name), send, made.flush)


def processor_us() -> int:
    return time.process_time_ns() // 1000


def sleeps() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_nvcsw


@contextlib.contextmanager
def measured() -> Iterator[dict[str, int]]:
    """The figures of a result, with what the process has used until the block ends."""
    figures = dict.fromkeys(("early", "damaged", "repeated", "errors", "median_ns", "p99_ns",
                             "longest_ns"), 0)
    figures |= {"began_ns": time.monotonic_ns(), "processor_us": -processor_us(),
                "sleeps": -sleeps()}
    yield figures
    figures["processor_us"] += processor_us()
    figures["sleeps"] += sleeps()


class Load:
    """One role. A call that fails ends the program."""

    def __init__(self, keys: Keys) -> None:
        self.keys = keys
        self.rest = random.Random(1).randbytes(int(keys["bytes"]) - NUMBER_BYTES)
        self.sent = self.last_ns = self.expected = 0
        self.has_all = asyncio.Event()
        self.arrived: list[bytes] = []

    def messages(self) -> Iterator[bytes]:
        count = int(self.keys["count"])
        until_ns = time.monotonic_ns() + int(self.keys["send_ms"]) * 1_000_000
        for self.sent in range(1, count + 1) if count else itertools.count(1):
            yield self.sent.to_bytes(NUMBER_BYTES, "little") + self.rest
            if not count and time.monotonic_ns() >= until_ns:
                return

    def take(self, data: bytes) -> None:
        self.arrived.append(data)
        self.last_ns = time.monotonic_ns()
        if len(self.arrived) == self.expected:
            self.has_all.set()

    async def ask(self, client: Client) -> dict[str, int]:
        async def in_turn() -> None:
            for data in messages:
                start = time.monotonic_ns()
                answer = await client.request(data)
                self.last_ns = time.monotonic_ns()
                if answer.data == data:
                    times.append(self.last_ns - start)

        times: list[int] = []
        messages = self.messages()
        with measured() as figures:
            await asyncio.gather(*(in_turn() for _ in range(int(self.keys["in_flight"]))))
        ordered = sorted(times) or [0]
        return figures | {"sent": self.sent, "received": len(times), "last_ns": self.last_ns,
                          "damaged": self.sent - len(times),
                          "median_ns": ordered[len(ordered) // 2],
                          "p99_ns": ordered[len(ordered) * 99 // 100], "longest_ns": ordered[-1]}

    async def send(self, client: Client) -> dict[str, int]:
        with measured() as figures:
            for data in self.messages():
                await client.send(data)
            await client.flush()
        return figures | {"sent": self.sent}

    async def answer(self, _: Client) -> dict[str, int]:
        with measured() as figures:
            print(self.keys["name"], flush=True)
            await asyncio.to_thread(sys.stdin.readline)
        return figures

    async def receive(self, _: Client) -> dict[str, int]:
        with measured() as figures:
            print(self.keys["name"], flush=True)
            self.expected = int(await asyncio.to_thread(sys.stdin.readline))
            before = -1
            while before < len(self.arrived) < self.expected:
                before = len(self.arrived)
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(self.has_all.wait(), int(self.keys["patience_ms"]) / 1e3)
        intact = [data[:NUMBER_BYTES] for data in self.arrived if data[NUMBER_BYTES:] == self.rest]
        return figures | {"received": len(set(intact)), "repeated": len(intact) - len(set(intact)),
                          "damaged": len(self.arrived) - len(intact), "last_ns": self.last_ns}


async def main(library: str, role: str, *words: str) -> None:
    keys = dict(word.split("=", 1) for word in words)
    load = Load(keys)
    connect = agent if library == "posthaste" else nats_py if "nats_py" in keys else stand_in
    async with connect(keys, role in ("answer", "receive"),
                       load.take if role == "receive" else None) as client:
        print(json.dumps(await getattr(load, role)(client)), flush=True)
        if role == "send":
            await asyncio.to_thread(sys.stdin.readline)  # until the receiver has its result


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
