# SPDX-License-Identifier: BSD-3-Clause
"""A router crashes, and a router of another cluster gets its cluster and fabric addresses."""
from __future__ import annotations

import base64
from collections.abc import Iterator
from functools import partial
from typing import Any

from history.faults import BRIEF_SECONDS, Kind
from history.ways import Damage
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def take_over(has_our_seeds: bool, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    """With our seeds it is a router of ours that has got a wrong key."""
    key = base64.b64encode(site.lab.dice.randbytes(32)).decode()
    cluster: dict[str, Any] = {"keyring": site.private_file("other.keyring", key)}
    changes: dict[str, Any] = {"cluster": cluster, "store": None}
    if not has_our_seeds:
        elsewhere = {"addresses": "10.7.0.99/24", "shared_address": None,
                     "shared_address_priority": None}
        changes |= {"cluster": {**cluster, "seeds": None},
                    "port edge": {"udp_port": 4757} if 3 in site.sockets else elsewhere}
    site.configure(3, changes)
    site.faults.kill(3).undo()
    agents.clock.let_pass(2 * BRIEF_SECONDS)
    stranger, require = site.routers[3], agents.record.require
    require(stranger.command("check")["ready"] != has_our_seeds, "stranger",
            f"r3 says: {stranger.findings()}")
    drops = {reason for reason, count in stranger.drops().items() if count}
    require("foreign_router" in drops, "stranger", f"r3 has dropped only {drops}")
    paths = [row for row in site.routers[1].command("show", "paths") if row["router"] == "r3"]
    require(all(row["state"] != "up" for row in paths), "stranger", f"r1 has the paths {paths}")
    site.revert(3, changes)
    return site.faults.kill(3)


def kinds(_: Scenario) -> Iterator[Kind]:
    for name, is_ours in (("a stranger gets the addresses of r3", False),
                          ("r3 restarts with a wrong key", True)):
        yield Kind(name, partial(take_over, is_ours), Damage(down=(3,)), 0.0, pairs=False)
