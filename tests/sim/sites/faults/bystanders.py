# SPDX-License-Identifier: BSD-3-Clause
"""Providers and routers come and go. No request that a provider could have served times out."""
from __future__ import annotations

import signal
from collections.abc import Iterator
from functools import partial

from history.faults import GAP_SECONDS, Kind
from lab.site import edge_address
from lab.site_faults import Fault

from ..agents import Running, Traffic, VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import EXTRA, VirtualSite

CALLER_HOST = 21
REQUEST_SECONDS = 0.02  # the mean interval
CHANGING_MAX = 4
GATHERED_MAX = 50  # more providers make gather() slow to simulate


class Service:
    """A caller, and providers of a new capability that are spread over all routers."""

    def __init__(self, site: VirtualSite, agents: VirtualProcesses, providers: int) -> None:
        self._agents, self._dice = agents, site.lab.dice
        self._name = agents.new_capability()
        routers = [edge_address(number) for number in site.numbers]
        self._providers = [self._start(*routers[n % len(routers):], *routers)
                           for n in range(providers)]
        self.caller = agents.guest("caller", host=CALLER_HOST)

    def _start(self, *routers: str) -> Running:
        return self._agents.guest("provider", *routers, capability=self._name)

    def requests(self) -> Iterator[float]:
        while not (self.caller.is_open and self._providers[0].is_open):
            yield 0.25
        yield 1.0  # until all routers know the capability
        while True:
            self.caller.add(Traffic("request", (self._name,), REQUEST_SECONDS, turns=25))
            yield 25 * REQUEST_SECONDS

    def listings(self) -> Iterator[float]:
        while not self.caller.is_open:
            yield 0.25
        while True:
            self.caller.add(Traffic("providers", (self._name,), 0.1, turns=5))
            if len(self._providers) <= GATHERED_MAX:
                self.caller.add(Traffic("gather", (self._name,), turns=1))
            yield 0.5

    def changes(self) -> Iterator[float]:
        """Starts additional providers, and closes them gracefully."""
        changing: list[Running] = []
        while True:
            while len(changing) < CHANGING_MAX:
                changing.append(self._start())
                self._providers.append(changing[-1])
            yield self._dice.uniform(0.1, 1.0)
            changing.pop(self._dice.randrange(CHANGING_MAX)).process.send_signal(signal.SIGTERM)
            yield self._dice.uniform(0.0, 0.3)

    def finish(self) -> None:
        """Waits for the last requests, so that the delivery rules check all of them."""
        clock, calls = self._agents.clock, self.caller.calls
        clock.let_pass(1.0)
        clock.wait_until(lambda: all(call.outcome for call in calls), what="all replies", pause=0.5)
        ending(self.caller, *self._providers).undo()


def change_providers(fewest: int, most: int, lists: bool, site: VirtualSite,
                     agents: VirtualProcesses) -> Fault:
    service = Service(site, agents, site.lab.dice.randint(fewest, most))
    tasks = agents.in_background(service.requests(), service.changes(),
                                 *[service.listings()] * lists)
    agents.clock.let_pass(1.5)
    return Fault(tasks.undo, service.finish)


def crash_in_loop(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """The router has no agents. Loss on the caller's link makes it search for its requests."""
    dice, service = site.lab.dice, Service(site, agents, 3)
    with site.extra_router():
        agents.clock.let_pass(3.0)
        with (site.faults.impair(f"h{CALLER_HOST}", loss=0.02),
              agents.in_background(service.requests())):
            for _ in range(7):
                with site.faults.kill(EXTRA):
                    agents.clock.let_pass(dice.uniform(0.5, 1.5))
                agents.clock.let_pass(dice.uniform(0.4, 1.0))
    service.finish()
    for call in service.caller.calls:
        agents.record.require(call.span.seconds <= GAP_SECONDS, "stranded",
                              f"{call.label} took {call.span.seconds:.2f} s")
    return Fault()


def kinds(scenario: Scenario) -> Iterator[Kind]:
    for name, counts, weight in (("providers start and stop", (1, 9), 10),
                                 ("hundreds of providers", (200, 300), 2)):
        yield Kind(name, partial(change_providers, *counts, scenario.listings), pair_weight=weight,
                   is_routine=True)
    yield Kind("an unrelated router crashes in a loop", crash_in_loop, seconds=0.0, pairs=False)
