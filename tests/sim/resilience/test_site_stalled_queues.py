# SPDX-License-Identifier: BSD-3-Clause
"""Hung transmit queues and PAUSE storms. e2e/ports/test_stalled_queues.py covers bonds."""
from __future__ import annotations

import contextlib
import itertools
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from lab.site import R1, R2, SHARED
from sim.sites.agents import Traffic, VirtualProcesses
from sim.sites.run import opened
from sim.sites.scenario import Scenario
from sim.sites.virtual_site import VirtualSite

ON_BOTH_PORTS = pytest.mark.parametrize("port", ["edge", "fabric"])


class BusySite:
    """Twelve callers at the first router send requests to providers at the second."""

    def __init__(self, site: VirtualSite, agents: VirtualProcesses) -> None:
        self.site, self.faults, self.clock = site, site.faults, site.lab.clock
        self.callers = [agents.guest("caller", *routers).opened()
                        for routers in 6 * [(R1, R2), (SHARED,)]]
        for caller in self.callers:
            # A provider's replies all take one queue, so it takes many providers to load both.
            provider = agents.guest("provider", R2).opened()
            caller.add(Traffic("request", (provider.name,), 0.25, timeout=2.0))
        self.clock.let_pass(3)

    def outcomes(self) -> set[str]:
        """Of the requests that start in the next 5 s."""
        starts = [len(caller.calls) for caller in self.callers]
        self.clock.let_pass(5)
        calls = [call for each, start in zip(self.callers, starts) for call in each.calls[start:]]
        self.clock.let_pass(2.5)
        return {call.outcome for call in calls}

    def repairs(self, number: int) -> list[str]:
        return re.findall("the device was (restarted|reset)", self.site.routers[number].log_text())

    def resets(self) -> list[int]:
        """Including restarts."""
        return [len(self.repairs(number)) for number in self.site.routers]

    def readiness(self) -> list[bool]:
        return [each.command("check")["ready"] for each in self.site.routers.values()]

    def has_failed_over(self) -> bool:
        return any("failing its agents" in each.log_text() for each in self.site.routers.values())

    def await_recovery(self) -> None:
        self.clock.wait_until(lambda: "queues work again" in self.site.routers[1].log_text()
                              and all(self.readiness()), 40, "recovery", 1.0)
        self.clock.wait_until(
            lambda: all(self.site.routers_of(each.id) == [1] for each in self.callers),
            90, "the callers are at r1", 2.0)
        assert self.outcomes() == {"ok"}


Start = Callable[..., BusySite]


@pytest.fixture(name="start")
def site_factory(build: Path) -> Iterator[Start]:
    with contextlib.ExitStack() as stack:
        def start(routers: int = 2, rack: bool = False, **keys: Any) -> BusySite:
            site, agents = stack.enter_context(opened(build, 1, Scenario(
                routers=routers, rack=rack, workers=2, edge_queues=2, fabric_queues=2,
                rules=False)))
            for number in site.numbers:
                site.configure(number, {"port edge": keys, "port fabric": keys})
            site.start()
            return BusySite(site, agents)
        yield start


@ON_BOTH_PORTS
@pytest.mark.parametrize("queue", [0, 1])
def test_a_restart_repairs_a_hung_queue(start: Start, port: str, queue: int) -> None:
    busy = start()
    busy.faults.hang_queue(1, port, queue)
    busy.clock.let_pass(30)
    assert busy.outcomes() == {"ok"}
    busy.await_recovery()
    assert busy.resets() == [1, 0] and not busy.has_failed_over()
    assert busy.repairs(1) == ["restarted"]


@pytest.mark.parametrize("resets", [True, False])
def test_the_second_fabric_takes_over_until_the_fault_ends(start: Start, resets: bool) -> None:
    busy = start(rack=True, reset_on_stall=resets)
    with busy.faults.hang_queue(1, "fabric", 1, survives_reset=True):
        busy.clock.let_pass(15)
        for _ in range(5):
            assert busy.outcomes() == {"ok"}
    busy.await_recovery()
    assert any(busy.resets()) == resets and not busy.has_failed_over()
    assert all(path["in_use"] for path in busy.site.routers[1].command("show", "paths"))


@ON_BOTH_PORTS
@pytest.mark.parametrize("resets", [True, False])
def test_agents_leave_an_unrepaired_router_and_return(start: Start, port: str,
                                                      resets: bool) -> None:
    busy = start(reset_on_stall=resets)
    with busy.faults.hang_queue(1, port, 1, survives_reset=True):
        busy.clock.wait_until(busy.has_failed_over, 60, "failover", 1.0)
        assert "a transmit queue hangs" in busy.site.routers[1].findings()["cut_off"]
        busy.clock.let_pass(5)
        for _ in range(6):
            assert busy.readiness() == [False, True] and busy.outcomes() == {"ok"}
    busy.await_recovery()
    assert any(busy.resets()) == resets


def test_a_single_router_keeps_serving_and_backs_off(start: Start) -> None:
    busy, times = start(routers=1), list[float]()
    busy.faults.hang_queue(1, "edge", 0, survives_reset=True)
    for _ in range(4):
        busy.clock.wait_until(lambda: busy.resets()[0] > len(times), 90, "a reset", 0.5)
        times.append(busy.clock.now())
    for least, (earlier, later) in zip((10, 20, 40), itertools.pairwise(times)):
        assert later - earlier > least - 1
    assert busy.repairs(1) == ["restarted", "reset", "reset", "reset"]
    busy.clock.let_pass(2)
    assert busy.readiness() == [True] and not busy.has_failed_over()


def test_routers_that_all_have_a_hung_queue_keep_their_agents(start: Start) -> None:
    busy = start(routers=3)
    for number in busy.site.numbers:
        busy.faults.hang_queue(number, "fabric", 1, survives_reset=True)
    busy.clock.wait_until(lambda: any(busy.resets()), 30, "a reset", 0.5)
    assert not all(busy.resets()), "no jitter"
    busy.clock.let_pass(50)
    assert "ok" in busy.outcomes() and not busy.has_failed_over()


@ON_BOTH_PORTS
def test_short_pauses_cause_no_reset_even_without_a_counter(start: Start, port: str) -> None:
    busy = start()
    for _ in range(8):
        with busy.faults.pause_storm(port, 1, 2, counted=False):
            busy.clock.let_pass(2.5)
        busy.clock.let_pass(1.3)
    busy.clock.let_pass(10)
    assert busy.outcomes() == {"ok"} and busy.resets() == [0, 0] and not busy.has_failed_over()


@ON_BOTH_PORTS
def test_a_pause_storm_causes_neither_reset_nor_failover(start: Start, port: str) -> None:
    busy = start()
    with busy.faults.pause_storm(port, 1, 2):
        busy.clock.let_pass(40)
        assert all(busy.readiness())
    busy.await_recovery()
    assert busy.resets() == [0, 0] and not busy.has_failed_over()
