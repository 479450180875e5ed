# SPDX-License-Identifier: BSD-3-Clause
"""Many seeds, one on each processor at a time."""
from __future__ import annotations

import collections
import multiprocessing
import pathlib
import signal
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from history.report import table
from history.rules_pubsub import Verdict, coverage
from history.schedule import AND
from lab import clock

from .run import run


class Tried(NamedTuple):
    seed: int
    seconds: float
    rounds: int
    gaps: list[tuple[str, float]]  # the longest of each round with one fault
    violations: list[str]  # the first of each rule in each round
    pubsub: Mapping[Verdict, int]


def try_seed(build: pathlib.Path, faults: Sequence[str] | None, seconds: float, seed: int) -> Tried:
    try:
        result = run(build, seed, faults, seconds)
    except ValueError:
        if not faults:
            raise
        return Tried(seed, 0.0, 0, [], [], {})  # its site cannot have these faults
    names = ["the start", *result.faults]
    firsts = {(number, each.rule): each for number, found in sorted(result.by_round.items())
              for each in reversed(found)}
    return Tried(seed, result.seconds, len(result.faults),
                 [(names[number], span.seconds) for number, span in result.longest.items()
                  if AND not in names[number]],
                 [f"round {number} ({names[number]}): {rule}: {each.text.splitlines()[0]}"
                  for (number, rule), each in firsts.items()], result.pubsub.counts)


def end_by_exception(*_: object) -> None:
    signal.alarm(5)  # ends the process if the exception gets lost, as in a destructor
    raise SystemExit


def tries(job: partial[Tried], seed: int, jobs: int) -> Iterator[Tried]:
    """From this seed on, in order. SIGTERM ends a worker by an exception, so that it cleans up."""
    with multiprocessing.Pool(jobs, signal.signal, (signal.SIGTERM, end_by_exception)) as pool:
        ahead = collections.deque(pool.apply_async(job, (seed + n,)) for n in range(8 * jobs))
        while True:
            ahead.append(pool.apply_async(job, (seed + len(ahead),)))
            seed += 1
            yield ahead.popleft().get()


def search(job: partial[Tried], first: int, hours: float, minutes: float, jobs: int) -> bool:
    """Prints each violation, and at the end the longest gaps. True: all rules have held."""
    begin, seconds, rounds, failed = clock.now(), 0.0, 0, 0
    longest: dict[str, tuple[float, int]] = {}
    pubsub: collections.Counter[Verdict] = collections.Counter()
    last = first - 1
    try:
        for tried in tries(job, first, jobs):
            last, seconds, rounds = tried.seed, seconds + tried.seconds, rounds + tried.rounds
            failed += bool(tried.violations)
            pubsub.update(tried.pubsub)
            for text in tried.violations:
                print(f"seed {last}, {text}", flush=True)
            for name, gap in tried.gaps:
                longest[name] = max(longest.get(name, (0.0, 0)), (gap, last))
            if seconds >= 3_600 * hours or clock.now() >= begin + 60 * minutes:
                break
    finally:  # also after Ctrl-C
        print(table(("fault", "longest gap, s", "seed"),
                    ((name, f"{gap:.2f}", seed) for name, (gap, seed) in sorted(longest.items()))))
        print(f"\n{coverage(pubsub)}")
        print(f"seeds {first} to {last}: {seconds / 3_600:.1f} hours of site time and {rounds} "
              f"rounds in {clock.now() - begin:.0f} s; {failed} seeds violate a rule")
    return rounds > 0 and not failed
