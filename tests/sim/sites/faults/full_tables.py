# SPDX-License-Identifier: BSD-3-Clause
"""One router has a smaller table than the others, and leaves out some replicas of a name. Its
agents call, list and publish to that name while a replica pauses and another one starts."""
from __future__ import annotations

import contextlib
import dataclasses
import random
import signal
from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from history.rules_delivery import KNOWN_SECONDS
from lab.site import Changes
from lab.site_faults import Fault

from ..agents import Running, Traffic, VirtualProcesses
from ..crowd import PATTERNS_EACH
from ..publishers import messages, settle
from ..scenario import Scenario
from ..virtual_site import EXTRA, VirtualSite
from .replication import SPARE_ENTRIES, VISITORS, await_ready, small_table, visitors

PATTERN_TABLES = ("patterns", "database_mb")
TABLES = ("names", "providers", "agents", "claims", *PATTERN_TABLES)
READY_SECONDS = 70.0  # a router that lacks routes is ready after a minute
CLAIMS_MIN, CLAIMS_VISITORS = 1_024, 650  # each visitor has two claims
PATTERNS = 800  # they need over 1 MiB
OWN_NAMES = 6  # of each replica, so that a few exceed the fair share of their tenant
TIMEOUT_SECONDS = 6.0
MISTYPED_SECONDS = 1.0


@dataclasses.dataclass(frozen=True)
class Pool:
    """Routers are named by their numbers, and times count from the pause."""
    early: tuple[int, ...] = (1,)  # the routers of the replicas that start before the table is full
    late: tuple[int, ...] = (1,) * 6  # and of those that start after it
    paused: int = 2  # how many of the last replicas pause
    pause: float = 1.5
    newcomer: int = EXTRA
    newcomer_at: float = 0.2
    requests: int = 60

    @classmethod
    def of(cls, dice: random.Random, site: VirtualSite) -> Pool:
        routers = (*site.numbers, 1, 1)
        return cls((*dice.choices((*routers, EXTRA), k=dice.randint(0, 3)),),
                   (*dice.choices(routers, k=dice.randint(3, 8)),), dice.randint(0, 3),
                   round(dice.uniform(0.2, 2.4), 2), dice.choice((1, EXTRA, EXTRA)),
                   round(dice.uniform(0.0, 1.0), 2), dice.choice((5, 20, 60)))


def limit_of(table: str, site: VirtualSite, agents: VirtualProcesses) -> Changes:
    fixed: dict[str, Changes] = {"claims": {"cluster": {"claims_max": CLAIMS_MIN}},
                                 "patterns": {"capabilities": {"patterns_max": SPARE_ENTRIES}},
                                 "database_mb": {"capabilities": {"database_mb": 1}}}
    return fixed.get(table) or small_table(table, site, agents)


def filled(table: str, site: VirtualSite) -> contextlib.AbstractContextManager[object]:
    if table in PATTERN_TABLES:
        return site.crowd.add_patterns(1, PATTERNS // PATTERNS_EACH)
    return visitors(site, 1, CLAIMS_VISITORS if table == "claims" else VISITORS)


class Replicas:
    """If the small table holds patterns, each replica offers the name with a pattern of its own."""

    def __init__(self, table: str, agents: VirtualProcesses) -> None:
        self._agents, self.name = agents, agents.new_capability() + "/work"
        self.have_patterns = table in PATTERN_TABLES
        self.lack_routes = table in ("agents", "claims")
        self.all: list[Running] = []

    def start(self, router: int) -> Running:
        number = len(self.all)
        offers = [f"{self.name[:-1]}[k{number}]" if self.have_patterns else self.name,
                  *(f"{self.name}/{number}/{each}" + "/*" * self.have_patterns
                    for each in range(OWN_NAMES))]
        self.all.append(self._agents.pinned_guest("replica", router, self.name,
                                                  offer=" ".join(offers)))
        return self.all[-1]

    def start_all(self, routers: tuple[int, ...]) -> None:
        for replica in [*map(self.start, routers)]:
            replica.opened()
        self._agents.clock.let_pass(KNOWN_SECONDS + 1.0)


def call(pool: Pool, replicas: Replicas, site: VirtualSite, agents: VirtualProcesses) -> None:
    """Calls at the small router may fail. So may calls from elsewhere if it lacks routes, because
    it may have none to their caller."""
    clock, name = agents.clock, replicas.name
    callers = [agents.pinned_guest("caller", number, may_fail=may_fail).opened()
               for number, may_fail in ((EXTRA, True), (1, replicas.lack_routes))]
    paused = replicas.all[len(replicas.all) - pool.paused:]
    for replica in paused:
        replica.process.send_signal(signal.SIGSTOP)
    for caller in callers:
        caller.add(Traffic("request", (name,), burst=pool.requests, turns=1,
                           timeout=TIMEOUT_SECONDS))
        for kind in ("providers", "gather"):
            caller.add(Traffic(kind, (name,), 0.5, turns=4, timeout=TIMEOUT_SECONDS))
    clock.let_pass(min(pool.newcomer_at, pool.pause))
    replicas.start(pool.newcomer)
    clock.let_pass(max(pool.pause - pool.newcomer_at, 0.0))
    for replica in paused:
        replica.process.send_signal(signal.SIGCONT)
        agents.record.write("outage", replica.recorded.name, pool.pause)
    publisher = agents.pinned_guest("publisher", EXTRA).add(messages(site.lab.dice, name, 1.0))
    clock.let_pass(4.0 + TIMEOUT_SECONDS)
    settle(agents, [publisher], replicas.all)
    if publisher.recorded.flushes and publisher.recorded.flushes[0].error:
        agents.record.write("outage", publisher.recorded.name,
                            clock.now() - publisher.recorded.opening)
    for caller in callers:
        caller.kill()


def mistype(agents: VirtualProcesses) -> None:
    caller = agents.pinned_guest("caller", EXTRA)
    request = caller.call("request", "a/mistyped", timeout=TIMEOUT_SECONDS)
    agents.expect("mistyped", MISTYPED_SECONDS, lambda: request.outcome,
                  "the error for a name that no table has left out")
    caller.kill()


def overflow(table: str, pool: Pool | None, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """Without a `pool`, the seed draws one."""
    pool = pool or Pool.of(site.lab.dice, site)
    agents.record.write("script", str(pool))
    with site.extra_router(limit_of(table, site, agents), joins=False):
        await_ready(site, agents, READY_SECONDS)
        replicas = Replicas(table, agents)
        replicas.start_all(pool.early)
        with filled(table, site):
            replicas.start_all(pool.late)
            if table != "claims":  # without the claims, every name is in doubt
                mistype(agents)
            call(pool, replicas, site, agents)
    return Fault()


def kind_of(table: str, pool: Pool | None = None) -> Kind:
    return Kind(f"replicas exceed a router's {table}", partial(overflow, table, pool), seconds=0.0,
                pairs=False)


def kinds(scenario: Scenario) -> Iterator[Kind]:
    if scenario.conditions and scenario.listings:
        yield from map(kind_of, TABLES)
