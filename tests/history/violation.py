# SPDX-License-Identifier: BSD-3-Clause
"""What the rules find, and what they all need to know about the rounds."""
from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from .agents import Agent
from .record import Record, Span
from .ways import Damage, has_way


class Violation(NamedTuple):
    rule: str
    span: Span
    agents: tuple[str, ...]
    text: str
    stalled: bool = False  # it is lateness, and a stall of the machine is long enough to excuse it


def damages(record: Record) -> Iterator[tuple[Span, list[Damage]]]:
    for played in record.rounds:
        yield Span(played.begin, played.repaired), [kind.damage for kind in played.kinds]


def without_way(record: Record, agent: Agent) -> list[Span]:
    return [span for span, each in damages(record)
            if not has_way(agent, each, record.roster.routers)]


def without_way_by_name(record: Record) -> dict[str, list[Span]]:
    return {name: without_way(record, agent) for name, agent in record.roster.agents.items()}


def with_hidden_agents(record: Record) -> list[Span]:
    """The times in which routers may not know of a living agent. It then has a second or two to
    register again."""
    return [Span(span.begin, span.end + 2.5) for span, each in damages(record)
            if sum(each, Damage()).hides_agents]
