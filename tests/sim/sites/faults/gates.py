# SPDX-License-Identifier: BSD-3-Clause
"""Clients connect through the real gate. The gate restarts, or one of its clients crashes."""
from __future__ import annotations

import math
import signal
from collections.abc import Iterator

from history.faults import Kind
from history.rules_delivery import KNOWN_SECONDS
from lab.site import R1, R2
from lab.site_faults import Fault

from ..agents import Traffic, VirtualProcesses
from ..publishers import CLOSE_SECONDS, settle
from ..scenario import WORK, Scenario
from ..simulator import VirtualProcess
from ..virtual_site import VirtualSite

HOST = 43
ADDRESS = f"10.7.0.{10 + HOST}:4748"
URL = f"ws://{ADDRESS}"
PUBLISHERS = 20
LEASE_SECONDS, NOTICE_SECONDS = 6.0, 5.0


def start_gate(site: VirtualSite) -> VirtualProcess:
    clock = site.lab.clock
    return VirtualProcess(clock, clock.do("start_gate", host=site.host(HOST).name, name="gate",
                                          listen=ADDRESS, router=f"{R1}:4747"))


def restart(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """Meanwhile, publishers at another router close, and a client without offers reads a stream."""
    gate, dice, topic = start_gate(site), site.lab.dice, agents.new_capability()
    subscribers = [agents.guest("subscriber", URL, **agents.receiving(topic)) for _ in range(3)]
    publishers = [agents.guest("publisher", R2) for _ in range(PUBLISHERS)]
    reader = agents.guest("reader", URL)
    for guest in (*subscribers, *publishers):
        guest.opened()
    stream = reader.call("paced", WORK, 3_000, 30.0)
    agents.clock.let_pass(KNOWN_SECONDS + dice.uniform(0.1, 1.0))
    load = site.faults.slow_control_threads(dice.choice((0.002, 0.005, 0.01)))
    gate.kill()
    spacing = dice.choice((0.001, 0.005, 0.015))
    for number, publisher in enumerate(publishers):
        publisher.add(Traffic("all", (topic,), turns=1, timeout=CLOSE_SECONDS,
                              delay=number * spacing, then="close"))
    agents.clock.let_pass(seconds := dice.choice((0.3, 0.3, 1.0, 4.0)))
    load.undo()
    gate = start_gate(site)
    for guest in (reader, *subscribers):
        agents.record.write("outage", guest.recorded.name, seconds)
    settle(agents, publishers, subscribers)
    agents.expect("hung", stream.timeout, lambda: stream.outcome, f"the end of {stream.label}")
    return Fault(reader.kill, gate.kill)


def crash_client(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """It has no offers. It holds a request, and a draining provider works for it."""
    gate = start_gate(site)
    client = agents.guest("dying", URL, lease=LEASE_SECONDS)
    caller = agents.guest("caller")
    provider = agents.guest("draining", capability=(name := agents.new_capability()), slots=3)
    for guest in (client, provider):
        guest.opened()
    agents.clock.let_pass(KNOWN_SECONDS)
    calls = [client.call(kind, name, 20_000, 600.0) for kind in ("stuck", "paced", "endless")]
    held = caller.call("stuck", client.name, timeout=600.0)
    agents.clock.let_pass(site.lab.dice.uniform(0.5, 2.0))
    client.kill()
    provider.process.send_signal(signal.SIGTERM)

    def pending() -> list[str]:
        return [provider.name] * provider.runs + [
            call.label for call in (*calls, held) if min(call.dropped, call.end) == math.inf]
    agents.expect("orphan", LEASE_SECONDS + NOTICE_SECONDS, lambda: not pending(),
                  lambda: f"the end of {' and '.join(pending())}")
    return Fault(caller.kill, provider.kill, gate.kill)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("a gate restarts", restart, seconds=0.0, pairs=False)
    yield Kind("a gate client crashes", crash_client, seconds=0.0, pairs=False)
