# SPDX-License-Identifier: BSD-3-Clause
"""The rounds of a run. They follow from its seed alone."""
from __future__ import annotations

import dataclasses
import itertools
import random
from collections.abc import Iterator, Mapping

from .faults import KINDS, NO_FAULT, Kind

AND = " + "
PAIR_EVERY = 3  # rounds
DELAY_SECONDS_MAX = 3.0
# Each run begins with these, in the order of its seed. They take about three minutes.
FIRST = ("pause r1", "kill r2", "replace r1", "fabric r1 cut", "fabric link r1-r3", "edge r1 cut",
         "r1 starts without mgmt", "NAT rebinding + new gateway MAC", "foreign VRRP group",
         "fabric MTU 1200 on the way + 5% loss", "r3 lacks a secret + stop r2",
         "agent rescheduled after a move", "power cut of routers", "mgmt r1 cut + reload",
         "shared agents restart after a move", "agents close with a backlog")
SHORT_ROUNDS = 1 + len(FIRST)


@dataclasses.dataclass(frozen=True)
class Plan:
    """One round: a fault, or two that overlap."""
    number: int
    kinds: tuple[Kind, ...]
    delay: float  # before each fault and each repair but the first
    undo_reversed: bool

    @property
    def name(self) -> str:
        return AND.join(kind.name for kind in self.kinds)


def plan_of(name: str, number: int, seed: int, known: Mapping[str, Kind] = KINDS) -> Plan:
    """Raises ValueError for an unknown fault, and for two that cannot last at once."""
    try:
        kinds = tuple(known[each] for each in name.split(AND))
    except KeyError as error:
        raise ValueError(f"no fault has the name {error}") from None
    if not all(one.goes_with(other) for one, other in itertools.combinations(kinds, 2)):
        raise ValueError(f"these faults cannot be combined: {name}")
    dice = random.Random(f"{seed} {number}")
    return Plan(number, kinds, dice.uniform(0.0, DELAY_SECONDS_MAX), dice.random() < 0.5)


def plans_of(seed: int, rack: bool = False) -> Iterator[Plan]:
    return (plan_of(name, number, seed) for number, name in enumerate(_names_of(seed, rack), 1))


def _names_of(seed: int, rack: bool) -> Iterator[str]:
    dice = random.Random(seed)
    kinds = {name: kind for name, kind in KINDS.items() if rack or not kind.only_in_rack}
    yield NO_FAULT
    yield from (name for name, kind in kinds.items() if kind.only_in_rack)
    yield from dice.sample(FIRST, len(FIRST))
    yield from shuffled_names(dice, kinds)


def shuffled_names(dice: random.Random, kinds: Mapping[str, Kind]) -> Iterator[str]:
    """All kinds again and again, with pairs between them."""
    pairs = [one.name + AND + other.name for one, other in itertools.permutations(kinds.values(), 2)
             if one.goes_with(other) for _ in range(one.pair_weight * other.pair_weight)]
    while True:
        for count, name in enumerate(dice.sample(list(kinds), len(kinds)), 1):
            yield name
            if count % (PAIR_EVERY - 1) == 0:
                yield dice.choice(pairs)
