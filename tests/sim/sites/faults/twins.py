# SPDX-License-Identifier: BSD-3-Clause
"""A second process starts with the key of one whose router stands still. The second one stays."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import BRIEF_SECONDS, Kind
from history.ways import Damage
from lab.site import R2, R3
from lab.site_faults import Fault

from ..agents import VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite, existing


def start_twin(router: str, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    dice, first = site.lab.dice, agents.guest("twin", R2, may_fail=True).opened()
    with site.faults.pause(2):
        agents.clock.let_pass(dice.uniform(0.0, 3.0))
        second = agents.launch(first.name, routers=existing([router], len(site.routers))[0])
        agents.clock.let_pass(dice.uniform(0.0, 3.0))
    agents.expect("successor", 10.0, lambda: second.is_open and not (first.runs and second.runs),
                  "one of two processes with a key ends")
    agents.clock.let_pass(BRIEF_SECONDS)
    agents.record.require(second.runs, "successor", "the old process has ended the new one")
    return ending(first, second)


def kinds(_: Scenario) -> Iterator[Kind]:
    for name, router in (("there", R2), ("elsewhere", R3)):
        yield Kind(f"pause r2 while a successor starts {name}", partial(start_twin, router),
                   Damage(down=(2,)), 0.0, pairs=False)
