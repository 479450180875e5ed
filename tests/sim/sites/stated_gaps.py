# SPDX-License-Identifier: BSD-3-Clause
"""The limits of gaps that the manual states, and the faults to which each applies."""
from __future__ import annotations

import dataclasses
import functools
import re

from history.faults import Kind
from lab.laboratory import ROOT

FAULTS_OF_ROWS = {
    "a router stops in order, also the VRRP master": "stop r.",
    "one fabric link dies": "fabric link .*|second fabric .*",
    "NAT forgets its ports": "NAT rebinding.*",
    "a router is killed or replaced": "(kill|replace|power cut) r.",
    "all routers start after a power loss": "power cut of .*",
    "a router is paused": "(long )?pause r.",
    "a router loses its fabric": "fabric r. .*",
    "a router starts without its management network (separate run)": "r. starts without mgmt",
    "a router's edge network fails": "edge r. (cut|cannot .*)",
    "a network flaps, or any other single fault": ".*",
}


@functools.cache
def stated_limits() -> dict[str, float]:
    page = (ROOT / "tools/docs/performance.md").read_text()
    table = page.partition("| Limit, s |\n")[2].partition("\n\n")[0]
    rows = (line.strip("| ").split("|") for line in table.splitlines()[1:])
    return {cells[0].strip(): float(cells[-1]) for cells in rows}


def row_of(fault: str) -> str:
    return next(row for row, faults in FAULTS_OF_ROWS.items() if re.fullmatch(faults, fault))


def with_stated_gap(kind: Kind) -> Kind:
    limit = stated_limits()[row_of(kind.name)]
    return dataclasses.replace(kind, gap_goal=min(kind.gap_goal, limit))
