# SPDX-License-Identifier: BSD-3-Clause
"""A pool of replicas with slow handlers and few slots is redeployed or scaled up."""
from __future__ import annotations

import itertools
import signal
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from history.faults import Kind
from history.record import Call
from lab.site_faults import Fault

from ..agents import GUEST_HOST, Running, Strategy, Traffic, VirtualProcesses, ending
from ..scenario import DISTANT_HOST, Scenario
from ..virtual_site import VirtualSite

TENANT = "b"  # no fault that pairs with these removes its agents
TIMEOUT_SECONDS = 120.0  # longer than any fault, so no call has a reason to fail
TRAFFIC_SECONDS = 8.0
KNOWN_SECONDS = 1.0  # until all routers know a new replica
HANDOVER_SECONDS = 1.0
CALLERS, BACKLOG, SCALED_REPLICAS = 3, 48, 8
BACKLOG_SECONDS, RECOVERY_SECONDS = 10.0, 5.0
SIZES = (100, 100, 100, 700, 5_000)


def until_known(*agents: Running) -> Iterator[float]:
    while not all(each.is_open for each in agents if each.runs):
        yield 0.1
    yield KNOWN_SECONDS


class Pool:
    """The callers and replicas of a new capability, and the rules for all their calls."""

    def __init__(self, agents: VirtualProcesses, last_host: int, **settings: Any) -> None:
        self.name = agents.new_capability(TENANT)
        self.callers = [agents.guest("caller", tenant=TENANT, host=host)
                        for host in (*(CALLERS - 1) * [GUEST_HOST], last_host)]
        self.replicas: list[Running] = []
        self.stopped: list[Running] = []
        self.round = agents.record.rounds[-1]
        self.has_other_fault = len(self.round.kinds) > 1
        self._agents, self._settings = agents, settings
        self._calls_planned = {caller.name: 0 for caller in self.callers}
        self._script_has_ended = False

    @property
    def calls(self) -> list[Call]:
        """A power cut may have killed the distant caller. Its open calls then have no outcome."""
        return [call for caller in self.callers for call in caller.calls
                if caller.runs or call.outcome]

    def start_replica(self) -> Running:
        self.replicas.append(self._agents.guest("replica", capability=self.name, tenant=TENANT,
                                                **self._settings))
        return self.replicas[-1]

    def stop(self, replica: Running) -> None:
        replica.process.send_signal(signal.SIGTERM)
        self.stopped.append(replica)

    def add(self, caller: Running, traffic: Traffic) -> None:
        if caller.runs:
            self._calls_planned[caller.name] += traffic.turns * traffic.burst
            caller.add(traffic)

    def play(self, script: Iterator[float], check: Callable[[], None]) -> Fault:
        """Runs the script in the background. The checks wait for the repair of all faults."""
        def to_its_end() -> Iterator[float]:
            yield from script
            self._script_has_ended = True
        task = self._agents.in_background(to_its_end())

        def finish() -> None:
            self._agents.expect("hung", TIMEOUT_SECONDS + TRAFFIC_SECONDS, self._is_done,
                                f"the end of the calls and old replicas of {self.name}")
            task.undo()
            self._check_calls()
            check()
            ending(*self.callers, *self.replicas).undo()
        self._agents.after_recovery.append(finish)
        self._agents.clock.let_pass(KNOWN_SECONDS)
        return Fault()

    def _is_done(self) -> bool:
        return (self._script_has_ended and not any(each.runs for each in self.stopped)
                and all(len(each.calls) == self._calls_planned[each.name]
                        for each in self.callers if each.runs)
                and all(call.arrivals if call.outcome == "ok" else call.outcome
                        for call in self.calls))

    def _check_calls(self) -> None:
        """No replica crashes, so these rules are stricter than the general ones."""
        require = self._agents.record.require
        for call in self.calls:
            require(call.outcome == "ok", "gave up", f"{call.label} failed: {call.error}")
        # A replica exits only after its replies have arrived, but cannot know that of its ACKs.
        for call in (each for each in self.calls if each.kind != "send"):
            require(len(call.arrivals) < 2, "twice", f"{call.label} started more than once")
        for caller in self.callers:
            turns = sorted((call for call in caller.calls if call.conversation and call.arrivals),
                           key=lambda call: call.conversation)
            for before, call in itertools.pairwise(turns):
                require(before.conversation != call.conversation
                        or before.arrivals[0].at <= call.arrivals[0].at,
                        "order", f"{call.label} started before {before.label}")


def deploy(hands_over: bool, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    dice = site.lab.dice
    slots, duration = dice.randint(1, 3), dice.choice((0.06, 0.2, 0.5))
    pool = Pool(agents, DISTANT_HOST, slots=slots, duration=duration, hands_over=hands_over)
    old = [pool.start_replica() for _ in range(dice.randint(1, 3))]
    calls = dice.uniform(0.6, 1.3) * len(old) * slots / duration * TRAFFIC_SECONDS / CALLERS

    def traffic(strategy: Strategy, kind: str, share: float, conversations: tuple[int, ...],
                burst: int = 1, repeats: bool = True) -> Traffic:
        turns = max(round(share * calls / burst), 2)
        return Traffic(kind, (pool.name,), TRAFFIC_SECONDS / turns, SIZES, conversations, burst,
                       turns, TIMEOUT_SECONDS, strategy=strategy, repeats=repeats)

    def script() -> Iterator[float]:
        yield from until_known(*pool.callers, *old)
        for caller in pool.callers:
            of = partial(traffic, dice.choice([*Strategy]))
            for each in (of("request", 0.2, (0,)), of("request", 0.2, (0,), repeats=False),
                         of("request", 0.4, (1, 2), burst=3), of("stream", 0.2, (0, 1, 3)),
                         of("send", 0.2, (0, 2, 4), burst=2)):
                pool.add(caller, each)
        for replica in old:
            yield dice.uniform(0.0, TRAFFIC_SECONDS / len(old) - KNOWN_SECONDS)
            yield from until_known(pool.start_replica())
            pool.stop(replica)

    def check_handover() -> None:
        for call in () if pool.has_other_fault else pool.calls:
            for _, replica, _ in call.arrivals:
                agents.record.require(call.begin < replica.handover + HANDOVER_SECONDS, "stranded",
                                      f"{call.label} started at {replica.name} after its handover")
    return pool.play(script(), check_handover)


def scale_up(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    dice, pool = site.lab.dice, Pool(agents, GUEST_HOST, slots=1, duration=1.0)
    strategies = [each for each in Strategy if each != Strategy.PRIORITY]  # standbys get nothing

    def script() -> Iterator[float]:
        yield from until_known(*pool.callers, pool.start_replica())
        for caller in pool.callers:
            pool.add(caller, Traffic(
                dice.choice(("request", "stream")), (pool.name,), sizes=SIZES, turns=1,
                burst=BACKLOG // CALLERS, timeout=TIMEOUT_SECONDS, strategy=dice.choice(strategies),
                repeats=dice.random() < 0.5))
        yield dice.uniform(0.1, 2.0)
        while len(pool.replicas) < SCALED_REPLICAS:
            pool.start_replica()

    def check_backlog() -> None:
        since = pool.replicas[-1].recorded.opening
        if pool.has_other_fault:
            since = max(since, pool.round.repaired + RECOVERY_SECONDS)
        for call in pool.calls:
            agents.record.require(call.end <= since + BACKLOG_SECONDS, "stranded",
                                  f"{call.label} took {call.end - since:.1f} s after the scale-up")
    return pool.play(script(), check_backlog)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("rolling deploy", partial(deploy, False), pair_weight=4)
    yield Kind("rolling deploy with handover", partial(deploy, True), pair_weight=8)
    yield Kind("scale-up with a backlog", scale_up, pair_weight=4)
