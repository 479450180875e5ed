# SPDX-License-Identifier: BSD-3-Clause
"""The callers of scene.py, for a provider in the mode `work` of clients/agents.py.

    polite SECRET_FILE SEED SECONDS TIMEOUT
    greedy SECRET_FILE SEED SECONDS KIND...

Each prints "ready" when its agents are registered, and ends by itself. The ten polite callers
then print a line of JSON: the fields of scene.Calls."""
from __future__ import annotations

import asyncio
import contextlib
import functools
import itertools
import json
import os
import random
import string
import sys
import time
import uuid
from collections.abc import Awaitable, Callable

import posthaste

ROUTER, NARROW_PORT = "127.0.0.1", "127.0.0.2"
CAPABILITY = "bench/work"
MIB = 2**20
POLITE_CALLERS, GREEDY_IDS = 10, 32
PAUSE_SECONDS = 0.02  # between two calls of a task, on average
LONG_TIMEOUT = 3600.0
HEADERS = ({"long": "x" * 16_000},
           {a + b: a + b for a, b in itertools.product(string.ascii_letters, repeat=2)})
# How many tasks of the greedy caller do each thing. With "ids" they use many agents instead of one.
TASKS = {"requests": 2_000, "acknowledged": 2_000, "bare": 10, "trickle": 16, "streams": 400,
         "headers": 2_000}
KINDS = (*TASKS, "ids")


async def opened(router: str, secret_file: str, count: int) -> list[posthaste.Agent]:
    agents = [posthaste.Agent(router, secret_file=secret_file) for _ in range(count)]
    await asyncio.gather(*(agent.open(60) for agent in agents))
    return agents


class Polite:
    """Makes one call at a time, and checks its answer."""

    def __init__(self, agent: posthaste.Agent, seed: str, timeout: float) -> None:
        self.agent, self.chance, self.timeout = agent, random.Random(seed), timeout
        self.times: list[float] = []
        self.failures: list[str] = []
        self.calls = 0

    async def echo(self, size: int) -> None:
        data = b"e" + self.chance.randbytes(10) * (size // 10)
        answer = await self.agent.request(CAPABILITY, data, timeout=self.timeout)
        assert answer.data == data

    async def small(self) -> None:
        start = time.perf_counter()
        await self.echo(self.chance.randint(10, 1_000))
        self.times.append(time.perf_counter() - start)

    async def long(self) -> None:
        await self.echo(self.chance.randint(MIB // 10, 2 * MIB))

    async def stream(self) -> None:
        count, size = self.chance.choice(((20, 10), (600, 10), (10, 30_000)))
        parts = self.agent.stream(CAPABILITY, b"s %d %d" % (count, size), timeout=self.timeout)
        assert [len(part.data) async for part in parts] == [size] * count

    async def attempt(self, call: Callable[[], Awaitable[None]]) -> None:
        self.calls += 1
        try:
            await call()
        except posthaste.PosthasteError as error:
            self.failures.append(f"{call.__name__} {type(error).__name__}")

    async def run(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            await asyncio.sleep(self.chance.uniform(0, 2 * PAUSE_SECONDS))
            await self.attempt(self.chance.choice([self.small] * 198 + [self.long, self.stream]))


async def polite(secret_file: str, seed: str, seconds: str, timeout: str) -> None:
    callers = [Polite(agent, f"{seed}/{number}", float(timeout))
               for number, agent in enumerate(await opened(ROUTER, secret_file, POLITE_CALLERS))]
    print("ready", flush=True)
    await asyncio.gather(*(each.run(float(seconds)) for each in callers))
    # With any seed, the rare calls also meet the provider when it is fullest.
    await asyncio.gather(*(each.attempt(call) for each in callers
                           for call in (each.long, each.stream)))
    print(json.dumps({"total": sum(each.calls for each in callers),
                      "failures": [failure for each in callers for failure in each.failures],
                      "times": sorted(took for each in callers for took in each.times)}),
          flush=True)


class Greedy:
    """One task of the greedy caller. It has a method for each key of TASKS."""

    zeros = staticmethod(functools.cache(bytes))

    def __init__(self, agent: posthaste.Agent, provider: uuid.UUID, seed: str) -> None:
        self.agent, self.chance = agent, random.Random(seed)
        self.to: uuid.UUID | str = provider if self.chance.random() < 0.2 else CAPABILITY

    def data(self) -> bytes:
        return self.zeros(self.chance.choices((0, 1_000, 60_000, MIB), (10, 10, 10, 1))[0])

    async def requests(self) -> None:
        await self.agent.request(self.to, self.data(), timeout=LONG_TIMEOUT)

    async def acknowledged(self) -> None:
        await self.agent.send(self.to, self.data(), acknowledge=True, timeout=LONG_TIMEOUT,
                              conversation=self.chance.choice((None, "ordered")))

    async def bare(self) -> None:
        data = self.zeros(self.chance.choice((0, 100, 1_200)))
        for _ in range(200):
            await self.agent.send(self.to, data, acknowledge=False)

    async def trickle(self) -> None:
        await self.agent.request(CAPABILITY, self.zeros(self.chance.choice((4, 8, 10)) * MIB),
                                 timeout=LONG_TIMEOUT)

    async def streams(self) -> None:
        request = b"s 1000 %d" % self.chance.choice((10, 4_096, 65_536))
        async for _ in self.agent.stream(CAPABILITY, request, timeout=LONG_TIMEOUT):
            await asyncio.Event().wait()

    async def headers(self) -> None:
        await self.agent.send(self.to, b"", acknowledge=True, timeout=LONG_TIMEOUT,
                              headers=self.chance.choices(HEADERS, (4, 1))[0])

    async def repeat(self, kind: str) -> None:
        await asyncio.sleep(self.chance.random())  # mixes the kinds
        while True:
            with contextlib.suppress(posthaste.PosthasteError):
                await getattr(self, kind)()
            await asyncio.sleep(PAUSE_SECONDS)


async def greedy(secret_file: str, seed: str, seconds: str, *kinds: str) -> None:
    ids = GREEDY_IDS if "ids" in kinds else 1
    fast, slow = [await opened(router, secret_file, ids) for router in (ROUTER, NARROW_PORT)]
    provider = (await fast[0].request(CAPABILITY)).source
    tasks = [Greedy((slow if kind == "trickle" else fast)[number % ids], provider,
                    f"{seed}/{kind}/{number}").repeat(kind)
             for kind in kinds for number in range(TASKS.get(kind, 0))]
    print("ready", flush=True)
    asyncio.get_running_loop().call_later(float(seconds), os._exit, 0)  # close() would deliver all
    await asyncio.gather(asyncio.Event().wait(), *tasks)


if __name__ == "__main__":
    asyncio.run(polite(*sys.argv[2:]) if sys.argv[1] == "polite" else greedy(*sys.argv[2:]))
