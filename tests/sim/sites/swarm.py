# SPDX-License-Identifier: BSD-3-Clause
"""Swarm testing: each seed enables a random subset of the client's options, and draws their values.

A disabled option uses no random numbers, so a new option does not change the fixed scenarios."""
from __future__ import annotations

import dataclasses
import random
from collections.abc import Callable, Collection, Mapping
from typing import Any

from .agents import Priority, Repeat, Strategy, Traffic

Draws = Mapping[str, Callable[[random.Random], object]]

USE_PROBABILITY = 0.5  # that an agent or a series of calls uses an enabled option
CHANGE_SECONDS = (0.1, 0.3, 0.5, 1.0)  # the mean times between two changes of an agent's offers


def one_of(*values: object) -> Callable[[random.Random], object]:
    return lambda dice: dice.choice(values)


def log_uniform(dice: random.Random, low: int, high: int) -> int:
    return int(low * (high / low) ** dice.random())


def sizes(dice: random.Random, largest: int = 70_000) -> tuple[int, ...]:
    """Mostly small, some near the size of a datagram, and a large one."""
    return (*(log_uniform(dice, 60, 3_000) for _ in range(12)),
            *(dice.randint(1_100, 1_500) for _ in range(3)), log_uniform(dice, 3_000, largest))


def traceparent(dice: random.Random) -> str:
    return f"00-{dice.randbytes(16).hex()}-{dice.randbytes(8).hex()}-0{dice.randrange(2)}"


def as_pattern(name: str) -> str:
    return f"{name[:-1]}[{name[-1]}]"


# The settings of simulator/programs/agent.h and provider.h.
AGENT: Draws = {"lease": one_of(20.0, 60.0, 300.0), "mtu": one_of(1_280, 1_400, 1_452, 1_500)}
HANDLERS: Draws = {"duration": one_of(0.002, 0.02, 0.3), "failures": one_of(0.02, 0.2, 1.0),
                   "failure_code": one_of("not-found"), "load": one_of(1, 500, 1_000)}
# The fields of Traffic.
PUBLISH: Draws = {"priority": one_of(*Priority), "traceparent": traceparent, "sizes": sizes}
SEND: Draws = {**PUBLISH, "strategy": one_of(*Strategy), "waits": one_of(True),
               "header_bytes": lambda dice: log_uniform(dice, 1, 16_000)}
REQUEST: Draws = {**SEND, "repeat": one_of(Repeat.NEVER, Repeat.IF_SILENT, Repeat.IF_GONE),
                  "retries": one_of(0, 1, 5, 254), "cancels": one_of(0.2, 0.8)}
OPTIONS = (*AGENT, *HANDLERS, *REQUEST, "offer_priority", "offer_weight", "offer_pattern",
           "changing_offers", "to_provider", "large_payloads")


def options_of(seed: int) -> tuple[str, ...]:
    return tuple(name for name in OPTIONS if random.Random(f"{name} {seed}").random() < 0.5)


class Swarm:
    """Draws the values of the enabled options."""

    def __init__(self, options: Collection[str], dice: random.Random) -> None:
        self._options, self._dice = options, dice
        # For all providers or none, since an exact offer takes all requests from the patterns.
        self._offers_patterns = self.uses("offer_pattern")

    def without(self, *names: str) -> Swarm:
        return Swarm({*self._options} - {*names}, self._dice)

    def uses(self, name: str) -> bool:
        assert name in OPTIONS, name
        return name in self._options and self._dice.random() < USE_PROBABILITY

    def _draw(self, draws: Draws) -> dict[str, Any]:
        return {name: draw(self._dice) for name, draw in draws.items() if self.uses(name)}

    def _offer(self, name: str) -> str:
        if self._offers_patterns:
            return as_pattern(name)
        return name + "".join(f"{sign}{self._dice.choice((1, 10, 1_000))}" for sign, option in (
            ("@", "offer_priority"), ("*", "offer_weight")) if self.uses(option))

    def settings(self, capability: str = "", topic: str = "") -> dict[str, Any]:
        settings = self._draw({**AGENT, **HANDLERS})
        offers = [self._offer(capability)] if capability else []
        if topic:
            offers.append(f"+{as_pattern(topic) if self.uses('offer_pattern') else topic}")
        return {**settings, "offer": " ".join(offers)}

    def vary(self, traffic: Traffic) -> Traffic:
        draws = (PUBLISH if traffic.kind in ("all", "bare-send")
                 else SEND if traffic.kind.endswith("send") else REQUEST)
        changes = self._draw(draws)
        if self.uses("large_payloads"):
            changes["sizes"] = sizes(self._dice, 2_000_000)
        if traffic.kind == "paced":  # its size is its duration
            changes.pop("sizes", None)
        return dataclasses.replace(traffic, **changes)

    def offer_changes(self, tenant: str) -> list[Traffic]:
        """Like a provider that offers one name per session."""
        if not self.uses("changing_offers"):
            return []
        offer = self._offer(f"{tenant}/session{self._dice.randrange(10)}")
        return [Traffic("offer", (offer,), self._dice.choice(CHANGE_SECONDS))]
