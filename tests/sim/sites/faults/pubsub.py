# SPDX-License-Identifier: BSD-3-Clause
"""Publishers flush or close while subscribers fail over, register again, exit or are numerous."""
from __future__ import annotations

import dataclasses
import signal
from collections.abc import Iterator
from functools import partial

from history.faults import BRIEF_SECONDS, KINDS, Inject, Kind
from history.rules_delivery import KNOWN_SECONDS
from history.ways import Damage
from lab.site_faults import Fault

from ..agents import Running, Traffic, VirtualProcesses
from ..publishers import CLOSE_SECONDS, settle, start_publisher
from ..scenario import Scenario
from ..virtual_site import VirtualSite
from .busy_host import starve

HOST, OTHER_HOST = 40, 41
FAILOVERS = ("kill r1", "replace r2", "pause r2", "edge r1 cut", "fabric r2 cut")


class Topic:
    """A new capability, with subscribers that all routers know."""

    def __init__(self, site: VirtualSite, agents: VirtualProcesses, subscribers: int) -> None:
        self._agents, self._dice = agents, site.lab.dice
        self.name = agents.new_capability()
        self.publishers: list[Running] = []
        self.subscribers = [agents.guest("subscriber", host=HOST, **agents.receiving(self.name))
                            for _ in range(subscribers)]
        for subscriber in self.subscribers:
            subscriber.opened()
        agents.clock.let_pass(KNOWN_SECONDS + 0.1)

    def publish(self, within: float) -> None:
        self.publishers += (start_publisher(self._agents, self._dice, self.name, within, then)
                            for then in 4 * ("close",) + 2 * ("flush",))
        self._agents.clock.let_pass(0.3)

    def settle(self) -> None:
        settle(self._agents, self.publishers, self.subscribers)


def fail_over(inject: Inject, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    topic = Topic(site, agents, site.lab.dice.choice((1, 3, 6)))
    topic.publish(within=2.0)
    return Fault(inject(site, agents).undo, topic.settle)


def register_again(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """Their host is cut off, which makes them register again. Some also change other offers."""
    topic, dice = Topic(site, agents, 4), site.lab.dice
    for subscriber in topic.subscribers[::2]:
        subscriber.add(Traffic("offer", (f"{topic.name}/other",), 0.7, turns=6))
    topic.publish(within=2.5)
    ways = dice.sample((f'iifname "h{HOST}"', f'oifname "h{HOST}"'), dice.randint(1, 2))
    with site.faults.drop(*ways):
        agents.clock.let_pass(seconds := dice.uniform(0.5, 6.0))
    for subscriber in topic.subscribers:
        agents.record.write("outage", subscriber.recorded.name, seconds)
    return Fault(topic.settle)


def exit_early(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    topic = Topic(site, agents, 3)
    agents.guest("subscriber", host=OTHER_HOST, **agents.receiving(topic.name)).opened()
    topic.publish(within=1.5)
    topic.subscribers[0].kill()
    topic.subscribers[1].process.send_signal(signal.SIGTERM)
    return Fault(topic.settle, agents.cut_power(OTHER_HOST).undo)


def fan_out(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """Their link loses frames. A distant publisher needs seconds to fetch their list."""
    dice = site.lab.dice
    topic = Topic(site, agents, dice.randint(100, 300))
    publisher = agents.guest("publisher", host=OTHER_HOST).opened()
    link = site.faults.impair(f"h{OTHER_HOST}", delay=dice.choice((0.0, 0.05, 0.2)))
    loss = site.faults.impair(f"h{HOST}", loss=0.03)
    topic.publishers.append(publisher.add(Traffic(
        "all", (topic.name,), burst=dice.choice((2, 10, 40)), turns=1, timeout=CLOSE_SECONDS,
        then="close")))
    return Fault(topic.settle, link.undo, loss.undo)


def fan_out_starved(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    crowd = fan_out(site, agents)
    return Fault(starve(1, site, agents).undo, crowd.undo)


def kinds(_: Scenario) -> Iterator[Kind]:
    for kind in map(KINDS.__getitem__, FAILOVERS):
        yield dataclasses.replace(kind, name=f"publishers close during {kind.name}", pairs=False,
                                  inject=partial(fail_over, kind.inject), seconds=BRIEF_SECONDS)
    for name, inject in (("subscribers register again", register_again),
                         ("subscribers exit", exit_early), ("hundreds of subscribers", fan_out)):
        yield Kind(name, inject, seconds=0.0, pairs=False)
    yield Kind("hundreds of subscribers while r1 is starved", fan_out_starved, Damage(starved=(1,)),
               pairs=False)
