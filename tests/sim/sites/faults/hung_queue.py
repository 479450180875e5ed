# SPDX-License-Identifier: BSD-3-Clause
"""The only transmit queue of a fabric NIC hangs until the router restarts the device."""
from __future__ import annotations

import re
from collections.abc import Iterator

from history.faults import Kind, links_of
from history.ways import Damage
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite

# Path tests alone may have to fill the ring, and earlier rounds lengthen the back-off.
RESET_SECONDS = 120.0


def hang(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    def resets() -> int:
        return len(re.findall("the device was (?:restarted|reset)", site.routers[2].log_text()))
    before, fault = resets(), site.faults.hang_queue(2, "fabric", 0)
    agents.expect("reset", RESET_SECONDS, lambda: resets() > before, "r2 repairs its NIC")
    return fault


def kinds(scenario: Scenario) -> Iterator[Kind]:
    if not scenario.sockets and scenario.workers == 1:
        damage = Damage() if scenario.rack else Damage(no_links=links_of(2))
        yield Kind("a transmit queue of r2 hangs", hang, damage, 0.0, pairs=False)
