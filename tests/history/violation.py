# SPDX-License-Identifier: BSD-3-Clause
"""What the rules find, and what they all need to know about the rounds."""
from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from .agents import Agent
from .faults import GAP_SECONDS
from .record import Process, Record, Span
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
            if not agent.is_pinned and not has_way(agent, each, record.roster.routers)]


class Outages(dict[str, list[Span]]):
    """The times without connectivity, by the agent's name. They are computed on demand."""

    def __init__(self, record: Record) -> None:
        super().__init__()
        self._record = record

    def __missing__(self, name: str) -> list[Span]:
        return self.setdefault(name, without_way(self._record, self._record.roster.agents[name]))

    def of(self, process: Process) -> list[Span]:
        return self[process.agent.name] + process.outages


def revocations(record: Record) -> list[Span]:
    """The times in which a router that lacks their secret has deregistered live agents."""
    return [Span(span.begin, span.end + GAP_SECONDS) for span, each in damages(record)
            if any(damage.no_secret for damage in each)]
