# SPDX-License-Identifier: BSD-3-Clause
"""A request ends each provider that gets it. By default it goes to no other one."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import Repeat, VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def poison(repeat: Repeat, victims: int, _: VirtualSite, agents: VirtualProcesses) -> Fault:
    name = agents.new_capability()
    providers = [agents.guest("fragile", capability=name).opened() for _ in range(5)]
    caller = agents.guest("poisoner")
    call = caller.call("poison", name, repeat=repeat)
    agents.clock.wait_until(lambda: call.outcome, what="the end of the request", pause=0.25)
    ended = sum(not provider.runs for provider in providers)
    agents.record.require(ended == victims, "spread",
                          f"{call.label} has ended {ended} providers, not {victims}")
    return ending(caller, *providers)


def kinds(_: Scenario) -> Iterator[Kind]:
    kind = partial(Kind, seconds=0.0, pairs=False)
    yield kind("a request ends its provider", partial(poison, Repeat.DEFAULT, 1))
    yield kind("a request ends its providers", partial(poison, Repeat.IF_GONE, 3))
