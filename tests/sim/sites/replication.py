# SPDX-License-Identifier: BSD-3-Clause
"""The rule *replication*: a router that reports ready and healthy has every route, offer and load
of the live routers, at most 10 s after its link could have carried them."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any, NamedTuple

from history.record import LINGERING
from lab.router import AdminError

from .agents import VirtualRecord
from .crowd import PREFIX, SHARED_NAME
from .laboratory import VirtualRouter
from .virtual_site import VirtualSite

DEADLINE_SECONDS = 10.0
RECHECK_SECONDS = 1.0
Fact = tuple[object, ...]


def rows_of(router: VirtualRouter, table: str, *words: str, **options: object
            ) -> Iterator[dict[str, Any]]:
    """`words` name the command, if the table does not."""
    while True:
        page = router.command("show", *(words or (table,)), limit=1_000, **options)
        yield from page[table]
        if page["next"] is None:
            return
        options["after"] = page["next"]


class View(NamedTuple):
    own: set[Fact]  # about the router's own agents
    known: set[Fact]  # about all agents

    @classmethod
    def of(cls, router: VirtualRouter) -> View:
        """Its own facts are about the crowd, whose agents neither move nor change their offers."""
        loads: list[dict[str, Any]] = []
        with contextlib.suppress(AdminError):  # nobody offers it
            loads = [*rows_of(router, "providers", "capability", capability=SHARED_NAME, all=True)]
        # The capability index still lists an agent just after it has left.
        registered = {row["agent"] for row in rows_of(router, "agents")}
        here = [row for row in loads if row["agent"] in registered]
        own: set[Fact] = {("offer", PREFIX + row["agent"].replace("-", "")) for row in here}
        own |= {("route", row["agent"]) for row in here}
        own |= {("load", row["agent"], row["load_per_mille"]) for row in here}
        return cls(own, {*(("offer", row["capability"]) for row in rows_of(router, "capabilities")),
                         *(("route", row["agent"]) for row in rows_of(router, "routes")),
                         *(("load", row["agent"], row["load_per_mille"]) for row in loads)})


def says_ok(router: VirtualRouter) -> bool:
    answer = router.command("check")
    return bool(answer["ready"]) and all(each["code"] in LINGERING for each in answer["findings"])


class Replication:
    """A fact is due everywhere if its router has had it at two inspections, with working links
    between them. It may have been undone in between, so one that is missing is checked again."""

    def __init__(self, site: VirtualSite, record: VirtualRecord) -> None:
        self._site, self._record, self._clock = site, record, site.lab.clock
        self._inspected_at = self._clock.now()
        self._before: dict[int, set[Fact]] = {}  # by router
        self._missing: list[tuple[int, int, set[Fact]]] = []  # at a router, of an owner

    def inspect_if_due(self) -> None:
        waited = self._clock.now() - self._inspected_at
        with contextlib.suppress(OSError, AdminError):  # a router has just ended
            while self._missing and waited >= RECHECK_SECONDS:
                self.require(*self._missing.pop())
            if waited >= DEADLINE_SECONDS - RECHECK_SECONDS:
                self._inspect()

    def _inspect(self) -> None:
        before, self._before = self._before, {}
        were_links_up = self._were_links_up_since(self._inspected_at)
        self._inspected_at = self._clock.now()
        views = {number: View.of(router) for number, router in self._site.routers.items()
                 if router.answers}
        self._before = {number: view.own for number, view in views.items()}
        for number, view in views.items() if were_links_up else ():
            for owner in sorted(views.keys() & before.keys() - {number}):
                if missing := (before[owner] & views[owner].own) - view.known:
                    self._missing.append((number, owner, missing))

    def _were_links_up_since(self, since: float) -> bool:
        return not any(played.repaired > since and (each.down or each.no_management
                                                    or each.not_joined)
                       for played in self._record.rounds[-10:]
                       for each in (kind.damage for kind in played.kinds))

    def missing(self, number: int, owner: int, facts: set[Fact]) -> list[str]:
        """Those of the facts that the owner still has, and the router lacks. A listing is made in
        slices, and a change between two of them can hide a row, so a second one must confirm it."""
        routers = self._site.routers
        if lacking := facts - View.of(routers[number]).known:
            lacking -= View.of(routers[number]).known
        return sorted(map(str, lacking & View.of(routers[owner]).own))

    def require(self, number: int, owner: int, facts: set[Fact]) -> None:
        """If the router reports no problem, it must have the facts that the owner still has."""
        router, other = self._site.routers.get(number), self._site.routers.get(owner)
        if router and other and router.answers and other.answers and says_ok(router):
            missing = self.missing(number, owner, facts)
            self._record.require(not missing or not says_ok(router), "replication",
                                 f"{router.name} is ready and healthy, but lacks {len(missing)} "
                                 f"facts of {other.name}, such as {missing[:1]}")
