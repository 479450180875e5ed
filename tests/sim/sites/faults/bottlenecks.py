# SPDX-License-Identifier: BSD-3-Clause
"""A steady sender is well below its rate limit or uplink capacity, until a fault causes a backlog.
Its retransmissions must not sustain the overload."""
from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable, Iterator
from functools import partial

from history.faults import Kind
from history.rules_delivery import KNOWN_SECONDS
from history.ways import Damage
from lab.site import R1
from lab.site_faults import Fault

from ..agents import Priority, Running, Strategy, Traffic, VirtualProcesses, ending
from ..recovery import RECOVERY_SECONDS, Recovery
from ..scenario import Scenario
from ..virtual_site import VirtualSite

HOST, TENANT = 42, "e"
SUBSCRIBERS, PROVIDERS = 20, 3
BURST = 200


@dataclasses.dataclass(frozen=True)
class Bottleneck:
    name: str
    calls_per_second: int
    rate_limit: int | None = None  # messages per second
    bits_per_second: int = 0


BOTTLENECKS = (Bottleneck("a rate limit", 20, rate_limit=100),
               Bottleneck("a narrow uplink", 50, bits_per_second=500_000))
Disturb = Callable[[VirtualSite, Running, Traffic], None]


def restart_router(site: VirtualSite, sender: Running, _: Traffic) -> None:
    with site.faults.kill(1):
        site.lab.clock.let_pass(seconds := site.lab.dice.uniform(0.5, 2.0))
    sender.owner.record.write("outage", sender.recorded.name, seconds)


def cut_uplink(site: VirtualSite, sender: Running, _: Traffic) -> None:
    with site.faults.impair(f"h{HOST}", loss=1.0):
        site.lab.clock.let_pass(seconds := site.lab.dice.uniform(0.8, 3.0))
    sender.owner.record.write("outage", sender.recorded.name, seconds)


def send_burst(_: VirtualSite, sender: Running, traffic: Traffic) -> None:
    sender.add(dataclasses.replace(traffic, burst=BURST, turns=1))


def overload(role: str, bottleneck: Bottleneck, disturb: Disturb, site: VirtualSite,
             agents: VirtualProcesses) -> Fault:
    dice, name = site.lab.dice, agents.new_capability(TENANT)
    secret = site.secret_files[TENANT] = site.new_secret(TENANT)
    tenant = site.faults.reconfigure({f"tenant {TENANT}": {
        "secret_file": secret, "ids": f"{TENANT}111*", "capabilities": f"{TENANT}/*",
        "agent_messages_per_second": bottleneck.rate_limit}}, *site.numbers)
    kind = "all" if role == "publisher" else dice.choice(("send", "request", "stream"))
    receivers = [agents.guest("receiver", capability=name, tenant=TENANT)
                 for _ in range(SUBSCRIBERS if kind == "all" else PROVIDERS)]
    sender = agents.guest(role, R1, tenant=TENANT, host=HOST)
    uplink = site.faults.narrow_uplink(HOST, bottleneck.bits_per_second)
    distance = site.faults.impair(f"h{HOST}", delay=0.01)
    for guest in (sender, *receivers):
        guest.opened()
    agents.clock.let_pass(KNOWN_SECONDS + 0.1)
    traffic = Traffic(kind, (name,), 1 / bottleneck.calls_per_second, (200,),
                      timeout=RECOVERY_SECONDS, strategy=dice.choice([*Strategy]),
                      priority=dice.choice([*Priority]))
    recovery = Recovery(site, sender.add(traffic))
    disturb(site, sender, traffic)
    return Fault(recovery.check, ending(sender, *receivers).undo, distance.undo, uplink.undo,
                 tenant.undo)


def kinds(_: Scenario) -> Iterator[Kind]:
    events: tuple[tuple[str, Disturb, Damage], ...] = (
        ("loses r1", restart_router, Damage(down=(1,))), ("is cut off", cut_uplink, Damage()),
        ("bursts", send_burst, Damage()))
    for role, bottleneck, (event, disturb, damage) in itertools.product(
            ("publisher", "caller"), BOTTLENECKS, events):
        yield Kind(f"a {role} with {bottleneck.name} {event}",
                   partial(overload, role, bottleneck, disturb), damage, 0.0, pairs=False)
