# SPDX-License-Identifier: BSD-3-Clause
"""A caller mixes all strategies and message priorities, usually during another fault."""
from __future__ import annotations

import itertools
from collections.abc import Iterator

from history.faults import BRIEF_SECONDS, Kind
from lab.site_faults import Fault

from ..agents import Priority, Strategy, Traffic, VirtualProcesses
from ..scenario import SIZES, WORK, Scenario
from ..virtual_site import VirtualSite


def call(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """A conversation and a feed keep their order across priorities."""
    caller = agents.guest("mixer")
    for strategy, priority in itertools.product(Strategy, Priority):
        kind = site.lab.dice.choice(("send", "plain-send", "request", "stream"))
        caller.add(Traffic(kind, (WORK,), 1.0, SIZES, (0, 1 + strategy), strategy=strategy,
                           priority=priority))
    for priority in Priority:
        caller.add(Traffic("all", (WORK,), 1.0, SIZES, burst=2, priority=priority))
    agents.after_recovery.append(caller.kill)
    return Fault()


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("all strategies and priorities", call, seconds=BRIEF_SECONDS, pair_weight=8)
