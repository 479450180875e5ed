# SPDX-License-Identifier: BSD-3-Clause
"""A pool of replicas with slow handlers and few slots, for the faults that need one."""
from __future__ import annotations

import itertools
import signal
from collections.abc import Callable, Iterator
from typing import Any

from history.record import Call
from history.rules_delivery import may_stay_unknown
from lab.site_faults import Fault

from .agents import GUEST_HOST, Running, Strategy, Traffic, VirtualProcesses, ending
from .swarm import Swarm

TENANT = "b"  # no fault that pairs with these removes its agents
TIMEOUT_SECONDS = 120.0  # longer than any fault, so no call has a reason to fail
TRAFFIC_SECONDS = 8.0
KNOWN_SECONDS = 1.0  # until all routers know a new replica
CALLERS = 3
SIZES = (100, 100, 100, 700, 5_000)
BALANCING = [each for each in Strategy if each != Strategy.PRIORITY]  # standbys get nothing
# The options with which a free replica need not get a share of a backlog.
UNEQUAL_SHARES = ("strategy", "offer_weight", "load", "failures", "cancels")


def until_known(*agents: Running) -> Iterator[float]:
    while not all(each.is_open for each in agents if each.runs):
        yield 0.1
    yield KNOWN_SECONDS


class Pool:
    """The callers and replicas of a new capability, and the rules for all their calls."""

    def __init__(self, agents: VirtualProcesses, swarm: Swarm, last_host: int,
                 **settings: Any) -> None:
        self.name = agents.new_capability(TENANT)
        self.callers = [agents.guest("caller", tenant=TENANT, host=host, **swarm.settings())
                        for host in (*(CALLERS - 1) * [GUEST_HOST], last_host)]
        self.replicas: list[Running] = []
        self.stopped: list[Running] = []
        self.round = agents.record.rounds[-1]
        self.has_other_fault = len(self.round.kinds) > 1
        self._agents, self._swarm, self._settings = agents, swarm, settings
        self._calls_planned = {caller.name: 0 for caller in self.callers}
        self._script_has_ended = False

    @property
    def calls(self) -> list[Call]:
        """A power cut may have killed the distant caller. Its open calls then have no outcome."""
        return [call for caller in self.callers for call in caller.calls
                if caller.runs or call.outcome]

    def start_replica(self) -> Running:
        replica = self._agents.guest("replica", capability=self.name, tenant=TENANT,
                                     **self._swarm.settings(self.name) | self._settings)
        for changes in self._swarm.offer_changes(TENANT):
            replica.add(changes)
        self.replicas.append(replica)
        return replica

    def stop(self, replica: Running) -> None:
        replica.process.send_signal(signal.SIGTERM)
        self.stopped.append(replica)

    def add(self, caller: Running, traffic: Traffic) -> None:
        if caller.runs:
            self._calls_planned[caller.name] += traffic.turns * traffic.burst
            caller.add(self._swarm.vary(traffic))

    def play(self, script: Iterator[float], *checks: Callable[[], None]) -> Fault:
        """Runs the script in the background. The checks wait for the repair of all faults."""
        def to_its_end() -> Iterator[float]:
            yield from script
            self._script_has_ended = True
        task = self._agents.in_background(to_its_end())

        def finish() -> None:
            self._agents.expect("hung", TIMEOUT_SECONDS + TRAFFIC_SECONDS, self._is_done,
                                f"the end of the calls and old replicas of {self.name}")
            task.undo()
            for check in checks:
                check()
            ending(*self.callers, *self.replicas).undo()
        self._agents.after_recovery.append(finish)
        self._agents.clock.let_pass(KNOWN_SECONDS)
        return Fault()

    def _is_done(self) -> bool:
        """A replica that crashes loses the messages that it has queued."""
        has_crash = any(not each.runs and each not in self.stopped for each in self.replicas)
        return (self._script_has_ended and not any(each.runs for each in self.stopped)
                and all(len(each.calls) == self._calls_planned[each.name]
                        for each in self.callers if each.runs)
                and all(call.arrivals or has_crash if call.outcome in ("ok", "accepted")
                        else call.outcome for call in self.calls))

    def check_calls(self) -> None:
        """Stricter rules than the general ones, for a pool in which no replica crashes."""
        record, require = self._agents.record, self._agents.record.require
        for call in self.calls:
            require(call.outcome in ("ok", "accepted", "cancelled")
                    or may_stay_unknown(record, call), "gave up",
                    f"{call.label} failed: {call.error}")
        # A replica exits only after its replies have arrived, but cannot know that of its ACKs.
        for call in (each for each in self.calls if not each.is_post):
            require(len(call.arrivals) < 2 or call.may_have_left_silent_provider, "twice",
                    f"{call.label} started more than once")
        for caller in self.callers:
            turns = sorted((call for call in caller.calls if call.conversation and call.arrivals),
                           key=lambda call: call.conversation)
            for before, call in itertools.pairwise(turns):
                require(before.conversation != call.conversation
                        or before.may_have_left_silent_provider
                        or before.arrivals[0].at <= call.arrivals[0].at,
                        "order", f"{call.label} started before {before.label}")
