# SPDX-License-Identifier: BSD-3-Clause
"""Request and reply of asyncio programs: with the posthaste package, and with a small NATS client
that offers the same. For bench_messages.py, with the words and the output of message-load:

    (posthaste|nats) (answer|ask) host=ADDRESS port=PORT name=NAME bytes=BYTES [count=REQUESTS]"""
from __future__ import annotations

import asyncio
import contextlib
import json
import resource
import sys
import time
from collections.abc import Awaitable, Callable, Iterator

import posthaste


class Nats:
    """A connection with one subscription. Like nats.py, it has a task that reads, one for the
    handler, and a future with a time limit for each request."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer
        self.messages: asyncio.Queue[tuple[str, bytes]] = asyncio.Queue()  # reply subject, data
        self.answers: dict[str, asyncio.Future[bytes]] = {}
        self.count = 0
        self.task: asyncio.Future[None] | None = None

    @classmethod
    async def connect(cls, address: str, port: int, subject: str) -> Nats:
        nats = cls(*await asyncio.open_connection(address, port))
        nats.writer.write(f'CONNECT {{"verbose":false}}\r\nSUB {subject} 1\r\nPING\r\n'.encode())
        while await nats.reader.readline() != b"PONG\r\n":
            pass
        nats.task = asyncio.ensure_future(nats.read())
        return nats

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

    async def request(self, subject: str, data: bytes, timeout: float = 30.0) -> bytes:
        self.count += 1
        inbox = f"inbox.{self.count}"
        self.answers[inbox] = asyncio.get_running_loop().create_future()
        self.publish(subject, data, inbox)
        return await asyncio.wait_for(self.answers[inbox], timeout)

    async def serve(self, handler: Callable[[bytes], bytes]) -> None:
        while True:
            reply, data = await self.messages.get()
            self.publish(reply, handler(data))


def processor_us() -> int:
    return time.process_time_ns() // 1000


def sleeps() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_nvcsw


@contextlib.contextmanager
def reported() -> Iterator[dict[str, int]]:
    """Prints the figures at its end, with what the process has used within it."""
    figures = {"began_ns": time.monotonic_ns(), "processor_us": -processor_us(),
               "sleeps": -sleeps()}
    yield figures
    figures["processor_us"] += processor_us()
    figures["sleeps"] += sleeps()
    print(json.dumps(figures), flush=True)


async def ask(request: Callable[[bytes], Awaitable[bytes]], count: int, size: int) -> None:
    """A request that fails ends the program."""
    times = []
    with reported() as figures:
        for number in range(count):
            data = number.to_bytes(size, "little")
            start = time.monotonic_ns()
            if await request(data) == data:
                times.append(time.monotonic_ns() - start)
        ordered = sorted(times) or [0]
        figures |= {"sent": count, "received": len(times), "damaged": count - len(times),
                    "repeated": 0, "errors": 0, "last_ns": time.monotonic_ns(),
                    "median_ns": ordered[len(ordered) // 2],
                    "p99_ns": ordered[len(ordered) * 99 // 100]}


async def await_end(name: str) -> None:
    with reported():
        print(name, flush=True)
        await asyncio.to_thread(sys.stdin.readline)


async def main(library: str, role: str, *words: str) -> None:
    keys = dict(word.split("=", 1) for word in words)
    name, port = keys["name"], int(keys["port"])
    count, size = int(keys.get("count", 0)), int(keys["bytes"])
    if library == "nats":
        nats = await Nats.connect(keys["host"], port, name if role == "answer" else "inbox.*")
        if role == "answer":
            serving = asyncio.ensure_future(nats.serve(lambda data: data))
            await await_end(name)
            serving.cancel()
        else:
            await ask(lambda data: nats.request(name, data), count, size)
        return
    agent = posthaste.Agent(keys["host"], port=port)
    if role == "answer":
        agent.serve(name, lambda message: message.data)

    async def request(data: bytes) -> bytes:
        return (await agent.request(name, data)).data
    async with agent:
        await (await_end(name) if role == "answer" else ask(request, count, size))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
