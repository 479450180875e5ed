# SPDX-License-Identifier: BSD-3-Clause
"""Site time for a second of one core: that of the simulator, and of Python with the rules."""
from __future__ import annotations

import dataclasses
import os
import pathlib
import random
from collections.abc import Callable
from functools import partial

from history import rules_delivery
from history.agents import Roster
from history.report import table

from .agents import Traffic
from .laboratory import CARD_TICK
from .run import SECONDS, opened, run
from .scenario import WORK, Scenario


@dataclasses.dataclass(frozen=True)
class OnlyRequests(Scenario):
    def traffic(self, dice: random.Random, roster: Roster) -> dict[str, list[Traffic]]:
        requests = Traffic("request", (WORK,), self.agents / self.calls_per_second,
                           tuple(range(60, 1_301, 20)))
        return dict.fromkeys(roster.agents, [requests])


def run_requests(build: pathlib.Path, scenario: OnlyRequests) -> float:
    with opened(build, 1, scenario) as (site, agents):
        site.start()
        for name in agents.roster.names:
            agents.start(name)
        agents.clock.let_pass(SECONDS)
        assert not any(any(rule(agents.record)) for rule in rules_delivery.RULES)
        answered = sum(call.outcome == "ok" for call in agents.record.calls.values())
        assert answered > 0.95 * SECONDS * scenario.calls_per_second, answered
    return SECONDS


def speed_of(simulate: Callable[[], float]) -> str:
    before = sum(os.times()[:4])
    return f"{simulate() / (sum(os.times()[:4]) - before):.0f}"


def print_speeds(build: pathlib.Path) -> None:
    rows: dict[str, Callable[[], float]] = {
        "20 requests a second": partial(run_requests, build, OnlyRequests()),
        "the same, with a control cycle in each millisecond":
            partial(run_requests, build, OnlyRequests(tick=CARD_TICK)),
        "20 calls and 80 pings a second, faults and all checks":
            lambda: run(build, 1, scenario=Scenario()).seconds}
    print(table(("three routers and 20 agents", "seconds for a second of one core"),
                ((name, speed_of(simulate)) for name, simulate in rows.items())))
