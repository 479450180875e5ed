# SPDX-License-Identifier: BSD-3-Clause
"""Whether an agent has a working way to the others while faults last. README.md has the reasons."""
from __future__ import annotations

import dataclasses
import functools
import itertools
from collections.abc import Sequence

from lab.site import SHARED

from .agents import ROSTER, Agent

ROUTERS = (1, 2, 3, 4, 5, 6, 7)  # by VRRP priority; a smaller site has the first ones
REVOKED_TENANT = "a"  # the one whose secret a router may lack


@dataclasses.dataclass(frozen=True)
class Damage:
    """The effect of a fault on the routers, which are named by their numbers."""
    down: tuple[int, ...] = ()
    no_edge: tuple[int, ...] = ()  # cannot send or cannot hear there
    no_links: tuple[tuple[int, int], ...] = ()  # fabric links that fail in one direction or both
    no_management: tuple[int, ...] = ()
    not_joined: tuple[int, ...] = ()  # started without the management network
    no_secret: tuple[int, ...] = ()
    starved: tuple[int, ...] = ()  # get so little CPU time that agents may move
    restarted: tuple[str, ...] = ()  # roles of agents

    def __add__(self, other: Damage) -> Damage:
        return Damage(*(a + b for a, b in zip(vars(self).values(), vars(other).values())))

    def linked(self, one: int, other: int) -> bool:
        return (one != other and not {one, other} & {*self.down, *self.not_joined}
                and (one, other) not in self.no_links and (other, one) not in self.no_links)


def has_way(agent: Agent, damages: Sequence[Damage], routers: int = ROSTER.routers) -> bool:
    if agent.tenant != REVOKED_TENANT:
        damages = [dataclasses.replace(damage, no_secret=()) for damage in damages]
    return _has_way_throughout(agent.routers == (SHARED,), tuple(damages), routers)


@functools.cache
def _has_way_throughout(shares: bool, damages: tuple[Damage, ...], routers: int) -> bool:
    """The faults of a pair begin and end one after the other, so each subset must leave a way."""
    return all(_has_way(shares, sum(subset, Damage()), ROUTERS[:routers])
               for count in range(1, len(damages) + 1)
               for subset in itertools.combinations(damages, count))


def _has_way(shares: bool, damage: Damage, routers: Sequence[int]) -> bool:
    reached = [router for router in routers if router not in damage.down + damage.no_edge]
    serving = reached if len(reached) == 1 else [
        router for router in reached if any(damage.linked(router, other) for other in routers)]
    if shares:
        serving = serving[:1]
    return any(router not in damage.no_secret for router in serving)
