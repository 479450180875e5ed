# SPDX-License-Identifier: BSD-3-Clause
"""A router loses its power, also while it writes. Its store keeps all that it has acknowledged."""
from __future__ import annotations

import signal
from collections.abc import Iterator

from history.faults import BRIEF_SECONDS, ROLES, Kind, of_site
from history.ways import ROUTERS, Damage
from lab.site import R2
from lab.site_faults import Fault

from ..agents import VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualFaults, VirtualSite


def cut_while_writing(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    router, dice, clock = site.routers[2], site.lab.dice, agents.clock
    left, guests = agents.guest("leaver", R2).opened(), []
    left.process.send_signal(signal.SIGTERM)
    clock.let_pass(1.0)
    with site.faults.slow_disk(2, 0.04):
        for _ in range(dice.randint(2, 6)):
            clock.let_pass(dice.uniform(0.0, 0.08))
            guests.append(agents.guest("newcomer", R2))
        clock.wait_until(router.namespace.is_syncing, what="r2 writes")
        clock.let_pass(dice.uniform(0.0, 0.025))
        outage = site.faults.cut_power(2)
    clock.let_pass(dice.uniform(0.1, BRIEF_SECONDS))
    ending(*guests).undo()
    outage.undo()
    kept = {row["agent"] for row in router.command("show", "agents", limit=1_000)["agents"]}
    for guest in guests:
        agents.record.require(guest.id in kept or not guest.is_open, "store",
                              f"r2 has lost {guest.name}, which it had acknowledged")
    agents.record.require(left.id not in kept, "store", f"{left.name} had left, but is back")
    return Fault()


def cut_everywhere(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """The agents' hosts may boot long before the routers, so that their retries have backed off."""
    names, dice = agents.roster.names, site.lab.dice
    routers = site.faults.cut_power(*site.numbers)
    hosts = [agents.cut_power(host) for host in sorted({agents.hosts[name] for name in names})]
    site.faults.nat_rebinding()

    def boot() -> None:
        for host in hosts:
            host.undo()
        for name in dice.sample(names, len(names)):
            agents.start(name)
            agents.clock.let_pass(dice.uniform(0.0, 1.0 / len(names)))
        agents.clock.let_pass(dice.uniform(0.0, dice.choice((1.0, 12.0))))
    return Fault(boot, routers.undo)


def kinds(scenario: Scenario) -> Iterator[Kind]:
    yield Kind("power cut of all machines", cut_everywhere, Damage(down=ROUTERS, restarted=ROLES),
               BRIEF_SECONDS, needs=(*ROUTERS, *ROLES))
    for n in (1, 3):
        yield Kind(f"power cut r{n}", of_site(VirtualFaults.cut_power, n), Damage(down=(n,)),
                   needs=(n,))
    if scenario.store:
        yield Kind("power cut r2 in a write", cut_while_writing, Damage(down=(2,)), 0.0,
                   pairs=False)
