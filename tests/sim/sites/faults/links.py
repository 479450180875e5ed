# SPDX-License-Identifier: BSD-3-Clause
"""One link loses, copies or delays frames, or agents are far from the routers."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import GUEST_HOST, VirtualProcesses
from ..scenario import DISTANCES, Scenario
from ..virtual_site import VirtualSite

PORTS = {"an edge": "e", "a fabric": "f", "a mgmt": "m", "a host's": ""}  # prefix of router ports
EFFECTS = {"loses": {"loss": 0.08}, "copies": {"copies": 0.3, "jitter": 0.005},
           "delays": {"delay": 0.03, "jitter": 0.02}}  # at most


def impair(link: str, verb: str, site: VirtualSite, _: VirtualProcesses) -> Fault:
    dice = site.lab.dice
    ports = [f"{PORTS[link]}{n}" for n in site.numbers] if PORTS[link] else ["h1", "h2", "gw"]
    return site.faults.impair(dice.choice(ports), **{
        effect: most * dice.uniform(0.2, 1.0) for effect, most in EFFECTS[verb].items()})


def add_distance(site: VirtualSite, _: VirtualProcesses) -> Fault:
    delay = site.lab.dice.choice(DISTANCES)
    return Fault(*(site.faults.impair(f"h{host}", delay=delay).undo for host in (2, GUEST_HOST)))


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("distant agents", add_distance, pair_weight=3)
    for link in PORTS:
        for verb in EFFECTS:
            yield Kind(f"{link} link {verb}", partial(impair, link, verb))
