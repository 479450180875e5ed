# SPDX-License-Identifier: BSD-3-Clause
"""A disk is slow, hangs or is full. Attached agents notice nothing, and a new one waits."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import BRIEF_SECONDS, Kind, of_site
from lab.site import R2
from lab.site_faults import Fault

from ..agents import VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualFaults, VirtualSite


def failing_disk(is_full: bool, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    with site.faults.full_disk(2) if is_full else site.faults.slow_disk(2, 3_600):
        newcomer = agents.guest("newcomer", R2)
        agents.clock.let_pass(BRIEF_SECONDS + 1.0)
        agents.record.require("store_fails" in site.routers[2].findings(), "unnoticed",
                              "r2 has no finding about its disk")
        agents.record.require(not newcomer.is_open, "store", "r2 has acknowledged an unsaved agent")
    agents.expect("store", 10.0, lambda: newcomer.is_open, "r2 takes agents again")
    return ending(newcomer)


def kinds(scenario: Scenario) -> Iterator[Kind]:
    if scenario.store:
        yield Kind("slow disk r2", of_site(VirtualFaults.slow_disk, 2, 0.05))
        yield Kind("full disk r2", partial(failing_disk, True), seconds=0.0, pairs=False)
        yield Kind("hanging disk r2", partial(failing_disk, False), seconds=0.0, pairs=False)
