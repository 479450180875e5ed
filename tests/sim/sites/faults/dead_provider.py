# SPDX-License-Identifier: BSD-3-Clause
"""A provider dies with a request, perhaps with its router. Another one gets the request if
the caller allows that. Otherwise the call fails as promptly, with an unknown outcome."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from history.ways import Damage
from lab.site import R2, R3
from lab.site_faults import Fault

from ..agents import Repeat, VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def die(with_router: bool, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    name, dice = agents.new_capability(), site.lab.dice
    first = agents.guest("dying", R2, R3, capability=name).opened()
    caller = agents.guest("caller")
    retried = caller.call("stuck", name, timeout=60.0, repeat=Repeat.IF_GONE)
    single = caller.call("stuck", name, timeout=60.0)
    agents.clock.let_pass(dice.uniform(0.5, 2.0))
    second = agents.guest("idle", capability=name).opened()
    first.kill()
    if with_router:
        with site.faults.kill(2):
            agents.clock.let_pass(dice.uniform(0.1, 8.0))
    agents.expect("stranded", 15.0 if with_router else 1.1,
                  lambda: len(retried.arrivals) == 2 and single.outcome == "failed",
                  f"{retried.label} reaches {second.name}, and {single.label} fails")
    return ending(caller, second)


def kinds(scenario: Scenario) -> Iterator[Kind]:
    yield Kind("a provider dies", partial(die, False), seconds=0.0, pairs=False)
    if scenario.store:
        yield Kind("a provider dies with r2", partial(die, True), Damage(down=(2,)), 0.0,
                   pairs=False)
