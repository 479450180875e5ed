# SPDX-License-Identifier: BSD-3-Clause
"""A provider's host vanishes without a word. New requests soon go to the other provider."""
from __future__ import annotations

from collections.abc import Iterator

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import Traffic, VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite

HOST = 20
NO_WORK_SECONDS = 3.5


def vanish(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    name, clock = agents.new_capability(), agents.clock
    lost = agents.guest("vanishing", capability=name, host=HOST).opened()
    other, caller = agents.guest("staying", capability=name).opened(), agents.guest("caller")
    clock.let_pass(site.lab.dice.uniform(0.5, 2.5))
    with site.faults.drop(f'iifname "h{HOST}"', f'oifname "h{HOST}"'):
        lost.kill()
        clock.let_pass(NO_WORK_SECONDS)
        caller.add(Traffic("request", (name,), burst=16, turns=1))
        agents.expect("silent provider", 0.2,
                      lambda: [call.outcome for call in caller.calls] == ["ok"] * 16,
                      f"{other.name} answers all requests")
    return ending(caller, other)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("a provider's host vanishes", vanish, seconds=0.0, pairs=False)
