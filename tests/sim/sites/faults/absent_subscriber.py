# SPDX-License-Identifier: BSD-3-Clause
"""Publishers skip a subscriber during an outage that its monotonic clock does not reveal."""
from __future__ import annotations

import signal
from collections.abc import Iterator
from functools import partial
from typing import Any

from history.faults import Kind
from history.rules_delivery import KNOWN_SECONDS
from lab.site import R1
from lab.site_faults import Fault

from ..agents import Traffic, VirtualProcesses
from ..publishers import CLOSE_SECONDS, settle, start_publisher
from ..scenario import Scenario
from ..virtual_site import VirtualSite

HOST = 44
LEASE_SECONDS = 15.0


def suspend(seconds: float, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """CLOCK_MONOTONIC stops, while CLOCK_BOOTTIME and the wall clock continue."""
    topic, dice = agents.new_capability(), site.lab.dice
    subscriber = agents.guest("laptop", capability=topic, host=HOST, lease=LEASE_SECONDS).opened()
    agents.clock.let_pass(KNOWN_SECONDS + dice.uniform(0.1, 2.0))
    subscriber.process.send_signal(signal.SIGSTOP)
    with site.faults.impair(f"h{HOST}", loss=1.0):
        publishers = [start_publisher(agents, dice, topic, within=seconds - 1.0) for _ in range(5)]
        agents.clock.let_pass(seconds)
    host: Any = site.host(HOST)
    host.set(was_suspended_for=seconds)
    subscriber.process.send_signal(signal.SIGCONT)
    agents.record.write("outage", subscriber.recorded.name, seconds)
    return Fault(partial(settle, agents, publishers, [subscriber]))


def remove(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    topic = agents.new_capability()
    subscriber = agents.guest("removed", R1, capability=topic).opened()
    publishers = [agents.guest("publisher").opened() for _ in range(4)]
    agents.clock.let_pass(KNOWN_SECONDS + site.lab.dice.uniform(0.1, 4.0))
    site.routers[1].command("agent", "remove", subscriber.id)
    for number, publisher in enumerate(publishers):
        publisher.add(Traffic("all", (topic,), turns=1, timeout=CLOSE_SECONDS, delay=0.05 * number,
                              then="close"))
    return Fault(partial(settle, agents, publishers, [subscriber]))


def kinds(_: Scenario) -> Iterator[Kind]:
    for name, seconds in (("within", LEASE_SECONDS - 5.0), ("beyond", LEASE_SECONDS + 5.0)):
        yield Kind(f"a subscriber suspends {name} its lease", partial(suspend, seconds),
                   seconds=0.0, pairs=False)
    yield Kind("a subscriber is removed", remove, seconds=0.0, pairs=False)
