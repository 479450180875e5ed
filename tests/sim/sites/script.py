# SPDX-License-Identifier: BSD-3-Clause
"""Plays a script of routers that are partitioned and restart, among agents that come and go.

A script is a text of steps, such as "0 subscribe 1; 2 cut 3; 3.5 publish 3; 6 repair". Each has a
time in seconds, a method of Play, and router numbers. A step waits for the previous one to end."""
from __future__ import annotations

import math
import signal
from collections.abc import Iterable
from typing import NamedTuple

from history.record import Span
from history.rules_health import GREEN_SECONDS
from history.rules_lists import Providers
from lab.site_faults import Fault

from .agents import Running, Traffic, VirtualProcesses
from .publishers import messages, settle
from .virtual_site import VirtualSite

LISTING_SECONDS = 12.0  # the timeout
VERDICT_SECONDS = 1.5  # after its router's verdict on the peers, a waiting call must succeed
RETURN_SECONDS = 8.0  # until a router that has started serves its agents, if it may serve alone
MEETING_SECONDS = 0.5  # from the start of a router until its peers know it
NOTICE_SECONDS = 6.0  # from the first session with a peer until the last copy of a notice


class Step(NamedTuple):
    at: float
    action: str
    routers: tuple[int, ...] = ()

    def __str__(self) -> str:
        return " ".join(map(str, (f"{self.at:.2f}", self.action, *self.routers)))


def text_of(steps: Iterable[Step]) -> str:
    return "; ".join(map(str, sorted(steps, key=lambda step: step.at)))


def steps_of(text: str) -> list[Step]:
    return [Step(float(at), action, tuple(map(int, routers)))
            for at, action, *routers in map(str.split, text.split(";"))]


class Play:
    """A subscriber may also provide the topic's name. All agents stay at their routers."""

    def __init__(self, site: VirtualSite, agents: VirtualProcesses) -> None:
        self._site, self._agents, self._clock = site, agents, agents.clock
        self.topic = agents.new_capability()
        self.subscribers: dict[Running, int] = {}  # with their routers, as the next two
        self.publishers: dict[Running, int] = {}
        self.listers: dict[Running, int] = {}
        self._side: set[int] = set()  # the routers that are cut off from the others
        self._cut, self._seeds = Fault(), Fault()
        self._partition = Span(math.inf, math.inf)
        self._stopped: dict[int, float] = {}  # since when
        self._restarts: list[tuple[int, Span]] = []
        self._crashes: list[int] = []
        self._left: set[int] = set()  # stopped in order while all others could see that
        self._unseen: set[int] = set()  # those that have then run behind the partition

    def run(self, script: str) -> Play:
        self._agents.record.write("script", script)
        begin = self._clock.now()
        for at, action, routers in steps_of(script):
            self._clock.let_pass(max(begin + at - self._clock.now(), 0.0))
            self._agents.record.write("step", action, *routers)
            getattr(self, action)(*routers)
        self.repair()
        for router in [*self._stopped]:
            self.start(router)
        self._clock.wait_until(self._site.linked, GREEN_SECONDS, "the end of the partition", 0.5)
        self._clock.let_pass(NOTICE_SECONDS)
        self._finish()
        return self

    # The steps.

    def subscribe(self, router: int) -> None:
        offers = self._agents.receiving(self.topic)
        self.subscribers[self._agents.pinned_guest("subscriber", router, **offers)] = router

    def close(self, router: int) -> None:
        """The router's oldest open subscriber closes, unless the router is not running. By an
        exception of the contract, it would not learn of a router that has returned unseen."""
        if self._unseen & self._others(router):
            return
        for subscriber, at in self.subscribers.items():
            if at == router and subscriber.is_open and subscriber.runs and at not in self._stopped:
                subscriber.process.send_signal(signal.SIGTERM)
                return

    def publish(self, router: int) -> None:
        traffic = messages(self._site.lab.dice, self.topic, within=0.0)
        self.publishers[self._agents.pinned_guest("publisher", router).add(traffic)] = router

    def gather(self, router: int) -> None:
        lister = self._agents.pinned_guest("lister", router)
        for kind in ("providers", "gather"):
            lister.add(Traffic(kind, (self.topic,), turns=1, timeout=LISTING_SECONDS))
        self.listers[lister] = router

    def cut(self, *side: int) -> None:
        """These routers lose their fabric and management links to all others."""
        self._side, self._partition = {*side}, Span(self._clock.now(), math.inf)
        self._unseen |= {router for router, span in self._restarts if router in self._left
                         and span.end + MEETING_SECONDS > self._partition.begin}
        self._cut = Fault(*(self._site.faults.cut_between(one, other, network).undo
                            for one in side for other in self._others(one)
                            for network in ("fabric", "mgmt")))

    def repair(self) -> None:
        self._cut.undo()
        self._partition = Span(self._partition.begin, min(self._partition.end, self._clock.now()))

    def seed(self, *routers: int) -> None:
        """From their next start, these routers are seeds themselves, and so may serve alone."""
        site = self._site
        changes = {"cluster": {"seeds": [f"10.9.0.{number}" for number in site.numbers]}}
        self._seeds = site.faults.reconfigure(changes, *routers)

    def stop(self, router: int) -> None:
        if router not in self._stopped:
            self._stopped[router] = self._clock.now()
            self._left |= {router} if self._partition.begin == math.inf else set()
            self._site.faults.stop(router)

    def crash(self, router: int) -> None:
        if self._forgets(router):
            self.stop(router)
        elif router not in self._stopped:
            self._stopped[router] = self._clock.now()
            self._crashes.append(router)
            self._site.faults.kill(router)

    def reboot(self, router: int) -> None:
        """The router stops, and its machine loses the run directory."""
        self.stop(router)
        if not self._forgets(router):
            self._site.faults.cut_power(router)
            self._site.routers[router].namespace.set(power=True)

    def start(self, router: int) -> None:
        if router in self._stopped:
            if self._partition.begin <= self._clock.now() < self._partition.end:
                self._unseen |= self._left & {router}
            self._site.routers[router].start()
            self._restarts.append((router, Span(self._stopped.pop(router), self._clock.now())))

    def replace(self, router: int) -> None:
        if router not in self._stopped:
            began = self._clock.now()
            self._site.faults.replace(router)
            self._restarts.append((router, Span(began, self._clock.now())))

    # The checks, beside the rules of the history.

    def _forgets(self, router: int) -> bool:
        """The contract lets a router without a store forget that it has served unseen."""
        return router in self._unseen and "store" not in dict(self._site.sections(router))

    def _others(self, router: int) -> set[int]:
        """The routers on the other side of the partition."""
        return {*self._site.numbers} - self._side if router in self._side else self._side

    def _finish(self) -> None:
        callers = self.publishers | self.listers
        self._agents.expect("hung", LISTING_SECONDS + RETURN_SECONDS, lambda: all(
            each.calls and all(call.outcome for call in each.calls) for each in self.listers),
            "the end of each listing")
        settle(self._agents, [*self.publishers], [*self.subscribers])
        for caller, router in callers.items():
            caller.kill()
            if caller in self.listers or any(error for _, error in caller.recorded.flushes):
                caller.recorded.outages += self._doubts(router)
        for subscriber, router in self.subscribers.items():
            self._check_notices(subscriber, router)
            subscriber.recorded.absences += (span for at, span in self._restarts if at == router)
        self._seeds.undo()

    def _doubts(self, router: int) -> Iterable[Span]:
        """The times in which calls at a router may wait. In a partition, that is until the router
        has declared the other side failed. A restart of any router may begin that anew."""
        view, (begin, end) = Providers(self._agents.record), self._partition
        for peer in self._others(router):
            for part in self._partition.without(view.written_off(f"r{router}", f"r{peer}")):
                yield Span(part.begin, part.end + VERDICT_SECONDS)
        for number, span in self._restarts:
            is_apart = number == router and begin < span.end < end
            yield Span(span.begin, (end if is_apart else span.end) + RETURN_SECONDS)

    def _check_notices(self, subscriber: Running, router: int) -> None:
        """One for each peer behind the partition, however often it restarts there, and one for each
        other outage: a crash of a peer on this side, or a restart of the subscriber's router."""
        others = self._others(router)
        limit = (len(others) + sum(each not in {router, *others} for each in self._crashes)
                 + sum(each == router or each in others and not self._lies_in_partition(span)
                       for each, span in self._restarts))
        count = len(subscriber.recorded.outage_notices)
        self._agents.record.require(count <= limit, "repeated notice",
                                    f"{subscriber.name} got {count} notices for {limit} outages")

    def _lies_in_partition(self, span: Span) -> bool:
        return self._partition.begin <= span.begin and span.end <= self._partition.end
