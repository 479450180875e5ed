# SPDX-License-Identifier: BSD-3-Clause
"""An operator drains providers and undrains them again."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator
from functools import partial

from history.faults import BRIEF_SECONDS, Kind
from history.record import Span
from history.rules_delivery import KNOWN_SECONDS
from lab.router import AdminError
from lab.site_faults import Fault

from ..agents import GUEST_HOST, Running, Traffic, VirtualProcesses
from ..pool import BALANCING, TIMEOUT_SECONDS, UNEQUAL_SHARES, Pool, until_known
from ..scenario import WORK, Scenario
from ..swarm import Swarm
from ..virtual_site import VirtualSite

HEARTBEAT_SECONDS = 1.05  # with its round trip
PROBE_SECONDS = 1.0  # for the slot probes of several callers to find a free provider
HANDLER_SECONDS, BUSY_SECONDS, BACKLOG_SECONDS = 0.2, 6.0, 5.0
TURN_SECONDS = 0.5


def command(site: VirtualSite, verb: str, agent: Running) -> None:
    """Runs `agent VERB` on each router. Those that do not have the agent reject it."""
    for router in site.routers.values():
        with contextlib.suppress(AdminError, OSError):
            if router.answers:
                router.command("agent", verb, agent.id)


def drain_resident(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """The general rules check that its conversations stay, and that messages to its id arrive."""
    provider = site.lab.dice.choice(
        [each for each in agents.running.values() if each.recorded.agent.capability == WORK])
    command(site, "drain", provider)
    drained_at = site.lab.clock.now()

    def undrain() -> None:
        command(site, "undrain", provider)
        provider.recorded.drains.append(Span(drained_at, site.lab.clock.now() + KNOWN_SECONDS))
    return Fault(undrain)


def drain_replica(scenario: Scenario, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """No request is sent after the undrain, so the replica gets work only if callers move it."""
    dice, clock, slots = site.lab.dice, agents.clock, site.lab.dice.randint(1, 3)
    pool = Pool(agents, Swarm(scenario.options, dice).without(*UNEQUAL_SHARES), GUEST_HOST,
                slots=slots, duration=HANDLER_SECONDS)
    drained, others = pool.start_replica(), dice.randint(1, 2)
    requests = partial(Traffic, "request", timeout=TIMEOUT_SECONDS)

    def add_load(seconds: float, load: float) -> None:
        turns = round(load * seconds * others * slots / HANDLER_SECONDS / len(pool.callers))
        for caller in pool.callers:
            pool.add(caller, requests((pool.name,), seconds / turns, turns=turns,
                                      strategy=dice.choice(BALANCING)))

    for pause in until_known(*pool.callers, drained):
        clock.let_pass(pause)
    pool.add(pool.callers[0], requests((pool.name, drained.name), TURN_SECONDS, conversations=(1,),
                                       turns=round(BUSY_SECONDS / TURN_SECONDS), round_robin=True))
    clock.let_pass(TURN_SECONDS)
    for pause in until_known(*(pool.start_replica() for _ in range(others))):
        clock.let_pass(pause)
    add_load(BUSY_SECONDS, 1.5)
    clock.let_pass(dice.uniform(0.5, 2.0))
    command(site, "drain", drained)
    drained_at = clock.now()
    clock.let_pass(BUSY_SECONDS)
    add_load(0.1, BACKLOG_SECONDS / 0.1)
    clock.let_pass(dice.uniform(0.5, 1.5))
    idle = Span(drained_at + HEARTBEAT_SECONDS, clock.now())
    command(site, "undrain", drained)

    def check_drain() -> None:
        starts = [(at, call) for call in pool.calls for at, replica, _ in call.arrivals
                  if replica is drained.recorded and not call.conversation]
        for at, call in starts:
            agents.record.require(call.begin < idle.begin or idle.end < at, "drain",
                                  f"{call.label} started at the drained {drained.name}")
        agents.record.require(
            any(0 < at - idle.end < HEARTBEAT_SECONDS + PROBE_SECONDS for at, _ in starts), "drain",
            f"{drained.name} got no work after its undrain")
    return pool.play(iter(()), pool.check_calls, check_drain)


def kinds(scenario: Scenario) -> Iterator[Kind]:
    yield Kind("agent drain", drain_resident, seconds=BRIEF_SECONDS, pair_weight=4)
    yield Kind("agent drain in a busy pool", partial(drain_replica, scenario), seconds=0.0,
               pairs=False)
