# SPDX-License-Identifier: BSD-3-Clause
"""A provider moves while its stream needs a way back, perhaps without the management network."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import GAP_SECONDS, Kind
from history.ways import ROUTERS, Damage
from lab.site import R1, R2, R3
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def move(lacks_management: bool, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    provider = agents.guest("streaming", R2, R3, tenant="b").opened()
    caller = agents.guest("reading", site.lab.dice.choice((R1, R3)), tenant="c")
    stream = caller.call("paced", provider.name, 5_000, 60.0)  # for 5 s
    agents.clock.let_pass(1.0)
    cut = site.faults.drop('iifname "m*"') if lacks_management else Fault()
    crash = site.faults.kill(2)
    agents.clock.let_pass(GAP_SECONDS)
    goes_on = stream.outcome == "ok" or any(call is stream for _, call in agents.record.pauses)
    agents.record.require(goes_on, "deaf", f"{stream.label} stands still")
    agents.expect("deaf", 15.0, lambda: stream.outcome == "ok", f"{stream.label} is complete")
    return Fault(caller.kill, provider.kill, cut.undo, crash.undo)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("a stream moves", partial(move, False), Damage(down=(2,)), 0.0, pairs=False,
               routers_min=3)
    yield Kind("a stream moves without mgmt", partial(move, True),
               Damage(down=(2,), no_management=ROUTERS), 0.0, pairs=False, routers_min=3)
