# SPDX-License-Identifier: BSD-3-Clause
"""A machine dies for good with its router and its agents. Their conversations move on.

The router owns its NICs, so the machine's agents use another one, which is simulated as a host."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from history.rules_delivery import CONVERSATION_SECONDS
from history.ways import Damage
from lab.site import edge_address
from lab.site_faults import Fault

from ..agents import Traffic, VirtualProcesses, ending
from ..scenario import WORK, Scenario
from ..virtual_site import EXTRA, VirtualSite
from .vanished_host import HOST, NO_WORK_SECONDS

WATCHED_SECONDS = 3.0


def die(number: int, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """The undo installs a new machine with an empty disk. The agents never return."""
    name, clock, dice = agents.new_capability(), agents.clock, site.lab.dice
    routers = [edge_address(n) for n in (number, *site.numbers)]
    agents.guest("colocated", *routers, capability=name, host=HOST).opened()
    agents.guest("colocated", *routers, host=HOST).add(Traffic("paced", (WORK,), sizes=(2_000,)))
    caller = agents.guest("caller").opened()
    clock.let_pass(1.0)
    caller.add(Traffic(dice.choice(("request", "send")), (name,), 0.25, conversations=(5,),
                       timeout=dice.choice((1.0, 4.0, 8.0, 20.0))))
    caller.add(Traffic("request", (name,), 0.25))
    clock.let_pass(1.0)
    survivor = agents.guest("survivor", capability=name).opened()
    clock.let_pass(dice.uniform(0.5, 2.5))
    outages, died = (agents.cut_power(HOST), site.faults.destroy(number)), clock.now()
    agents.expect("conversation", CONVERSATION_SECONDS,
                  lambda: any(call.conversation and call.begin > died and call.outcome == "ok"
                              for call in caller.calls),
                  f"the conversation of {caller.name} moves to {survivor.name}")
    moved = clock.now()
    clock.let_pass(WATCHED_SECONDS)
    for call in caller.calls:
        since = moved if call.conversation else died + NO_WORK_SECONDS
        agents.record.require(call.outcome == "ok" or not since < call.begin < clock.now() - 1.0,
                              "conversation" if call.conversation else "silent provider",
                              f"{call.label} was not served by {survivor.name}")
    ending(caller, survivor).undo()
    outages[0].undo()
    return outages[1]


def die_without_replacement(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    with site.extra_router():
        die(EXTRA, site, agents)
    return Fault()


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("a machine dies for good", die_without_replacement, seconds=0.0, pairs=False)
    yield Kind("the machine of r1 dies and is replaced", partial(die, 1), Damage(down=(1,)), 0.0,
               pairs=False, routers_min=2)
