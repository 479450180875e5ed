# SPDX-License-Identifier: BSD-3-Clause
"""The rows about small requests. Each compares two pairs of a caller and a provider, in short
rounds that alternate, so that other work on the machine slows both alike."""
from __future__ import annotations

import contextlib
import statistics
from collections.abc import Callable, Iterator
from typing import NamedTuple

from benchmark.clients.figures import Figure, Goal, at_least, at_most
from benchmark.clients.network import Network
from benchmark.clients.plan import Plan
from benchmark.clients.programs import CLIENTS, PYTHON_CLIENTS, Libraries, Program

BYTES = 100
MANY = 32
TIMEOUT = 10.0
ROUND_SECONDS_MAX, AGEING_SECONDS_MAX = 5.0, 300.0
C_FACTOR = 3  # rounds in C have more requests, since those take less time


class Pair(NamedTuple):
    caller: Program
    provider: Program

    def cpu_seconds(self) -> float:
        return self.caller.cpu_seconds() + self.provider.cpu_seconds()


class Round(NamedTuple):
    requests: int
    us: float  # of the round, for each request
    median_us: float  # from a request to its answer
    cpu_us: float  # of caller and provider, for each request
    fast_frames: int
    frames: int


@contextlib.contextmanager
def new_pair(network: Network, client: str, libraries: Libraries | None = None) -> Iterator[Pair]:
    with network.provider(client, "echo", libraries=libraries) as provider, \
            network.caller(client, provider, libraries=libraries) as caller:
        caller.ask(200, BYTES, timeout=TIMEOUT, seconds=ROUND_SECONDS_MAX)  # warms the caches
        yield Pair(caller, provider)


def play(network: Network, pair: Pair, requests: int, at_once: int, size: int) -> Round:
    fast_before, frames_before = network.fast_path()
    used = pair.cpu_seconds()
    result = pair.caller.ask(requests, size, at_once=at_once, timeout=TIMEOUT,
                             seconds=ROUND_SECONDS_MAX)
    used = pair.cpu_seconds() - used
    if result.failed:
        raise RuntimeError(f"{pair.caller.name}: {result.failures()}")
    fast, frames = network.fast_path()
    return Round(result.answered, 1e6 * result.seconds / result.answered, 1e6 * result.median,
                 1e6 * used / result.answered, fast - fast_before, frames - frames_before)


class Comparison:
    def __init__(self, network: Network, pairs: tuple[Pair, Pair], rounds: int, requests: int,
                 at_once: int = 1, size: int = BYTES) -> None:
        self.sides: tuple[list[Round], list[Round]] = ([], [])
        for number in range(rounds):
            for side in (1, 0) if number % 2 else (0, 1):
                self.sides[side].append(play(network, pairs[side], requests, at_once, size))

    def ratio(self, case: str, of: Callable[[Round], float], goal: Goal | None) -> Figure:
        """The median of the ratios of neighbouring rounds."""
        upper, lower = ([of(each) for each in side] for side in self.sides)
        ratios = sorted(above / below for above, below in zip(upper, lower))
        quarter = len(ratios) // 4
        return Figure(case, statistics.median(ratios), goal,
                      f"{statistics.median(upper):.1f} to {statistics.median(lower):.1f} us; "
                      f"quartiles {ratios[quarter]:.2f} and {ratios[-1 - quarter]:.2f}")

    def fast_share(self, side: int) -> float:
        rounds = self.sides[side]
        return sum(each.fast_frames for each in rounds) / sum(each.frames for each in rounds)


def ageing(network: Network, plan: Plan) -> Iterator[Figure]:
    for client in PYTHON_CLIENTS:
        with new_pair(network, client) as old:
            aged = old.caller.ask(plan.age, BYTES, timeout=TIMEOUT, seconds=AGEING_SECONDS_MAX)
            if aged.answered < plan.age:
                yield Figure(client, None, at_most(1.1),
                             f"only {aged.answered} answered in {aged.seconds:.0f} s")
                continue
            with new_pair(network, client) as young:
                both = Comparison(network, (old, young), plan.rounds, plan.round_requests)
        yield both.ratio(client, lambda each: each.us, at_most(1.1))
        yield both.ratio(f"{client}, CPU", lambda each: each.cpu_us, None)


def small_requests(network: Network, plan: Plan, earlier: Libraries) -> Iterator[Figure]:
    for client in CLIENTS:
        requests = plan.round_requests * (C_FACTOR if client == "C" else 1)
        for at_once in (1, MANY):
            with new_pair(network, client) as ours, new_pair(network, client, earlier) as theirs:
                both = Comparison(network, (ours, theirs), plan.rounds, requests, at_once)
            case = f"{client}, {at_once} at a time"
            yield both.ratio(case, (lambda each: each.median_us) if at_once == 1 else
                             (lambda each: each.us), at_most(1))
            yield both.ratio(f"{case}, CPU", lambda each: each.cpu_us, None)
            ours_each, theirs_each = (sum(each.frames for each in side) /
                                      sum(each.requests for each in side) for side in both.sides)
            yield Figure(f"{case}, fast path", both.fast_share(0), at_least(0.95),
                         f"earlier {both.fast_share(1):.3f}; "
                         f"{ours_each:.2f} vs {theirs_each:.2f} frames per request")
