# SPDX-License-Identifier: BSD-3-Clause
"""One run of a seed, its verdict, and the shortest list of faults that has the same violation."""
from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import itertools
import math
import pathlib
import random
import shlex
from collections.abc import Callable, Iterator, Sequence

from history.faults import NO_FAULT
from history.record import Round, Span
from history.report import Report, judge
from history.rules_pubsub import PubSub
from history.schedule import AND, plan_of, shuffled_names
from lab.router import AdminError

from .agents import VirtualProcesses, VirtualRecord
from .faults import kinds_for
from .laboratory import VirtualLaboratory
from .publishers import start_publisher
from .rounds import VirtualRounds
from .scenario import WORK, Scenario
from .simulator import Crashed
from .virtual_site import VirtualSite

SECONDS = 600.0  # of site time
SHORTENING_RUNS_MAX = 40
ROUTINE = {"ping", "call", "done", "got", "health", "exit"}  # lines that a timeline leaves out


class Result(Report):
    record: VirtualRecord

    def __init__(self, record: VirtualRecord) -> None:
        self.pubsub = PubSub(record)
        super().__init__(record, judge(record, goals=True, pubsub=self.pubsub))
        self.faults = [played.name for played in record.rounds]
        self.history = "".join(f"{line}\n" for line in record.lines)
        self.digest = hashlib.sha256(self.history.encode()).hexdigest()
        self.seconds = float(record.lines[-1].split()[0]) - float(record.lines[0].split()[0])

    def check(self) -> None:
        assert not self.violations, "\n".join(self.details())

    def _command_for(self, played: Round) -> str:
        faults = (word for name in self.faults[:played.number] for word in ("--fault", name))
        return shlex.join(("tools/simulate", "--seed", str(self.record.seed), *faults))

    def _log_lines(self, span: Span, played: Round) -> list[str]:
        """The timeline: faults, the routers' logs, and what the agents in the violations did."""
        found = self.by_round[played.number][:3]
        labels = {violation.text.partition(" ")[0] for violation in found}
        agents = {agent.name for violation in found for name in violation.agents
                  for agent in self.record.agents_of(name)}
        agents |= {name for name, agent in self.record.roster.agents.items() if agent.is_guest}
        shown = []
        for line in self.record.lines:
            at, name, word, first, *rest = (line + " ").split(" ")
            is_wanted = word not in ROUTINE and ("." not in name or name.split(".")[0] in agents)
            if span.begin <= float(at) <= span.end and (is_wanted or first in labels):
                text = " ".join(rest if word == "log" else (word, first, *rest)).strip()
                shown.append(f"    {float(at) - played.begin:+7.3f} {name} {text}")
        return shown


@contextlib.contextmanager
def opened(build: pathlib.Path, seed: int, scenario: Scenario
           ) -> Iterator[tuple[VirtualSite, VirtualProcesses]]:
    """A site and its agents, none of which runs yet."""
    dice = random.Random(f"agents {seed}")
    with VirtualLaboratory(build, seed, scenario.tick) as lab:
        record = VirtualRecord(lab, scenario.roster(dice), kinds_for(scenario))
        record.write("run", seed, 0.0)
        site = scenario.site(lab)
        yield site, VirtualProcesses(site, record, scenario.traffic(dice, record.roster),
                                     scenario.settings(dice, record.roster), scenario.subscriptions)


def run(build: pathlib.Path, seed: int, faults: Sequence[str] | None = None,
        seconds: float = SECONDS, capture: pathlib.Path | None = None,
        scenario: Scenario | None = None) -> Result:
    """Plays these faults, or those of the seed for `seconds`."""
    scenario = scenario or Scenario.of(seed)
    kinds = kinds_for(scenario)
    names = faults or itertools.chain([NO_FAULT], shuffled_names(random.Random(seed), kinds))
    with opened(build, seed, scenario) as (site, agents):
        clock = site.lab.clock
        end = math.inf if faults else clock.now() + seconds
        if capture:
            clock.do("set_switch", capture=capture)
        try:
            site.start()
            rounds = VirtualRounds(site, agents, scenario.conditions)
            rounds.begin()
            for number, name in enumerate(names, 1):
                # The timing of a pair does not depend on its place, so it stays in a shorter list.
                timing = random.Random(name).getrandbits(32)
                for _ in range(scenario.publishers):
                    start_publisher(agents, site.lab.dice, WORK, within=3.0)
                rounds.play(dataclasses.replace(plan_of(name, timing, seed, kinds), number=number))
                if clock.now() >= end:
                    break
            rounds.end()
        except (Crashed, AssertionError, AdminError, OSError) as error:
            agents.record.write("router", f"the run ends early: {error}")
        agents.record.write("frames", f"{clock.frames_digest:016x}")
        return Result(agents.record)


def shorter_lists(faults: Sequence[str]) -> Iterator[list[str]]:
    """The likeliest first: the last few rounds, then the list without one part, then half pairs."""
    yield from ([*faults[-count:]] for count in (1, 2, 3, 4) if count < len(faults))
    size = len(faults)
    while size := size // 2:
        yield from ([*faults[:at], *faults[at + size:]]
                    for at in range(0, len(faults) - size, size))
    for at, name in enumerate(faults):
        yield from ([*faults[:at], half, *faults[at + 1:]] for half in name.split(AND)
                    if half != name)


def shortest(failed: Result, play: Callable[[list[str]], Result]) -> Result:
    """Leaves out faults for as long as the first violated rule is still violated."""
    rule = failed.violations[0].rule
    tried: list[list[str]] = []

    def candidates() -> Iterator[list[str]]:
        last = min(number for number, found in failed.by_round.items()
                   if any(each.rule == rule for each in found))
        needed = failed.faults[:last] or [NO_FAULT]
        return (each for each in (needed, *shorter_lists(needed))
                if each != failed.faults and each not in tried)
    while len(tried) < SHORTENING_RUNS_MAX and (faults := next(candidates(), None)):
        tried.append(faults)
        result = play(faults)
        if any(each.rule == rule for each in result.violations):
            failed = result
    return failed
