# SPDX-License-Identifier: BSD-3-Clause
"""Brings about the faults of a run. It only records; the rules judge afterwards."""
from __future__ import annotations

import contextlib
import pathlib
import shutil
from collections.abc import Callable, Iterable, Sequence

from lab import clock
from lab.laboratory import Laboratory
from lab.router import AdminError
from lab.site import Site

from .agents import LINKS, Processes, RealProcesses, add_rules
from .links import LinkPair
from .record import Record
from .rules_health import GREEN_SECONDS
from .rules_service import DEAF_SECONDS
from .schedule import Plan
from .watch import Watch
from .ways import has_way

IDLE_SLEEP_US = 1_000
POLL_SECONDS = 0.25
PATIENCE_SECONDS = DEAF_SECONDS + 2.0  # after it, the record has enough for the rule
RESTARTS_MAX = 5  # of an agent after one round
SOCKET_ROUTERS = (1, 2)  # most faults are theirs


class Rounds:
    def __init__(self, site: Site, agents: Processes, record: Record,
                 links: Sequence[LinkPair] = ()) -> None:
        self._site = site
        self._clock = site.lab.clock
        self._agents = agents
        self._names = agents.roster.names
        self._record = record
        self._links = links

    def begin(self) -> None:
        if self._site.rack:
            self._record.write("rack")
        if self._site.sockets:
            self._record.write("sockets")
        for name in self._names:
            self._agents.start(name)
        self._recover()

    def play(self, plan: Plan) -> None:
        """The faults last for their time, and until pings pass wherever a working way exists."""
        damages = [kind.damage for kind in plan.kinds]
        self._record.write("round", plan.number, plan.name)
        faults = []
        for place, kind in enumerate(plan.kinds):
            self._clock.let_pass(plan.delay if place else 0.0)
            faults.append(kind.inject(self._site, self._agents))
        self._clock.let_pass(max(kind.seconds for kind in plan.kinds))
        roster = self._agents.roster
        served = {name for name in self._names
                  if has_way(roster.agents[name], damages, roster.routers)}
        since = self._clock.now()
        self._await(lambda: not self._silent(filter(self._agents.runs, served), since))
        for place, fault in enumerate(faults[::-1] if plan.undo_reversed else faults):
            self._clock.let_pass(plan.delay if place else 0.0)
            fault.undo()
        if any(damage.no_management or damage.not_joined for damage in damages):
            self._await(self._site.linked, GREEN_SECONDS)  # only then is the network of use again
        self._record.write("repaired")
        self._recover()

    def end(self) -> None:
        """Ends agents and routers, and records each frame that is not accounted for."""
        for link in self._links:
            link.close()
        for name in self._names:
            self._agents.kill(name)
        wrong = self._site.lab.settle()
        wrong += [f"{name} ended with status {status}"
                  for name, status in self._site.lab.stop().items() if status]
        for text in wrong:
            self._record.write("router", text)

    def _recover(self) -> None:
        """Does what a supervisor and an operator would do, and waits until all is well."""
        repaired = self._clock.now()
        for router in self._site.routers.values():
            if not router.running:
                self._record.write("router",
                                   f"{router.name} ended by itself with status {router.wait()}")
                router.start()
        for _ in range(RESTARTS_MAX):
            if not self._restart_agents():
                break
        self._await(lambda: not any(call.begin < repaired for call in self._record.open_calls))
        self._await(self._green, repaired + GREEN_SECONDS + 5.0 - self._clock.now())

    def _restart_agents(self) -> bool:
        """Restarts those that have ended, or else those that stay deaf. False: there are none."""
        since = self._clock.now() + 1.0  # a repair may break a way, too
        self._await(lambda: not all(map(self._agents.runs, self._names))
                    or not self._silent(self._names, since))
        silent = self._silent(self._names, since)
        names = ([name for name in self._names if not self._agents.runs(name)]
                 or [name for name in self._names if sum(name in pair for pair in silent) > 2]
                 or sorted({receiver for _, receiver in silent}))
        for name in names:
            self._agents.restart(name)
        return bool(names)

    def _silent(self, names: Iterable[str], since: float) -> list[tuple[str, str]]:
        """The pairs among these agents between which no ping has passed since then."""
        among, pings = set(names), self._record.pings
        return [pair for pair in self._agents.roster.pinged_pairs
                if among.issuperset(pair) and not (pings[pair] and pings[pair][-1] > since)]

    def _green(self) -> bool:
        """Whether the last checks of each router are green, and were asked after the repair."""
        rounds = self._record.rounds
        last = {each.router: each for each in self._record.health[-100:]
                if not rounds or each.span.begin > rounds[-1].repaired}
        return len(last) == len(self._site.routers) and not any(each.red for each in last.values())

    def _await(self, condition: Callable[[], bool], seconds: float = PATIENCE_SECONDS) -> None:
        with contextlib.suppress(TimeoutError):
            self._clock.wait_until(lambda: self._record.read() and condition(), seconds,
                                   pause=POLL_SECONDS)


def record_run(build: pathlib.Path, folder: pathlib.Path, seed: int, plans: Iterable[Plan],
               seconds: float, rack: bool, sockets: bool) -> None:
    """Begins rounds for `seconds`, and leaves the record and the routers' logs in `folder`."""
    with Laboratory(build, idle_sleep_us=IDLE_SLEEP_US) as lab:
        try:
            site = Site(lab, rack=rack, sockets=SOCKET_ROUTERS if sockets else ())
            add_rules(site)
            agents, record = RealProcesses(site.start(), folder), Record(folder)
            rounds = Rounds(site, agents, record,
                            [LinkPair(name, site, agents, folder) for name in LINKS])
            with contextlib.closing(Watch(site, folder)) as watch:
                record.write("run", seed, clock.unix_time() - clock.now())
                rounds.begin()
                try:
                    _play(rounds, plans, seconds)
                    watch.close()
                    rounds.end()
                except (AssertionError, AdminError, OSError, EOFError) as error:
                    record.write("router", f"the run ends early: {error!r}")
                    for router in site.routers.values():
                        router.kill()  # a paused one would hold up the watch
        finally:
            for router in lab.routers:
                if router.log.exists():
                    shutil.copy(router.log, folder)


def _play(rounds: Rounds, plans: Iterable[Plan], seconds: float) -> None:
    begin = clock.now()
    for plan in plans:
        elapsed = int(clock.now() - begin)
        if elapsed >= seconds:
            return
        print(f"[{elapsed // 60:2}:{elapsed % 60:02}] round {plan.number}: {plan.name}", flush=True)
        rounds.play(plan)
