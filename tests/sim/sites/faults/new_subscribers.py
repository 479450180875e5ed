# SPDX-License-Identifier: BSD-3-Clause
"""Subscribers start together. A message that is published after their ACKs reaches all of them."""
from __future__ import annotations

from collections.abc import Iterator

from history.faults import Kind
from lab.site import R1, R2, R3
from lab.site_faults import Fault

from ..agents import VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def subscribe(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    router, name = site.lab.dice.choice((R1, R2, R3)), agents.new_capability()
    publisher = agents.guest("publisher", router).opened()
    subscribers = [agents.guest("subscriber", router, **agents.receiving(name)) for _ in range(3)]
    agents.clock.wait_until(lambda: all(each.is_open for each in subscribers), pause=0.0005)
    call = publisher.call("all", name)
    agents.expect("subscribe", 3.0, lambda: len(call.arrivals) == len(subscribers),
                  f"{call.label} reaches the new subscribers")
    return ending(publisher, *subscribers)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("subscribers start together", subscribe, seconds=0.0, pairs=False)
