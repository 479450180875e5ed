# SPDX-License-Identifier: BSD-3-Clause
"""An agent that stands still keeps its lease to the end. A router's pause does not count."""
from __future__ import annotations

import signal
from collections.abc import Iterator

from history.faults import GAP_SECONDS, Kind
from history.ways import Damage
from lab.site import R2
from lab.site_faults import Fault

from ..agents import VirtualProcesses, ending
from ..scenario import Scenario
from ..virtual_site import VirtualSite

LEASE_SECONDS, HEARTBEAT_SECONDS, SLACK_SECONDS = 10.0, 1.0, 1.0


def outsleep(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    def known_to() -> int:
        return sum(router.command("lookup", guest.id)["forwarded"]
                   for router in site.routers.values())
    routers = len(site.routers)
    guest = agents.guest("sleeper", lease=LEASE_SECONDS).opened()
    agents.clock.let_pass(site.lab.dice.uniform(3.0, 5.0))
    guest.process.send_signal(signal.SIGSTOP)
    agents.clock.let_pass(LEASE_SECONDS - HEARTBEAT_SECONDS - 0.1)
    agents.record.require(known_to() == routers, "lease", f"{guest.name} is removed too early")
    agents.expect("lease", HEARTBEAT_SECONDS + SLACK_SECONDS, lambda: not known_to(),
                  f"all routers forget {guest.name}")
    guest.process.send_signal(signal.SIGCONT)
    agents.expect("lease", GAP_SECONDS, lambda: known_to() == routers, f"{guest.name} is back")
    return ending(guest)


def pause_with_router(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    guest = agents.guest("sleeper", R2, lease=LEASE_SECONDS).opened()
    guest.process.send_signal(signal.SIGSTOP)
    with site.faults.pause(2):
        agents.clock.let_pass(LEASE_SECONDS + SLACK_SECONDS)
    agents.clock.let_pass(GAP_SECONDS)
    agents.record.require(site.routers[2].command("lookup", guest.id)["forwarded"], "lease",
                          f"the pause of r2 has ended the lease of {guest.name}")
    return ending(guest)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("agent pauses beyond its lease", outsleep, seconds=0.0, pairs=False)
    yield Kind("agent pauses with r2", pause_with_router, Damage(down=(2,)), 0.0, pairs=False)
