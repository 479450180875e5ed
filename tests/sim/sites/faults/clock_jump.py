# SPDX-License-Identifier: BSD-3-Clause
"""The date of a host is wrong by up to a day for some seconds. No agent notices."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Any

from history.faults import BRIEF_SECONDS, Kind
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite

ERRORS = (2, 60, 3_600, 86_400)  # seconds


def jump(name: str, site: VirtualSite, _: VirtualProcesses) -> Fault:
    host: Any = site.lab.namespaces[name]
    host.set(wall_error=site.lab.dice.choice(ERRORS) * site.lab.dice.choice((1, -1)))
    return Fault(partial(host.set, wall_error=0))


def kinds(_: Scenario) -> Iterator[Kind]:
    for name in ("r1", "r3", "h2"):
        yield Kind(f"the clock of {name} jumps", partial(jump, name), seconds=BRIEF_SECONDS,
                   pairs=False)
