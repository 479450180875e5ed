# SPDX-License-Identifier: BSD-3-Clause
"""A NAT forgets a provider at work, and says "port unreachable". No request begins twice."""
from __future__ import annotations

from collections.abc import Iterator

from history.agents import NAT
from history.faults import BRIEF_SECONDS, Kind
from lab.site_faults import Fault

from ..agents import Repeat, VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def forget(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    name = agents.new_capability()
    first, caller = agents.guest("busy", capability=name, host=NAT).opened(), agents.guest("caller")
    call = caller.call("stuck", name, timeout=60.0, repeat=Repeat.IF_GONE)
    agents.clock.let_pass(site.lab.dice.uniform(0.5, 3.0))
    second = agents.guest("idle", capability=name).opened()
    site.faults.nat_rebinding()
    agents.clock.let_pass(BRIEF_SECONDS)
    agents.record.require(len(call.arrivals) == 1 and not call.outcome, "twice",
                          f"{call.label} has left {first.name}, which lives")
    return ending(caller, first, second)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("NAT forgets a busy provider", forget, seconds=0.0, pairs=False)
