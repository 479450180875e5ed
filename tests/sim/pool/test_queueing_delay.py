# SPDX-License-Identifier: BSD-3-Clause
"""The wait in a pool of slow providers, against a shared queue. `pytest -s` prints the figures."""
import contextlib
import heapq
import math
import random
import statistics

import pytest

from sim.clients.calls import Call
from sim.pool.replicas import FIND_SLOT, JOB, Pool, wait_of

SECONDS, TIMEOUT, CALLERS = 300, 30, 4
POOLS = {"equal": [(1, 4)] * 8, "mixed": [(1.33, 4)] * 4 + [(0.67, 4)] * 4,  # speed and slots
         "single": [(1, 1)] * 16}


def workload(replicas, load, seed, seconds=SECONDS):
    """Poisson arrivals, with log-normal work of 0.2 to 20 s and a median of 2 s."""
    draw, works = random.Random(seed), []
    budget = load * seconds * sum(speed * slots for speed, slots in replicas)
    while budget > 0:
        works.append(min(20, max(0.2, draw.lognormvariate(math.log(2), 0.9))))
        budget -= works[-1]
    return list(zip(sorted(draw.uniform(0, seconds) for _ in works), works))


def waits_in_shared_queue(replicas, jobs):
    slots = sorted((0, speed) for speed, count in replicas for _ in range(count))
    for at, work in jobs:
        free_at, speed = heapq.heappop(slots)
        begin = max(at, free_at)
        heapq.heappush(slots, (min(begin + work / speed, max(begin, at + TIMEOUT)), speed))
        yield min(TIMEOUT, begin - at)


def p99(waits):
    ordered = sorted(waits)
    return ordered[len(ordered) * 99 // 100]


def simulate(core, replicas, jobs, seed):
    """Returns the wait of each job, and the probes per request."""
    with contextlib.closing(Pool(core, seed, CALLERS)) as pool:
        for speed, slots in replicas:
            pool.add(slots).speed = speed
        for number, (at, work) in enumerate(jobs):
            pool.clock.after(at, pool.callers[number % CALLERS].call, Call(JOB, work=work))
        pool.clock.run(jobs[-1][0] + 0.1)
        pool.settle()
        assert all(len(call.begun) <= 1 for call in pool.calls)
        return [wait_of(call) for call in pool.calls], pool.count(FIND_SLOT) / len(jobs)


@pytest.mark.bench
@pytest.mark.parametrize("kind, load, allowance", [("equal", 0.8, 2), ("equal", 0.9, 2.5),
                                                   ("mixed", 0.8, 2), ("single", 0.8, 4.5)])
def test_the_p99_wait_is_close_to_that_of_a_shared_queue(core, kind, load, allowance):
    rows = []
    for seed in range(1, 6):
        jobs = workload(POOLS[kind], load, seed)
        waits, probes = simulate(core, POOLS[kind], jobs, seed)
        shared = p99(waits_in_shared_queue(POOLS[kind], jobs))
        rows.append((p99(waits), shared, p99(waits) - shared, probes))
    wait, shared, excess, probes = map(statistics.median, zip(*rows))
    print(f"{kind} at {load:.0%}: p99 {wait:.1f} s, shared queue {shared:.1f} s, "
          f"excess {excess:.1f} s, {probes:.1f} probes per request")
    assert excess <= allowance and probes <= 10


@pytest.mark.slow
def test_the_wait_returns_to_normal_after_an_overload(core):
    replicas = POOLS["equal"]
    jobs = workload(replicas, 1.1, 1, 40)
    jobs += [(40 + at, work) for at, work in workload(replicas, 0.8, 2, 80)]
    waits, probes = simulate(core, replicas, jobs, 1)
    shared = list(waits_in_shared_queue(replicas, jobs))
    last_third = len(jobs) * 2 // 3
    assert p99(waits[last_third:]) <= p99(shared[last_third:]) + 2
    assert max(waits) < TIMEOUT and probes <= 10
