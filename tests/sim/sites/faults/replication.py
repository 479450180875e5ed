# SPDX-License-Identifier: BSD-3-Clause
"""Routers lack routes: they join over a slow link, have small tables, or were partitioned. Others
are replaced under new names. Short-lived publishers send to subscribers without a route."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from history.rules_delivery import KNOWN_SECONDS
from history.ways import Damage
from lab.site import Changes, edge_address
from lab.site_faults import Fault

from ..agents import Running, VirtualProcesses
from ..publishers import settle, start_publisher
from ..replication import DEADLINE_SECONDS, Replication, View
from ..scenario import Scenario
from ..virtual_site import EXTRA, VirtualSite

HOST = 46
VISITORS = 300  # agents that a fault adds to the crowd
SLOW_BITS_PER_SECOND = (150_000, 300_000, 600_000)
CHURN_SHARE = 0.3  # of a slow link, at most
BITS_PER_REPLACEMENT = 2_500
READY_SECONDS = 60.0
FLUSH_SECONDS = 9.0  # a flush gets its list if the routes come within this time
LATE_TOPICS = 10  # more than the fair share of their tenant in a small table
TABLES = {"names": "capabilities", "providers": "capabilities", "agents": "agents"}  # with sections
SPARE_ENTRIES = 100  # in a small table, before the visitors come


class Topics:
    """Each has one subscriber, which stays at its router."""

    def __init__(self, site: VirtualSite, agents: VirtualProcesses, *numbers: int) -> None:
        self._agents, self._dice = agents, site.lab.dice
        self.publishers: list[Running] = []
        self.subscribers = [agents.guest("subscriber", edge_address(number), host=HOST,
                                         capability=agents.new_capability()).opened()
                            for number in numbers]
        agents.clock.let_pass(KNOWN_SECONDS + 0.1)

    def publish(self, number: int, within: float) -> None:
        self.publishers += (
            start_publisher(self._agents, self._dice, each.recorded.agent.capability, within,
                            routers=(edge_address(number),))
            for each in self.subscribers for _ in range(2))

    def settle(self, may_fail: bool = False) -> None:
        """`may_fail`: the router lacks the subscribers' routes for longer than a close waits."""
        settle(self._agents, self.publishers, self.subscribers)
        for publisher in (each.recorded for each in self.publishers if may_fail):
            # Routes that come very late find only the end of the history. A gap must be counted.
            if any(flush.error or (flush.span.seconds > FLUSH_SECONDS
                                   and publisher.calls[-1].arrivals)
                   for flush in publisher.flushes):
                self._agents.record.write("outage", publisher.name,
                                          self._agents.clock.now() - publisher.opening)


@contextlib.contextmanager
def visitors(site: VirtualSite, number: int, count: int = VISITORS) -> Iterator[None]:
    site.crowd.add(number, count)
    yield
    site.crowd.remove(number, count)


def await_ready(site: VirtualSite, agents: VirtualProcesses, seconds: float) -> None:
    agents.expect("readiness", seconds, lambda: site.routers[EXTRA].command("check")["ready"],
                  f"r{EXTRA} is ready")


def join_slowly(is_replaced: bool, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """The claims take several seconds on the link, and agents keep coming and going meanwhile."""
    dice, rule = site.lab.dice, Replication(site, agents.record)
    bits = dice.choice(SLOW_BITS_PER_SECOND)
    churn_max = CHURN_SHARE * bits / BITS_PER_REPLACEMENT
    churn = site.crowd.churn(range(1, 2), dice.uniform(0, churn_max))
    with visitors(site, 1), agents.in_background(churn):
        topics, facts = Topics(site, agents, 1, 1), View.of(site.routers[1]).own
        with site.faults.slow_link(EXTRA, bits), site.extra_router(joins=is_replaced):
            if is_replaced:
                await_ready(site, agents, READY_SECONDS)
                site.faults.replace(EXTRA)
            began = agents.clock.now()
            topics.publish(EXTRA, within=3.0)
            await_ready(site, agents, 2 * DEADLINE_SECONDS)
            rule.require(EXTRA, 1, facts)
            topics.settle(may_fail=agents.clock.now() > began + FLUSH_SECONDS)
    return Fault()


def small_table(table: str, site: VirtualSite, agents: VirtualProcesses) -> Changes:
    """The setting that leaves a new router SPARE_ENTRIES in one of TABLES."""
    with site.extra_router(leaves=True):  # a new router has no claims of routers that are gone
        await_ready(site, agents, READY_SECONDS)
        show = partial(site.routers[EXTRA].command, "show")
        used = (show("memory")["routes"]["used"] if table == "agents"
                else show("capabilities")[table])
    return {TABLES[table]: {f"{table}_max": used + SPARE_ENTRIES}}


def overflow(table: str, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """The subscribers come before and after the table of the publishers' router is full."""
    with site.extra_router(small_table(table, site, agents), joins=False):
        early, rule = Topics(site, agents, 1), Replication(site, agents.record)
        with visitors(site, 1):
            late = Topics(site, agents, *site.lab.dice.choices(site.numbers, k=LATE_TOPICS))
            facts = View.of(site.routers[1]).own
            for topics in (early, late):
                topics.publish(EXTRA, within=2.0)
            agents.clock.let_pass(DEADLINE_SECONDS)
            rule.require(EXTRA, 1, facts)
            # Agents of an earlier round may have expired since, and left room for all.
            is_equal = site.routers[1].command("cluster", "check")["result"] == "equal"
            agents.record.require(not (is_equal and rule.missing(EXTRA, 1, facts)), "replication",
                                  f"cluster check passes while r{EXTRA} lacks {table}")
            early.settle(may_fail=table == "agents")  # only a route can lose its place
            late.settle(may_fail=True)
    return Fault()


def replace_under_new_names(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """Their agents do not return. Together, their claims exceed the tight tables."""
    refusals = len(site.crowd.refusals)
    for _ in range(5):
        node = f"r{EXTRA}-{site.lab.dice.getrandbits(32):x}"
        with site.extra_router({"cluster": {"node": node}}, leaves=True):
            site.crowd.add(EXTRA, VISITORS)
            agents.clock.let_pass(1.0)
        site.crowd.abandon(EXTRA)
    with visitors(site, 1):
        refused = site.crowd.refusals[refusals:]
        agents.record.require(not refused, "room", f"{len(refused)} agents refused: {refused[:1]}")
        agents.expect("room", 2.0, lambda: "table_fills" not in site.routers[1].findings(),
                      "the claims of the replaced routers fail no check")
    return Fault()


def partition(restarts: str, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """Publishers and subscribers are on both sides, and the loads at r1 change meanwhile."""
    clock, dice = agents.clock, site.lab.dice
    seeds = [f"10.9.0.{number}" for number in (*site.numbers, EXTRA)]
    with site.extra_router({"cluster": {"seeds": seeds}}):
        alone = site.routers[EXTRA]
        here, there = Topics(site, agents, 1), Topics(site, agents, EXTRA)
        if restarts == "into":
            site.faults.stop(EXTRA)
        with site.faults.cut(EXTRA, "fabric", "mgmt"):
            if restarts == "into":
                alone.start()
            clock.let_pass(dice.uniform(12.0, 15.0))
            site.crowd.change_loads(1)
            here.publish(EXTRA, within=1.0)
            there.publish(1, within=1.0)
            clock.let_pass(dice.uniform(6.0, 8.0))
            if restarts == "out of":
                alone.kill()
        if restarts == "out of":
            alone.start()
        clock.wait_until(site.linked, what="the end of the partition", pause=0.5)
        facts = View.of(site.routers[1]).own
        clock.let_pass(DEADLINE_SECONDS)
        Replication(site, agents.record).require(EXTRA, 1, facts)
        for topics in (here, there):
            topics.settle()
    return Fault()


def kinds(scenario: Scenario) -> Iterator[Kind]:
    if scenario.conditions is None:
        return
    kind = partial(Kind, seconds=0.0, pairs=False)
    yield kind("a router joins over a slow link", partial(join_slowly, False))
    yield kind("a router is replaced behind a slow link", partial(join_slowly, True))
    for table in TABLES:
        yield kind(f"a router has no room for more {table}", partial(overflow, table))
    yield kind("routers are replaced under new names", replace_under_new_names)
    cut_off = Damage(no_management=(EXTRA,))
    yield kind("a router is partitioned", partial(partition, ""), cut_off)
    for restarts in ("into", "out of"):
        yield kind(f"a router restarts {restarts} a partition", partial(partition, restarts),
                   cut_off)
