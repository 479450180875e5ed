# SPDX-License-Identifier: BSD-3-Clause
"""The role `record` of agent.py. tests/history/record.py describes the lines that it prints."""
import asyncio
import itertools
import os
import pathlib
from collections.abc import Coroutine
from typing import Any

import posthaste

from lab import clock

LONG, PART = 20_000, 1_000
PADDING = bytes(ord("a") + (index + index // 251) % 26 for index in range(LONG))


def say(*words: object) -> None:
    line = " ".join(map(str, words)).replace("\n", " ")
    os.write(1, f"{clock.now():.4f} {line}\n".encode())


def payload_of(label: str) -> bytes:
    head, tail = label.encode() + b" ", b"password=x" if ":forbidden" in label else b""
    return head + PADDING[len(head):int(label.rpartition(":")[2]) - len(tail)] + tail


class Recorder:
    def __init__(self, agent: posthaste.Agent, process: str, capability: str) -> None:
        self.agent, self.process = agent, process
        self.numbers = itertools.count()
        self.tasks: set[asyncio.Task[None]] = set()
        agent.on_state = lambda state, error: say("state", state, error or "")
        agent.on_missed = lambda missed: (
            say("missed", self.agent.missed) if missed.messages else say("warned"))
        if capability:
            self.agent.serve(capability, self.take)

    async def run(self, script: str) -> None:
        steps = [line.split() for line in pathlib.Path(script).read_text().splitlines()]
        try:
            say("opening")
            await self.agent.open()
            say("open")
            for _, loop in itertools.groupby(steps, lambda step: step[0]):
                self.start(self.repeat(list(loop)))
            async for message in self.agent:
                message.settle(self.take(message))
        except posthaste.PosthasteError as ending:
            say("end", repr(ending))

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
        if message.missed:
            say("missed", self.agent.missed)
            say("gap", label, message.missed)
        while ":stream:" in label and len(data) > PART:
            message.add_part(data[:PART])
            data = data[PART:]
        return data

    async def repeat(self, steps: list[list[str]]) -> None:
        for _, verb, kind, name, to, conversation, size, ms in itertools.cycle(steps):
            if verb == "pause":
                await asyncio.sleep(int(ms) / 1000)
            elif verb == "ping":
                await self.agent.send(to, f"ping {self.process.partition('.')[0]}".encode())
            else:
                label = f"{self.process}:{kind}:{name}:{conversation}:{next(self.numbers)}:{size}"
                self.start(self.call(label, verb, to, timeout=int(ms) / 1000,
                                     conversation=int(conversation) or None))

    async def call(self, label: str, verb: str, to: str, **options: Any) -> None:
        say("call", label, options["timeout"])
        data = payload_of(label)
        try:
            if verb == "all":
                await self.agent.send(to, data, to_all=True, **options)
                say("done", label, "sent")
                return
            if verb == "send":
                await self.agent.send(to, data, acknowledge=True, **options)
                answer = data
            elif verb == "stream":
                answer = b"".join([part.data async for part in
                                   self.agent.stream(to, data, **options)])
            else:
                answer = (await self.agent.request(to, data, **options)).data
            say("done", label, "ok" if answer == data else "damaged")
        except posthaste.PosthasteError as error:
            refused = getattr(error, "delivered", None) is False
            say("done", label, "undelivered" if refused else "failed", repr(error))
