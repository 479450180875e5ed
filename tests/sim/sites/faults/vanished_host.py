# SPDX-License-Identifier: BSD-3-Clause
"""A provider's host vanishes without a word. New requests soon go to the other provider."""
from __future__ import annotations

from collections.abc import Iterator

from history.faults import Kind
from history.ways import Damage
from lab.site import R1
from lab.site_faults import Fault

from ..agents import Traffic, VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite

HOST = 20
NO_WORK_SECONDS = 3.5
FIRST_HEARTBEAT_SECONDS = 2.5  # after a restart, all live agents are back within this time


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


def vanish_during_restart(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """The router restores the provider from its store, but never hears from it."""
    name, clock = agents.new_capability(), agents.clock
    agents.guest("vanishing", R1, capability=name, host=HOST).opened()
    other, caller = agents.guest("staying", capability=name).opened(), agents.guest("caller")
    clock.let_pass(site.lab.dice.uniform(0.5, 2.5))
    with site.faults.kill(1):
        outage = agents.cut_power(HOST)
        clock.let_pass(site.lab.dice.uniform(0.1, 8.0))
    clock.let_pass(FIRST_HEARTBEAT_SECONDS)
    caller.add(Traffic("request", (name,), burst=16, turns=1))
    agents.expect("silent provider", 1.0,
                  lambda: [call.outcome for call in caller.calls] == ["ok"] * 16,
                  f"{other.name} answers all requests")
    return Fault(caller.kill, other.kill, outage.undo)


def kinds(scenario: Scenario) -> Iterator[Kind]:
    if scenario.store:
        yield Kind("r1 restores a vanished provider", vanish_during_restart, Damage(down=(1,)),
                   0.0, pairs=False)
    yield Kind("a provider's host vanishes", vanish, seconds=0.0, pairs=False)
