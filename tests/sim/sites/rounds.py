# SPDX-License-Identifier: BSD-3-Clause
"""The rounds of the history check on a virtual site. Each ends with a comparison of the tables."""
from __future__ import annotations

import math
from collections.abc import Iterator

from history.record import LINGERING
from history.rounds import Rounds
from history.rules_health import OUTAGE_SECONDS
from lab.router import AdminError
from lab.site import SHARED
from lab.site_faults import Fault

from .agents import VirtualProcesses
from .conditions import Conditions
from .replication import Replication, rows_of
from .virtual_site import VirtualSite

AGREEMENT_SECONDS = 5.0
# A check costs as much as a tenth of a second of the site. So it is frequent only in an outage.
CHECK_SECONDS = 10.0


class VirtualRounds(Rounds):
    _site: VirtualSite
    _agents: VirtualProcesses

    def __init__(self, site: VirtualSite, agents: VirtualProcesses,
                 conditions: Conditions | None = None) -> None:
        super().__init__(site, agents, agents.record)
        self._conditions = conditions
        self._replication = Replication(site, agents.record)
        self._churn = Fault()
        self._checked_at = self._clock.now()
        site.lab.clock.watch = self._watch

    def begin(self) -> None:
        if self._conditions:
            site = self._site
            for number in site.numbers:
                site.crowd.add(number, self._conditions.crowd // len(site.numbers))
            self._churn = self._agents.in_background(
                site.crowd.churn(site.numbers, self._conditions.churn))
        super().begin()

    def end(self) -> None:
        self._churn.undo()
        self._site.lab.clock.watch = lambda: math.inf
        super().end()

    def _watch(self) -> float:
        now = self._clock.now()
        silence = now - min((pings[-1] for pings in self._record.pings.values() if pings),
                            default=now)
        if now >= self._checked_at + (1.0 if silence > OUTAGE_SECONDS - 2.0 else CHECK_SECONDS):
            self._check_health()
            if silence > OUTAGE_SECONDS and not any(
                    each.red for each in self._record.health[-len(self._site.routers):]):
                self._record.write("health", now, "r1", self._cluster_check())
        if self._conditions:
            self._replication.inspect_if_due()
        return now + 1.0

    def _check_health(self) -> None:
        self._checked_at = self._clock.now()
        for router in self._site.routers.values():
            begin, problems = self._clock.now(), {"check": "no answer"}
            try:
                if router.answers:
                    answer = router.command("check")
                    problems = {each["code"]: each["text"] for each in answer["findings"]}
                    problems |= {} if answer["ready"] else {"/readyz": answer["summary"]}
            except (OSError, AdminError) as error:
                problems = {"check": str(error)}
            self._record.write("health", begin, router.name, problems)

    def _green(self) -> bool:
        if self._clock.now() >= self._checked_at + 1.0:
            self._check_health()
        return super()._green()

    def _recover(self) -> None:
        super()._recover()
        while self._agents.after_recovery:
            self._agents.after_recovery.pop()()
        self._agents.expect("tables", AGREEMENT_SECONDS, lambda: not any(self._differences()),
                            lambda: f"agreement ({next(self._differences(), 'it came too late')})")

    def _differences(self) -> Iterator[str]:
        """One router has each living agent, and the others have routes to that router."""
        site, routers = self._site, [*self._site.routers.values()]
        views = {router.name: {row["agent"]: row.get("router", router.name)
                               for table in ("agents", "routes") for row in rows_of(router, table)
                               if row.get("in_use", True)} for router in routers}
        for agent in filter(lambda each: each.runs, self._agents.running.values()):
            key = agent.id
            places = {name: view.get(key) for name, view in views.items()}
            if len({*places.values()}) != 1 or None in places.values():
                yield f"the routers have {agent.name} at {places}"
            elif agent.recorded.agent.routers == (SHARED,) and not site.sockets:
                if places["r1"] != "r1":
                    yield f"{agent.name} has not followed the shared address to r1"
        if (masters := site.masters()) != site.expected_masters():
            yield f"the masters of the shared address are {masters}"
        yield from self._cluster_check().values()

    def _cluster_check(self) -> dict[str, str]:
        said = self._site.routers[1].command("cluster", "check")
        fails = (any(peer["answer"] != "equal" for peer in said["peers"]) or said["inconsistencies"]
                 or said["routers"] != len(self._site.routers)
                 or any(each["code"] not in LINGERING for each in said["findings"]))
        return {"cluster check": f"cluster check says {said}"} if fails else {}
