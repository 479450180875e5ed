# SPDX-License-Identifier: BSD-3-Clause
"""A distant publisher sends one message to each of many topics, nearly all without subscribers."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import Traffic, VirtualProcesses
from ..publishers import CLOSE_SECONDS, settle
from ..scenario import Scenario
from ..virtual_site import VirtualSite

HOST = 45
MESSAGES_PER_SECOND = 1_000
RTT_SECONDS = 0.1
CLOSE_LIMIT_SECONDS = 2.0
SETTLING_SECONDS = 5.0  # a router that has just started cannot tell that a topic has no subscribers


def publish(count: int, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    prefix = agents.new_capability()
    topics = [f"{prefix}/{number}" for number in range(count)]
    subscribers = [agents.guest("subscriber", **agents.receiving(topic)).opened()
                   for topic in site.lab.dice.sample(topics, 3)]
    with site.faults.impair(f"h{HOST}", delay=RTT_SECONDS / 2):
        publisher = agents.guest("publisher", host=HOST).opened()
        agents.clock.let_pass(SETTLING_SECONDS)
        publisher.add(Traffic("all", topics, 1 / MESSAGES_PER_SECOND, turns=count, round_robin=True,
                              timeout=CLOSE_SECONDS, then="close"))
        agents.clock.let_pass(count / MESSAGES_PER_SECOND)
        settle(agents, [publisher], subscribers)
    for span, _ in publisher.recorded.flushes:
        agents.record.require(span.seconds <= CLOSE_LIMIT_SECONDS, "slow close",
                              f"{publisher.name} took {span.seconds:.1f} s after {count} topics")
    return Fault()


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("thousands of topics", partial(publish, 3_000), seconds=0.0, pairs=False)
