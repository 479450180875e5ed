# SPDX-License-Identifier: BSD-3-Clause
"""Agents and routers keep running, and pings pass wherever a working way exists."""
from __future__ import annotations

import bisect
import itertools
from collections.abc import Iterator
from typing import NamedTuple

from .record import Record, Round, Span
from .violation import Outages, Violation, damages

DEAF_SECONDS = 10.0
SILENCE_SECONDS_MIN = 0.3  # pings come every 0.1 s
ONSET_SECONDS = 0.25  # a silence begins with the last ping before its fault


class Silence(NamedTuple):
    """A time in which both agents ran, and no ping of the sender reached the receiver."""
    span: Span
    sender: str
    receiver: str

    def violation(self, record: Record, rule: str, limit: float, text: str) -> Violation:
        stalled = record.stalled(self.span)
        return Violation(rule, self.span, (self.sender, self.receiver),
                         f"no ping passed for {self.span.seconds:.2f} s, {text}"
                         + (f"; the machine stalled for {stalled:.2f} s" if stalled else ""),
                         self.span.seconds - stalled <= limit)


def silences(record: Record) -> Iterator[Silence]:
    """A process counts from the moment in which it begins to open its agent."""
    for pair in record.roster.pinged_pairs:
        pings = record.pings[pair]
        for one, other in itertools.product(*map(record.processes_of, pair)):
            begin, end = max(one.opening, other.opening), min(one.ended, other.ended, record.end)
            between = pings[bisect.bisect(pings, begin):bisect.bisect(pings, end)]
            for before, after in itertools.pairwise((begin, *between, end)):
                if after - before > SILENCE_SECONDS_MIN:
                    yield Silence(Span(before, after), *pair)


def gaps(record: Record) -> Iterator[Silence]:
    """The parts of silences in which both agents had a working way."""
    wayless = Outages(record)
    for span, sender, receiver in silences(record):
        for part in span.without(wayless[sender] + wayless[receiver]):
            yield Silence(part, sender, receiver)


def gaps_in_rounds(record: Record) -> Iterator[Silence]:
    """A gap that lasts into the next round has a second cause from then on."""
    for span, sender, receiver in gaps(record):
        begins = (played.begin for played in record.rounds
                  if span.begin + ONSET_SECONDS < played.begin < span.end)
        for begin, end in itertools.pairwise((span.begin, *begins, span.end)):
            yield Silence(Span(begin, end), sender, receiver)


def round_of(record: Record, span: Span) -> Round | None:
    return record.round_at(min(span.begin + ONSET_SECONDS, span.end))


def goal_of(played: Round | None) -> float | None:
    """The longest gap that a round may have. There is no goal for two faults at once."""
    kinds = played.kinds if played else []
    return kinds[0].gap_goal if len(kinds) == 1 else None


def deaf(record: Record) -> Iterator[Violation]:
    for gap in gaps(record):
        if gap.span.seconds > DEAF_SECONDS:
            yield gap.violation(record, "deaf", DEAF_SECONDS, "although a working way existed")


def long_gaps(record: Record) -> Iterator[Violation]:
    for gap in gaps_in_rounds(record):
        goal = goal_of(round_of(record, gap.span))
        if goal is not None and gap.span.seconds > goal:
            yield gap.violation(record, "gap", goal, f"and the goal is {goal} s")


def ended(record: Record) -> Iterator[Violation]:
    """An agent that is still opening may end when its only router refuses its secret."""
    refusing = [Span(span.begin, span.end + 1.0) for span, each in damages(record)
                if any(damage.no_secret for damage in each)]
    for process in record.processes.values():
        span = Span(process.ended, process.ended)
        persists = process.opened < process.ended or len(process.agent.routers) > 1
        if (process.cause and not process.may_fail
                and (persists or not any(map(span.overlaps, refusing)))):
            told = "".join(f"; before: {text}" for _, text in process.states[-1:])
            yield Violation("ended", span, (process.agent.name,),
                            f"{process.name} ended by itself: {process.cause}{told}")


def still_streams(record: Record) -> Iterator[Violation]:
    wayless = Outages(record)
    for span, call in record.pauses:
        ends = (call.sender.agent.name, call.arrivals[-1].process.agent.name)
        for part in span.without(wayless[ends[0]] + wayless[ends[1]]):
            if part.seconds > DEAF_SECONDS and not call.sender.may_fail:
                yield Violation("deaf", part, ends,
                                f"{call.label} stood still for {part.seconds:.2f} s")


def seen_by_run(record: Record) -> Iterator[Violation]:
    for at, rule, text in record.found:
        yield Violation(rule, Span(at, at), (), text)


RULES = (ended, deaf, still_streams, seen_by_run)
