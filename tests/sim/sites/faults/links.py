# SPDX-License-Identifier: BSD-3-Clause
"""One link loses, copies or delays frames."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite

PORTS = {"an edge": ("e1", "e2", "e3"), "a fabric": ("f1", "f2", "f3"),
         "a mgmt": ("m1", "m2", "m3"), "a host's": ("h1", "h2", "gw")}
EFFECTS = {"loses": {"loss": 0.08}, "copies": {"copies": 0.3, "jitter": 0.005},
           "delays": {"delay": 0.03, "jitter": 0.02}}  # at most


def impair(link: str, verb: str, site: VirtualSite, _: VirtualProcesses) -> Fault:
    dice = site.lab.dice
    return site.faults.impair(dice.choice(PORTS[link]), **{
        effect: most * dice.uniform(0.2, 1.0) for effect, most in EFFECTS[verb].items()})


def kinds(_: Scenario) -> Iterator[Kind]:
    for link in PORTS:
        for verb in EFFECTS:
            yield Kind(f"{link} link {verb}", partial(impair, link, verb))
