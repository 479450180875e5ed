# SPDX-License-Identifier: BSD-3-Clause
"""A request ends each provider that gets it. It goes to two further ones, and to no more."""
from __future__ import annotations

from collections.abc import Iterator

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def poison(_: VirtualSite, agents: VirtualProcesses) -> Fault:
    name = agents.new_capability()
    providers = [agents.guest("fragile", capability=name).opened() for _ in range(5)]
    caller = agents.guest("poisoner")
    call = caller.call("poison", name)
    agents.clock.wait_until(lambda: call.outcome, what="the end of the request", pause=0.25)
    ended = sum(not provider.runs for provider in providers)
    agents.record.require(ended == 3, "spread", f"{call.label} has ended {ended} providers, not 3")
    return ending(caller, *providers)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("a request ends its providers", poison, seconds=0.0, pairs=False)
