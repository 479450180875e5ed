# SPDX-License-Identifier: BSD-3-Clause
"""The providers and callers of `tools/bench clients`, with the Python package. They use only what
the earlier release has too. client_agents.cpp is the same with the C library.

    (asyncio|blocking) (echo|empty|hold|work) ROUTER CAPABILITY
    (asyncio|blocking) (ask|retry) ROUTER CAPABILITY AGENTS

Each prints "ready" when it is registered. A provider answers with the request's data, or with none,
or prints "holding" and never answers. `work` is for `tools/bench shares`. It takes 0.2 ms for a
message, answers "s COUNT BYTES" with such parts, and echoes other requests. A caller reads a line
for each round:

    REQUESTS AT_ONCE BYTES SECONDS TIMEOUT

AT_ONCE tasks or threads share the requests and the agents, and begin none after SECONDS. The caller
then prints a line of JSON: the fields of programs.Result. With `retry`, a request is retried if
its provider is gone."""
from __future__ import annotations

import asyncio
import contextlib
import json
import resource
import statistics
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any

import posthaste
import posthaste.blocking

WORK_SECONDS = 0.0002


def say(line: str) -> None:
    print(line, flush=True)


class Round:
    def __init__(self, line: str, mode: str) -> None:
        requests, at_once, size, seconds, timeout = line.split()
        self.at_once = int(at_once)
        self.each = int(requests) // self.at_once
        self.data = b"x" * int(size)
        self.options: dict[str, Any] = {"timeout": float(timeout)}
        if mode == "retry":
            self.options["repeat"] = "if-gone"
        self.times: list[float] = []
        self.errors: list[str] = []
        self.start = time.perf_counter()
        self.end = self.start + float(seconds)

    def starts(self) -> Iterator[float]:
        """The time at which each request of one task or thread begins."""
        for _ in range(self.each):
            if (now := time.perf_counter()) >= self.end:
                return
            yield now

    async def ask(self, agent: posthaste.Agent, capability: str) -> None:
        for start in self.starts():
            try:
                await agent.request(capability, self.data, **self.options)
                self.times.append(time.perf_counter() - start)
            except posthaste.PosthasteError as error:
                self.errors.append(type(error).__name__)

    def ask_blocking(self, agent: posthaste.blocking.Agent, capability: str) -> None:
        for start in self.starts():
            try:
                agent.request(capability, self.data, **self.options)
                self.times.append(time.perf_counter() - start)
            except posthaste.PosthasteError as error:
                self.errors.append(type(error).__name__)

    def report(self) -> None:
        seconds = time.perf_counter() - self.start
        say(json.dumps({"answered": len(self.times), "failed": len(self.errors),
                        "error": ", ".join(sorted(set(self.errors))), "seconds": seconds,
                        "median": statistics.median(self.times or [0.0])}))


async def ask(mode: str, router: str, capability: str, count: int) -> None:
    async with contextlib.AsyncExitStack() as stack:
        agents = [await stack.enter_async_context(posthaste.Agent(router)) for _ in range(count)]
        say("ready")
        while line := await asyncio.to_thread(sys.stdin.readline):
            this = Round(line, mode)
            await asyncio.gather(*(this.ask(agents[n % count], capability)
                                   for n in range(this.at_once)))
            this.report()


def ask_blocking(mode: str, router: str, capability: str, count: int) -> None:
    with contextlib.ExitStack() as stack:
        agents = [stack.enter_context(posthaste.blocking.Agent(router)) for _ in range(count)]
        say("ready")
        while line := sys.stdin.readline():
            this = Round(line, mode)
            others = [threading.Thread(target=this.ask_blocking,
                                       args=(agents[n % count], capability))
                      for n in range(1, this.at_once)]
            for thread in others:
                thread.start()
            this.ask_blocking(agents[0], capability)
            for thread in others:
                thread.join()
            this.report()


async def hold(_: posthaste.Message) -> None:
    say("holding")
    await asyncio.Event().wait()


def hold_blocking(_: posthaste.Message) -> None:
    say("holding")
    threading.Event().wait()


def work(message: posthaste.Message) -> bytes | Iterator[bytes]:
    time.sleep(WORK_SECONDS)
    if not message.data.startswith(b"s"):
        return message.data
    count, size = map(int, message.data.split()[1:])
    return (b"x" * size for _ in range(count))


def serve(blocking: bool, mode: str, router: str, capability: str) -> None:
    def registered(*_: object) -> None:
        agent.on_state = None
        say("ready")

    agent: posthaste.Agent | posthaste.blocking.Agent
    if blocking:
        agent = posthaste.blocking.Agent(router, on_state=registered)
    else:
        agent = posthaste.Agent(router, on_state=registered)
    if mode == "hold":
        agent.serve(capability, hold_blocking if blocking else hold)
    elif mode == "work":
        agent.serve(capability, work)
    elif mode == "echo":
        agent.serve(capability, lambda message: message.data)
    else:
        agent.serve(capability, lambda _: b"")
    if isinstance(agent, posthaste.Agent):
        asyncio.run(agent.run())
    else:
        agent.run()


def main(client: str, mode: str, router: str, capability: str, agents: str = "1") -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    if mode not in ("ask", "retry"):
        serve(client == "blocking", mode, router, capability)
    elif client == "blocking":
        ask_blocking(mode, router, capability, int(agents))
    else:
        asyncio.run(ask(mode, router, capability, int(agents)))


if __name__ == "__main__":
    main(*sys.argv[1:])
