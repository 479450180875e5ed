# SPDX-License-Identifier: BSD-3-Clause
"""The longest failover time that the simulation accepts after each single fault.

tools/docs/performance.md follows each figure with `<!-- limit: NAME -->`; a test compares them."""
from __future__ import annotations

import dataclasses
import re
from typing import NamedTuple

from history.faults import Kind
from history.ways import has_way

from .scenario import RING


class Limit(NamedTuple):
    seconds: float
    faults: str  # a regular expression for their names


# The first match applies.
LIMITS = {
    "shutdown": Limit(1.25, "stop r."),
    "fabric-link": Limit(1.0, "fabric link .*|second fabric .*"),
    "nat": Limit(1.25, "NAT rebinding.*"),
    "kill": Limit(2.5, "(kill|replace|power cut) r."),
    "power-loss": Limit(2.25, "power cut of .*"),
    "pause": Limit(2.25, "(long )?pause r."),
    "fabric": Limit(2.25, "fabric r. .*"),
    "management": Limit(2.25, "r. starts without mgmt"),
    "edge": Limit(2.25, "edge r. (cut|cannot .*)"),
    "other": Limit(2.5, ".*"),
}


def limit_of(fault: str) -> Limit:
    return next(limit for limit in LIMITS.values() if re.fullmatch(limit.faults, fault))


def with_failover_limit(kind: Kind, routers: int) -> Kind:
    """A fault that three routers would mask can be a total outage of a smaller cluster. The time
    then counts from the repair, and has the general limit."""
    if has_way(RING[1], [kind.damage]) and not has_way(RING[1], [kind.damage], routers):
        return dataclasses.replace(kind, gap_goal=LIMITS["other"].seconds)
    return dataclasses.replace(kind, gap_goal=min(kind.gap_goal, limit_of(kind.name).seconds))
