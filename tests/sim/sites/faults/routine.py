# SPDX-License-Identifier: BSD-3-Clause
"""Planned work on the routers causes no outage notice, and fails no flush, listing or call."""
from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial

from history.faults import Kind
from history.rules_delivery import KNOWN_SECONDS, has_failed
from history.rules_pubsub import SETTLE_SECONDS
from history.ways import Damage
from lab.site import edge_address
from lab.site_faults import Fault

from ..agents import Running, Traffic, VirtualProcesses
from ..publishers import settle, start_publisher
from ..scenario import SIZES, Scenario
from ..script import NOTICE_SECONDS
from ..virtual_site import EXTRA, VirtualSite

READY_SECONDS = 30.0


def await_ready(site: VirtualSite, number: int) -> None:
    """Waits as `cluster check` makes an operator wait, and up to 2 s longer."""
    router, clock = site.routers[number], site.lab.clock
    clock.wait_until(lambda: router.command("check")["ready"] and site.linked()
                     and router.command("cluster", "check")["result"] == "equal",
                     READY_SECONDS, f"{router.name} is ready", 0.25)
    clock.let_pass(site.lab.dice.uniform(0.0, 2.0))


def restart_all(site: VirtualSite) -> None:
    for number in site.numbers:
        with site.faults.stop(number):
            site.lab.clock.let_pass(site.lab.dice.choice((0.0, 1.0, 5.0)))
        await_ready(site, number)


def drain_all(site: VirtualSite) -> None:
    """Residents with a single router stay, so that router is not restarted."""
    for number, router in site.routers.items():
        await_ready(site, number)
        drained = router.command("drain", wait=site.lab.dice.choice((1, 3)))
        if drained["result"] == "drained":
            site.faults.stop(number).undo()
        else:
            router.command("undrain")
    await_ready(site, site.numbers[-1])


def replace_all(site: VirtualSite) -> None:
    for number in site.numbers:
        site.faults.replace(number)
        await_ready(site, number)


def join_and_leave(site: VirtualSite) -> None:
    with site.extra_router(leaves=True):
        await_ready(site, EXTRA)


def work(operation: Callable[[VirtualSite], None], site: VirtualSite,
         agents: VirtualProcesses) -> Fault:
    """The rules of the history check these agents. Each has all routers."""
    clock, dice, topic = agents.clock, site.lab.dice, agents.new_capability()
    clock.let_pass(SETTLE_SECONDS)  # so that the previous round explains no notice
    routers = [edge_address(number) for number in site.numbers]
    lists = [(*routers[first:], *routers) for first in range(len(routers))]
    subscribers = [agents.guest("subscriber", *each, capability=topic, duration=0.1).opened()
                   for each in lists]
    callers = [agents.guest("caller", *each) for each in lists]
    publishers: list[Running] = []
    clock.let_pass(KNOWN_SECONDS)

    def calls() -> Iterator[float]:
        while True:
            publishers.append(start_publisher(agents, dice, topic, within=0.5))
            for kind in ("providers", "gather"):
                dice.choice(callers).add(Traffic(kind, (topic,), 0.2, turns=2))
            for kind in ("request", "plain-send"):
                dice.choice(callers).add(Traffic(kind, (topic,), 0.1, SIZES, (0, 0, 1), turns=5))
            if dice.random() < 0.2:
                subscribers.append(agents.guest("subscriber", **agents.receiving(topic)))
            yield 0.5

    with agents.in_background(calls()):
        operation(site)
    clock.let_pass(NOTICE_SECONDS)
    settle(agents, publishers, (*subscribers, *callers))
    for call in (call for caller in callers for call in caller.calls):
        agents.record.require(not has_failed(call), "gave up", f"{call.label} failed: {call.error}")
    return Fault()


def kinds(scenario: Scenario) -> Iterator[Kind]:
    if scenario.listings:
        kind = partial(Kind, seconds=0.0, pairs=False, is_routine=True)
        one_down = partial(kind, damage=Damage(down=(1,)), routers_min=2)
        yield one_down("rolling restart", partial(work, restart_all))
        yield one_down("rolling drain", partial(work, drain_all))
        yield one_down("rolling replacement", partial(work, replace_all))
        yield kind("a router joins and leaves", partial(work, join_and_leave))
