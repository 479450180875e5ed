# SPDX-License-Identifier: BSD-3-Clause
"""Short-lived publishers. No later message can reveal the loss of theirs."""
from __future__ import annotations

import collections
import random
from collections.abc import Sequence

from history.rules_pubsub import SETTLE_SECONDS

from .agents import Running, Traffic, VirtualProcesses

CLOSE_SECONDS = 30.0  # the default of the Python client
SHAPES = ((1, 1), (1, 1), (2, 1), (1, 2), (1, 5), (40, 1), (10, 2))  # burst length, bursts
SIZES = ((100,), (100,), (60, 700), (100, 100, 1_300, 5_000))


def start_publisher(agents: VirtualProcesses, dice: random.Random, capability: str,
                    within: float, then: str = "close", routers: Sequence[str] = ()) -> Running:
    """It opens now, and publishes one, two or many messages after up to `within` seconds."""
    shape = dice.choice(SHAPES)
    return agents.guest("publisher", *routers).add(messages(dice, capability, within, then, shape))


def messages(dice: random.Random, capability: str, within: float, then: str = "close",
             shape: tuple[int, int] | None = None) -> Traffic:
    burst, turns = shape or dice.choice(SHAPES)
    return Traffic("all", (capability,), 0.2, dice.choice(SIZES), burst=burst, turns=turns,
                   timeout=CLOSE_SECONDS, delay=dice.uniform(0.0, within), then=then)


def settle(agents: VirtualProcesses, publishers: Sequence[Running],
           subscribers: Sequence[Running]) -> None:
    """Waits until each message has arrived or its loss can be checked, and ends the agents."""
    def waiting() -> list[str]:
        return [each.name for each in publishers if each.runs and not each.recorded.flushes]
    agents.expect("hung", CLOSE_SECONDS + SETTLE_SECONDS, lambda: not waiting(),
                  lambda: f"the flush or close of {', '.join(waiting())}")
    sent = collections.Counter(call.to for each in publishers for call in each.calls)
    if any(each.runs and len(each.recorded.received) < sent[name] for each in subscribers
           for name in (each.recorded.agent.capability, each.recorded.agent.topic)):
        agents.clock.let_pass(SETTLE_SECONDS + 1.0)
    for each in (*publishers, *subscribers):
        each.kill()
