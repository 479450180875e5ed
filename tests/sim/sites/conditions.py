# SPDX-License-Identifier: BSD-3-Clause
"""The conditions under which a site's routers replicate their routes: table sizes, the speed of
their links, a crowd of agents that come and go, and how long they remember a failed router."""
from __future__ import annotations

import dataclasses
import random

from lab.site import Changes

PROBABILITY = 0.6  # that a seed has such conditions
# The most agents that a site has besides the crowd and its roster: the guests of a fault, and those
# of the previous fault, whose leases have not expired yet.
GUESTS_MAX = 680
# The routers' tables relative to what the site needs. At 1.25, a table is just below its warning.
HEADROOMS = (1.3, 1.3, 1.6, 4.0)
ROUTERS_MAX = 8  # that a site can have, with the extra one


@dataclasses.dataclass(frozen=True)
class Conditions:
    crowd: int = 300  # agents, spread over the routers
    churn: int = 10  # of these, replaced per second
    link_bits_per_second: int = 0  # of each route connection; 0: unlimited
    forget_ms: int | None = None  # None: the default, here and below
    routers_max: int | None = None
    headrooms: tuple[float, ...] = (HEADROOMS[0],) * ROUTERS_MAX  # by router

    @classmethod
    def of(cls, seed: int) -> Conditions | None:
        dice = random.Random(f"conditions {seed}")
        return None if dice.random() >= PROBABILITY else cls(
            crowd=dice.choice((60, 150, 300)), churn=dice.choice((0, 3, 10, 30)),
            link_bits_per_second=dice.choice((0, 0, 2_000_000, 10_000_000)),
            forget_ms=dice.choice((None, 60_000)), routers_max=dice.choice((None, ROUTERS_MAX)),
            headrooms=tuple(dice.choices(HEADROOMS, k=ROUTERS_MAX)))

    def __str__(self) -> str:
        return "(" + ", ".join(f"{key.replace('_', ' ')} {value or 'no'}"
                               for key, value in vars(self).items()) + ")"

    def settings(self, number: int, roster: int) -> Changes:
        """For a router of a site with so many agents of its own. An agent may have a list and two
        names of its own."""
        agents = int((self.crowd + roster + GUESTS_MAX) * self.headrooms[number - 1])
        return {"agents": {"agents_max": agents},
                "capabilities": {"names_max": agents, "providers_max": 2 * agents},
                "cluster": {"claims_max": max(2 * agents, 1_024), "forget_ms": self.forget_ms,
                            "routers_max": self.routers_max}}
