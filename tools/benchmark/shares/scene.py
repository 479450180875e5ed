# SPDX-License-Identifier: BSD-3-Clause
"""A provider with ten polite callers and a greedy one. bench_shares.py describes the method."""
from __future__ import annotations

import contextlib
import json
import pathlib
import secrets
import time
from collections.abc import Sequence
from typing import Any, NamedTuple

from benchmark.clients.programs import START_SECONDS, Libraries, Program
from benchmark.messages.servers import DefaultRouter
from lab.laboratory import ROOT, Laboratory, program
from lab.socket_routers import socket_port

from .callers import CAPABILITY, KINDS, MIB, NARROW_PORT, ROUTER

CALLERS = pathlib.Path(__file__).with_name("callers.py")
RATE_LIMIT: dict[str, Any] = {"messages_per_second": 200, "bytes_per_second": 200_000}
TRICKLE_BYTES_PER_SECOND = 200_000

# The stated limits. An asyncio agent has one for its handlers, and one for receive().
WAITING_MIB = {"C": 64, "blocking": 256, "asyncio": 2 * 256}
INCOMPLETE_MIB, EARLY_MIB, ANSWERS_MIB = 68, 32, 256
RUNAWAY = 3  # times the limits; a provider that grows further is killed


class Calls(NamedTuple):
    """Of the polite callers."""
    total: int
    failures: list[str]  # the kind of call, and its error
    times: list[float]  # seconds of the small requests that were answered, sorted

    def percentile(self, percent: int) -> float:
        return self.times[len(self.times) * percent // 100]


class Outcome(NamedTuple):
    calls: Calls
    grown_mib: float  # the provider's peak memory, without what it had before the first call


class Scene:
    """A router on the loopback interface of a new namespace. `client`: the provider's library."""

    def __init__(self, lab: Laboratory, client: str, rate_limited: bool) -> None:
        self.lab, self.client = lab, client
        self.limits_mib = WAITING_MIB[client] + INCOMPLETE_MIB + EARLY_MIB + ANSWERS_MIB
        self.libraries = Libraries.of(ROOT, lab.build)
        self.host = lab.namespace("host")
        self.host.address("lo", f"{NARROW_PORT}/8")
        for tenant in ("polite", "greedy"):
            self.secret_file(tenant).touch(0o600)
            self.secret_file(tenant).write_text(secrets.token_hex(), encoding="ascii")
        router = DefaultRouter(program(lab.build, "posthaste"), "router", lab.folder / "router", [
            socket_port("agents", "edge", [ROUTER]),
            socket_port("narrow", "edge", [NARROW_PORT],
                        agent_bytes_per_second=TRICKLE_BYTES_PER_SECOND),
            ("tenant polite", {"secret_file": self.secret_file("polite")}),
            ("tenant greedy", {"secret_file": self.secret_file("greedy"),
                               **(RATE_LIMIT if rate_limited else {})})], self.host)
        lab.routers.append(router)
        router.start()

    def secret_file(self, tenant: str) -> pathlib.Path:
        return self.lab.folder / f"{tenant}.secret"

    def callers(self, tenant: str, *words: object) -> Program:
        return Program(self.lab, self.host, self.libraries, tenant, self.secret_file(tenant),
                       *words, script=CALLERS)

    def play(self, seed: int, seconds: float, timeout: float,
             kinds: Sequence[str] = KINDS) -> Outcome:
        """Once for a scene. The greedy caller goes on until the last polite call has ended."""
        patience = seconds + 2 * timeout + START_SECONDS
        until = time.monotonic() + patience
        with contextlib.ExitStack() as stack:
            provider = stack.enter_context(Program(self.lab, self.host, self.libraries, self.client,
                                                   "work", ROUTER, CAPABILITY))
            before = provider.memory()
            others = [provider]
            if kinds:
                others.append(stack.enter_context(self.callers("greedy", seed, patience, *kinds)))
            polite = stack.enter_context(self.callers("polite", seed, seconds, timeout))
            is_over = False
            while not is_over:
                is_over = polite.prints_within(0.1) or time.monotonic() >= until
                for other in others:
                    if (status := other.process.poll()) is not None:
                        raise RuntimeError(f"{other.name} exited with status {status}")
                grown_mib = (provider.peak_memory() - before) / MIB
                if grown_mib > RUNAWAY * self.limits_mib:
                    raise RuntimeError(f"the provider grew by {grown_mib:.0f} MiB, and was killed")
            calls = Calls(**json.loads(polite.line(0)))
        return Outcome(calls, grown_mib)
