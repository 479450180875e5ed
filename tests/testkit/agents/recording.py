# SPDX-License-Identifier: BSD-3-Clause
"""The role `record` of agent.py. tests/history/record.py describes the lines that it prints."""
import asyncio
import contextlib
import itertools
import os
import pathlib
import signal
from collections.abc import Coroutine
from typing import Any

import posthaste

from lab import clock

LONG, PART = 20_000, 1_000
BACKLOG_SECONDS, CLOSE_SECONDS = 0.5, 3.0
PADDING = bytes(ord("a") + (index + index // 251) % 26 for index in range(LONG))


def say(*words: object) -> None:
    line = " ".join(map(str, words)).replace("\n", " ")
    os.write(1, f"{clock.now():.4f} {line}\n".encode())


def payload_of(label: str) -> bytes:
    head, tail = label.encode() + b" ", b"password=x" if ":forbidden" in label else b""
    return head + PADDING[len(head):int(label.rpartition(":")[2]) - len(tail)] + tail


def label_of(data: bytes) -> str:
    return data.partition(b" ")[0].decode()


def say_failure(label: str, error: Exception) -> None:
    refused = getattr(error, "delivered", None) is False
    say("done", label, "undelivered" if refused else "failed", repr(error))


class Recorder:
    def __init__(self, agent: posthaste.Agent, process: str, offers: list[str]) -> None:
        self.agent, self.process = agent, process
        self.numbers = itertools.count()
        self.tasks: set[asyncio.Task[None]] = set()
        agent.on_state = lambda state, error: say("state", state, error or "")
        agent.on_missed = lambda missed: (
            say("missed", self.agent.missed) if missed.messages else say("warned"))
        agent.on_undelivered = lambda unsent: say_failure(label_of(unsent.data), unsent.error)
        for offer in offers:
            if offer.startswith("+"):
                agent.subscribe(offer[1:], self.take)
            else:
                agent.serve(offer, self.take)

    async def run(self, script: str) -> None:
        steps = [line.split() for line in pathlib.Path(script).read_text().splitlines()]
        try:
            say("opening")
            await self.agent.open()
            say("open")
            for _, loop in itertools.groupby(steps, lambda step: step[0]):
                self.start(self.repeat(list(loop)))
            self.start(self.read())
            signalled = asyncio.Event()
            asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, signalled.set)
            await signalled.wait()
            await self.close_with_backlog()
        except posthaste.PosthasteError as ending:
            say("end", repr(ending))

    async def read(self) -> None:
        async for message in self.agent:
            message.settle(self.take(message))
        raise EOFError("the agent has closed")

    async def close_with_backlog(self) -> None:
        """Only the handlers keep running, so the messages to the agent's id queue up."""
        say("closing")
        for task in self.tasks:
            task.cancel()
        await asyncio.sleep(BACKLOG_SECONDS)
        with contextlib.suppress(posthaste.Undelivered):  # on_undelivered has had the messages
            await self.agent.close(timeout=CLOSE_SECONDS)
        say("unread", self.agent.unread)
        say("killed")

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
        label = label_of(data)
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
                await self.agent.send(to, f"ping {self.process.partition('.')[0]}".encode(),
                                      acknowledge=False)
            else:
                label = f"{self.process}:{kind}:{name}:{conversation}:{next(self.numbers)}:{size}"
                self.start(self.call(label, verb, to, timeout=int(ms) / 1000,
                                     conversation=int(conversation) or None))

    async def listing(self, verb: str, name: str, data: bytes, timeout: float) -> str:
        """Returns the outcome."""
        if verb == "providers":
            items = [each.agent.hex[-12:]
                     for each in await self.agent.providers(name, timeout=timeout)]
        else:
            results = await self.agent.gather(name, data, timeout=timeout)
            if any(isinstance(each, posthaste.Message) and each.data != data
                   for each in results.values()):
                return "damaged"
            items = [provider.hex[-12:] + "?" * isinstance(each, Exception)
                     for provider, each in results.items()]
        return " ".join(("listed", *items))

    async def call(self, label: str, verb: str, to: str, **options: Any) -> None:
        say("call", label, options["timeout"], *["2"] * (verb == "retry"))
        if verb == "retry":
            options["repeat"] = "if-gone"
        data = payload_of(label)
        try:
            if verb == "all":
                await self.agent.publish(to, data)
                say("done", label, "sent")
                return
            if verb in ("plain", "bare"):
                options |= {"acknowledge": False} if verb == "bare" else {}
                await self.agent.send(to, data, **options)
                say("done", label, "accepted")
                return
            if verb in ("providers", "gather"):
                say("done", label, await self.listing(verb, to, data, options["timeout"]))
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
            say_failure(label, error)
