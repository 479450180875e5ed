# SPDX-License-Identifier: BSD-3-Clause
"""A partition of any length, while routers on both sides restart and agents come and go."""
from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from functools import partial

from history.faults import Kind
from history.ways import ROUTERS, Damage
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..script import Play, Step, text_of
from ..swarm import log_uniform
from ..virtual_site import VirtualSite

CUT_AT = 5.0  # in the script
LENGTHS_MS = (500, 40_000)
RESTARTS = ("replace", "stop", "crash", "reboot")
STOP_SECONDS = 2.5  # with the drain
ALONE_SECONDS = 6.0  # until a seed that meets nobody serves
# The site's own agents may find no router. Those of the script are pinned.
DAMAGE = Damage(down=ROUTERS, no_management=ROUTERS)


def agent_steps(dice: random.Random, numbers: range, begin: float, end: float) -> Iterator[Step]:
    for action, most in (("subscribe", 4), ("publish", 8), ("gather", 4), ("close", 2)):
        for _ in range(dice.randint(most // 2, most)):
            yield Step(dice.uniform(begin, end), action, (dice.choice(numbers),))


def restart_steps(dice: random.Random, routers: list[int], begin: float, end: float
                  ) -> Iterator[Step]:
    """All these routers have the same kind of restart."""
    action = dice.choice(RESTARTS)
    for router in routers:
        yield Step(at := dice.uniform(begin, end), action, (router,))
        if action != "replace":
            yield Step(at + dice.choice((0.0, 1.0, 4.0, 10.0)), "start", (router,))


def drawn(restarts: int, scenario: Scenario, dice: random.Random) -> str:
    numbers, end = range(1, scenario.routers + 1), CUT_AT + log_uniform(dice, *LENGTHS_MS) / 1e3
    side = dice.sample(numbers, dice.choice((1, 1, scenario.routers // 2)))
    others = [number for number in numbers if number not in side]
    steps = [Step(0.0, "seed", (*dice.sample(numbers, dice.randint(1, scenario.routers)),)),
             *(Step(0.0, "subscribe", (dice.choice(each),)) for each in (side, others)),
             Step(CUT_AT, "cut", (*side,)), Step(end, "repair"),
             *agent_steps(dice, numbers, CUT_AT - 1.0, end + 2.0),
             *agent_steps(dice, numbers, CUT_AT, min(end, CUT_AT + 4.0))]
    for _ in range(dice.randint(min(restarts, 1), restarts)):
        routers = dice.choice((side, others, [dice.choice(numbers)]))
        steps += restart_steps(dice, routers, CUT_AT - STOP_SECONDS, end)
    return text_of(steps)


def lone_seed(scenario: Scenario, dice: random.Random) -> str:
    """It has left in order, serves alone, and restarts before it meets anybody."""
    numbers = range(1, scenario.routers + 1)
    alone, other = dice.sample(numbers, 2)
    serves = CUT_AT + ALONE_SECONDS
    end = serves + dice.uniform(2.0, 10.0)
    action = dice.choice(RESTARTS)
    return text_of((
        Step(0.0, "seed", (alone,)), Step(0.0, "subscribe", (other,)), Step(2.0, "stop", (alone,)),
        Step(CUT_AT, "cut", (alone,)), Step(CUT_AT, "start", (alone,)),
        Step(serves, "publish", (alone,)), *agent_steps(dice, numbers, CUT_AT, end),
        Step(end, action, (alone,)), Step(end + dice.uniform(0.0, 3.0), "repair"),
        Step(end + dice.uniform(0.0, 3.0), "start", (alone,))))


def kind_of(name: str, script: Callable[[random.Random], str]) -> Kind:
    def play(site: VirtualSite, agents: VirtualProcesses) -> Fault:
        Play(site, agents).run(script(site.lab.dice))
        return Fault()
    return Kind(name, play, DAMAGE, seconds=0.0, pairs=False, routers_min=2)


def kinds(scenario: Scenario) -> Iterator[Kind]:
    if scenario.listings:
        yield kind_of("a partition", partial(drawn, 0, scenario))
        yield kind_of("routers restart in a partition", partial(drawn, 1, scenario))
        yield kind_of("routers restart repeatedly in a partition", partial(drawn, 3, scenario))
        yield kind_of("a seed serves alone and restarts", partial(lone_seed, scenario))
