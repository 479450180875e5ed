# SPDX-License-Identifier: BSD-3-Clause
"""An agent of the history check, for today's Python package and for that of the earlier release.

agents.py has its arguments, and record.py the lines that it writes. c_agent.c does the same in C.
"""
from __future__ import annotations

import asyncio
import itertools
import os
import sys
import time
from collections.abc import Coroutine
from typing import Any

import posthaste

PING_SECONDS, TIMEOUT_SECONDS = 0.1, 8.0
SHORT, MEDIUM, LONG = 100, 5_000, 20_000
PART = 1_000
BURST, BURST_TICKS = 6, 20
PADDING = bytes(ord("a") + (index + index // 251) % 26 for index in range(LONG))
CURRENT = hasattr(posthaste.Agent, "stream")


def say(*words: object) -> None:
    line = " ".join(map(str, words)).replace("\n", " ")
    os.write(1, f"{time.monotonic():.4f} {line}\n".encode())


def payload_of(label: str) -> bytes:
    head, tail = label.encode() + b" ", b"password=x" if ":forbidden" in label else b""
    return head + PADDING[len(head):int(label.rpartition(":")[2]) - len(tail)] + tail


class Program:
    def __init__(self, process: str, own_id: str, routers: str, secret_file: str, key_file: str,
                 capability: str, pinged: str, *peers: str) -> None:
        self.process = process
        self.ids = dict(zip(peers[::2], peers[1::2]))
        self.peers = list(self.ids)
        self.pinged = self.peers[:int(pinged)]
        self.numbers = itertools.count()
        self.tasks: set[asyncio.Task[None]] = set()
        self.agent = posthaste.Agent(
            *routers.split(","), id=own_id, secret_file=secret_file, key_file=key_file,
            name=process, on_state=lambda state, error: say("state", state, error or ""))
        if CURRENT:
            self.agent.on_missed = lambda missed: (
                say("missed", self.agent.missed) if missed.messages else say("warned"))
        if capability:
            self.agent.serve(capability, self.take)

    async def run(self) -> None:
        say("opening")
        await self.agent.open()
        say("open")
        self.start(self.talk())
        async for message in self.agent:
            message.settle(self.take(message))

    def start(self, work: Coroutine[Any, Any, None]) -> None:
        def ended(task: asyncio.Task[None]) -> None:
            self.tasks.discard(task)
            if not task.cancelled() and task.exception() is not None:
                say("end", repr(task.exception()))
                os._exit(1)
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(ended)

    def take(self, message: posthaste.Message) -> bytes:
        """Records a message, and returns the answer: the same data, or their last part."""
        data = message.data
        label = data.partition(b" ")[0].decode()
        if label == "ping":
            say(data.decode())
            return b""
        say("got", label, "intact" if data == payload_of(label) else "damaged")
        if CURRENT and message.missed:
            say("missed", self.agent.missed)
            say("gap", label, message.missed)
        while CURRENT and ":stream:" in label and len(data) > PART:
            message.add_part(data[:PART])
            data = data[PART:]
        return data

    async def talk(self) -> None:
        ping = f"ping {self.process.partition('.')[0]}".encode()
        for tick in itertools.count():
            for peer in self.pinged:
                await self.agent.send(self.ids[peer], ping)
            turn, step = divmod(tick, 3)
            if step == 0:  # the short message must not overtake a longer one
                peer = self.pinged[turn % len(self.pinged)]
                self.call("send", peer, 7, SHORT if turn % 4 else MEDIUM)
                self.call("send", peer, 7, SHORT)
            elif step == 1:
                self.ask_peer(turn)
            elif turn % 5 == 4:
                self.call("request", "a/earlier", 0, SHORT)
            else:
                self.call("request", "a/work", turn % 5, SHORT if turn % 7 else MEDIUM)
            if CURRENT and tick % BURST_TICKS == 0:
                self.burst(tick // BURST_TICKS)
            await asyncio.sleep(PING_SECONDS)

    def burst(self, turn: int) -> None:
        """Messages to a capability and to all, without a pause, so that the client packs them."""
        to = "a/earlier" if turn % 3 == 2 else "a/work"
        for place in range(BURST):
            kind = "forbidden-send" if turn % 5 == 0 and place == 3 else "send"
            self.call(kind, to, 9 * (turn % 2), SHORT)
        for place in range(BURST):
            self.call("all", to, 0, MEDIUM if to == "a/work" and place == 3 else SHORT)

    def ask_peer(self, turn: int) -> None:
        peer = self.peers[turn % len(self.peers)]
        if turn % 13 == 12:
            self.call("forbidden", peer, 0, SHORT if turn % 2 else LONG)
        elif turn % 4 == 1:
            self.call("stream", peer, 0, MEDIUM)
        else:
            self.call("request", peer, 0, SHORT if turn % 4 else LONG)

    def call(self, kind: str, to: str, conversation: int, size: int) -> None:
        label = f"{self.process}:{kind}:{to}:{conversation}:{next(self.numbers)}:{size}"
        self.start(self.record_call(label, kind, self.ids.get(to, to), conversation))

    async def record_call(self, label: str, kind: str, to: str, conversation: int) -> None:
        say("call", label, TIMEOUT_SECONDS)
        data = payload_of(label)
        options: dict[str, Any] = {"timeout": TIMEOUT_SECONDS, "conversation": conversation or None}
        try:
            if kind == "all":
                await self.agent.send(to, data, to_all=True, **options)
                say("done", label, "sent")
                return
            if kind.endswith("send"):
                await self.agent.send(to, data, acknowledge=True, **options)
                answer = data
            elif kind == "stream" and CURRENT:
                answer = b"".join([part.data async for part in
                                   self.agent.stream(to, data, **options)])
            else:
                answer = (await self.agent.request(to, data, **options)).data
            say("done", label, "ok" if answer == data else "damaged")
        except posthaste.PosthasteError as error:
            refused = getattr(error, "delivered", None) is False
            say("done", label, "undelivered" if refused else "failed", repr(error))


if __name__ == "__main__":
    try:
        asyncio.run(Program(*sys.argv[1:]).run())
    except posthaste.PosthasteError as ending:
        say("end", repr(ending))
    sys.exit(1)
