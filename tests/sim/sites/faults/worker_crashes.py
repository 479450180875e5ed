# SPDX-License-Identifier: BSD-3-Clause
"""The replicas of a busy pool crash one after another, with running and queued requests."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import Repeat, Traffic, VirtualProcesses
from ..pool import CALLERS, SIZES, TRAFFIC_SECONDS, Pool, until_known
from ..scenario import DISTANT_HOST, Scenario
from ..swarm import Swarm
from ..virtual_site import VirtualSite

TIMEOUT_SECONDS = 45.0  # enough for a single replica to serve all requests
# With their conversations.
SERIES = (("request", (0,)), ("request", (1, 2)), ("stream", (0, 3)), ("plain-send", (0, 1)))


def crash(scenario: Scenario, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    dice = site.lab.dice
    slots, duration = dice.choice((1, 1, 2, 4)), dice.choice((0.2, 0.5))
    pool = Pool(agents, Swarm(scenario.options, dice), DISTANT_HOST, slots=slots, duration=duration)
    doomed = [pool.start_replica() for _ in range(dice.randint(1, 3))]
    pool.start_replica()
    turns = round(2 * slots / duration * TRAFFIC_SECONDS / CALLERS / len(SERIES))

    def script() -> Iterator[float]:
        yield from until_known(*pool.callers, *pool.replicas)
        for caller in pool.callers:
            repeat = dice.choice((Repeat.DEFAULT, Repeat.IF_GONE))
            for kind, conversations in SERIES:
                pool.add(caller, Traffic(kind, (pool.name,), TRAFFIC_SECONDS / turns, SIZES,
                                         conversations, turns=turns, timeout=TIMEOUT_SECONDS,
                                         repeat=repeat))
        for replica in doomed:
            yield dice.uniform(0.5, TRAFFIC_SECONDS / len(doomed))
            replica.kill()
            pool.start_replica()
    return pool.play(script())


def kinds(scenario: Scenario) -> Iterator[Kind]:
    yield Kind("busy replicas crash", partial(crash, scenario), pair_weight=8)
