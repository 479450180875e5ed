# SPDX-License-Identifier: BSD-3-Clause
"""A router's host falls silent. Gossip tells the others, and they go on trusting each other."""
from __future__ import annotations

from collections.abc import Iterator

from history.faults import Kind
from history.ways import Damage
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import EXTRA, VirtualSite

DETECTION_SECONDS = 10.0  # twice what the key `profile` states as usual


def fall_silent(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    def alive_for(number: int) -> set[str]:
        return {peer["name"] for peer in site.routers[number].command("show", "peers")["peers"]
                if peer["status"] != "failed" and not peer["name"].startswith(f"r{EXTRA}")}
    others = [number for number in site.numbers if number != 2]
    outage = site.faults.cut_power(2)
    agents.expect("members", DETECTION_SECONDS,
                  lambda: all(alive_for(number) == {f"r{n}" for n in others} for number in others),
                  "the others find that only r2 has failed")
    return outage


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("r2 fails as a member", fall_silent, Damage(down=(2,)), 0.0, pairs=False)
