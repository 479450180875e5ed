# SPDX-License-Identifier: BSD-3-Clause
"""A pool of replicas with slow handlers and few slots is redeployed or scaled up."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import GUEST_HOST, Repeat, Strategy, Traffic, VirtualProcesses
from ..pool import (BALANCING, CALLERS, KNOWN_SECONDS, SIZES, TIMEOUT_SECONDS, TRAFFIC_SECONDS,
                    UNEQUAL_SHARES, Pool, until_known)
from ..scenario import DISTANT_HOST, Scenario
from ..swarm import Swarm
from ..virtual_site import VirtualSite

HANDOVER_SECONDS = 1.0
EXPLICIT = (Repeat.NEVER, Repeat.IF_GONE)
SENDS = ("send", "plain-send", "plain-send")
BACKLOG, SCALED_REPLICAS = 48, 8
BACKLOG_SECONDS, RECOVERY_SECONDS = 10.0, 5.0


def deploy(hands_over: bool, scenario: Scenario, site: VirtualSite,
           agents: VirtualProcesses) -> Fault:
    dice = site.lab.dice
    slots, duration = dice.randint(1, 3), dice.choice((0.06, 0.2, 0.5))
    pool = Pool(agents, Swarm(scenario.options, dice), DISTANT_HOST, slots=slots, duration=duration,
                hands_over=hands_over)
    old = [pool.start_replica() for _ in range(dice.randint(1, 3))]
    calls = dice.uniform(0.6, 1.3) * len(old) * slots / duration * TRAFFIC_SECONDS / CALLERS

    def traffic(strategy: Strategy, kind: str, share: float, conversations: tuple[int, ...],
                burst: int = 1, repeat: Repeat = Repeat.DEFAULT) -> Traffic:
        turns = max(round(share * calls / burst), 2)
        return Traffic(kind, (pool.name,), TRAFFIC_SECONDS / turns, SIZES, conversations, burst,
                       turns, TIMEOUT_SECONDS, strategy=strategy, repeat=repeat)

    def script() -> Iterator[float]:
        yield from until_known(*pool.callers, *old)
        for caller in pool.callers:
            of = partial(traffic, dice.choice([*Strategy]))
            for each in (of("request", 0.2, (0,)),
                         of("request", 0.2, (0,), repeat=dice.choice(EXPLICIT)),
                         of("request", 0.4, (1, 2), burst=3), of("stream", 0.2, (0, 1, 3)),
                         of(dice.choice(SENDS), 0.2, (0, 2, 4), burst=2)):
                pool.add(caller, each)
        for replica in old:
            yield dice.uniform(0.0, TRAFFIC_SECONDS / len(old) - KNOWN_SECONDS)
            yield from until_known(pool.start_replica())
            pool.stop(replica)

    def check_handover() -> None:
        for call in () if pool.has_other_fault else pool.calls:
            for _, replica, _ in call.arrivals:
                agents.record.require(call.begin < replica.handover + HANDOVER_SECONDS, "stranded",
                                      f"{call.label} started at {replica.name} after its handover")
    return pool.play(script(), pool.check_calls, check_handover)


def scale_up(scenario: Scenario, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    dice = site.lab.dice
    pool = Pool(agents, Swarm(scenario.options, dice).without(*UNEQUAL_SHARES), GUEST_HOST,
                slots=1, duration=1.0)

    def script() -> Iterator[float]:
        yield from until_known(*pool.callers, pool.start_replica())
        for caller in pool.callers:
            pool.add(caller, Traffic(
                dice.choice(("request", "stream")), (pool.name,), sizes=SIZES, turns=1,
                burst=BACKLOG // CALLERS, timeout=TIMEOUT_SECONDS, strategy=dice.choice(BALANCING),
                repeat=dice.choice((Repeat.DEFAULT, *EXPLICIT))))
        yield dice.uniform(0.1, 2.0)
        while len(pool.replicas) < SCALED_REPLICAS:
            pool.start_replica()

    def check_backlog() -> None:
        since = pool.replicas[-1].recorded.opening
        if pool.has_other_fault:
            since = max(since, pool.round.repaired + RECOVERY_SECONDS)
        for call in pool.calls:
            agents.record.require(call.end <= since + BACKLOG_SECONDS, "stranded",
                                  f"{call.label} took {call.end - since:.1f} s after the scale-up")
    return pool.play(script(), pool.check_calls, check_backlog)


def kinds(scenario: Scenario) -> Iterator[Kind]:
    kind = partial(Kind, is_routine=True)
    yield kind("rolling deploy", partial(deploy, False, scenario), pair_weight=4)
    yield kind("rolling deploy with handover", partial(deploy, True, scenario), pair_weight=8)
    yield kind("scale-up with a backlog", partial(scale_up, scenario), pair_weight=4)
