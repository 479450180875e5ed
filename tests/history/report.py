# SPDX-License-Identifier: BSD-3-Clause
"""Applies the rules to a record, and prints the violations and the tables."""
from __future__ import annotations

import collections
import shlex
from collections.abc import Iterable, Iterator, Sequence

from . import rules_delivery, rules_health, rules_links, rules_lists, rules_service
from .faults import GAP_SECONDS, LINK_GAP_SECONDS
from .record import Record, Round, Span
from .rules_delivery import has_failed
from .rules_pubsub import PubSub, coverage
from .rules_service import gaps_in_rounds, goal_of, round_of
from .violation import Violation

SHOWN_OF_A_RULE = 3  # in each round; violations.txt has all
LOG_LINES_MAX = 40
COMMAND = "tests/history/run.py"


def judge(record: Record, goals: bool, pubsub: PubSub | None = None) -> list[Violation]:
    rules = (*rules_delivery.RULES, *rules_service.RULES, *rules_health.RULES, *rules_links.RULES,
             *rules_lists.RULES, *([rules_service.long_gaps] if goals else []))
    found = [violation for rule in rules for violation in rule(record)]
    return sorted(found + (pubsub or PubSub(record, goals)).violations, key=lambda it: it.span)


def table(head: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join(f"| {' | '.join(map(str, line))} |" for line in lines)


class Report:
    def __init__(self, record: Record, violations: Sequence[Violation]) -> None:
        self.record = record
        self.violations = violations
        self.by_round: dict[int, list[Violation]] = collections.defaultdict(list)
        for violation in violations:
            # A call that began before a fault is blamed on the round in which it ended.
            is_call = violation.text.partition(" ")[0] in record.calls
            played = (record.round_at(violation.span.end) if is_call
                      else round_of(record, violation.span))
            self.by_round[played.number if played else 0].append(violation)
        self.longest: dict[int, Span] = {}  # gap, by the number of its round
        for span, *_ in sorted(gaps_in_rounds(record), key=lambda gap: gap.span.seconds):
            if played := round_of(record, span):
                self.longest[played.number] = span

    def details(self, shown: int | None = SHOWN_OF_A_RULE) -> Iterator[str]:
        """The violations of each round, with the routers' log lines. Times count from its begin."""
        start = min((each.opening for each in self.record.processes.values()), default=0.0)
        for played in (Round(0, "before the first fault", [], start, start), *self.record.rounds):
            if not (found := self.by_round.get(played.number)):
                continue
            yield (f"seed {self.record.seed}, round {played.number}: {played.name}; "
                   f"repaired at {played.repaired - played.begin:+.2f} s")
            for rule in dict.fromkeys(violation.rule for violation in found):
                of_rule = sorted((violation for violation in found if violation.rule == rule),
                                 key=lambda violation: violation.stalled)
                yield from (self._line(violation, played) for violation in of_rule[:shown])
                if shown is not None and len(of_rule) > shown:
                    yield f"  {rule}: {len(of_rule) - shown} more"
            span = Span(played.begin - 1.0, max(violation.span.end for violation in found) + 1.0)
            yield from self._log_lines(span, played)[:shown and LOG_LINES_MAX]
            if played.number:
                yield f"  again: {self._command_for(played)}\n"

    def _command_for(self, played: Round) -> str:
        return (f"{COMMAND} --seed {self.record.seed} --round {played.number} "
                f"--fault {shlex.quote(played.name)}{' --rack' * self.record.rack}"
                f"{' --sockets' * self.record.sockets}")

    def excuses(self) -> Iterator[str]:
        """One line for each violation that a stall excuses."""
        for number, found in sorted(self.by_round.items()):
            for rule, _, agents, text, _ in (each for each in found if each.stalled):
                yield " ".join(f"excused: seed {self.record.seed}, round {number}, {rule}, "
                               f"{' -> '.join(agents) or 'site'}: {text}".split())

    @staticmethod
    def _line(violation: Violation, played: Round) -> str:
        begin, end = (at - played.begin for at in violation.span)
        rule = violation.rule + (" (undecided)" if violation.stalled else "")
        return (f"  {rule}: {begin:+.2f} to {end:+.2f} s, "
                f"{' -> '.join(violation.agents) or 'site'}: {violation.text}")

    def _log_lines(self, span: Span, played: Round) -> list[str]:
        lines = sorted((at, router, text) for router, at, text in self.record.log_lines()
                       if span.begin <= at <= span.end)
        return [f"    {at - played.begin:+6.2f} {router} {text}" for at, router, text in lines]

    def faults_table(self) -> str:
        by_name = collections.defaultdict(list)
        for played in self.record.rounds:
            by_name[played.name].append(played.number)
        failures = collections.Counter(
            during.name for call in self.record.calls.values()
            if has_failed(call) and (during := self.record.round_at(call.begin)))
        slowest = {during.number: span
                   for span, *_ in sorted(self.record.echoes, key=lambda echo: echo.span.seconds)
                   if (during := round_of(self.record, span))}
        rows = []
        for name, numbers in sorted(by_name.items()):
            counts = collections.Counter(found.rule + " (undecided)" * found.stalled
                                         for n in numbers for found in self.by_round.get(n, ()))
            rows.append((name, ", ".join(self._gap_text(self.longest.get(n)) for n in numbers),
                         ", ".join(self._gap_text(slowest.get(n)) for n in numbers),
                         failures[name],
                         ", ".join(f"{count} {rule}" for rule, count in counts.items())))
        return table(("fault", "longest gap of each round, s", "slowest echo through a link, s",
                      "failed calls", "violations"), rows)

    def _gap_text(self, gap: Span | None) -> str:
        if gap is None:
            return "-"
        stalled = self.record.stalled(gap)
        return f"{gap.seconds:.2f}" + (f" (stalled {stalled:.2f})" if stalled else "")

    def goals_table(self) -> str:
        counts = collections.Counter(found.rule for found in self.violations if not found.stalled)

        def longest(goal: float) -> str:
            spans = [self.longest[played.number] for played in self.record.rounds
                     if (own := goal_of(played)) and played.number in self.longest
                     and (own > LINK_GAP_SECONDS) == (goal > LINK_GAP_SECONDS)]
            return self._gap_text(max(spans, key=lambda span: span.seconds) if spans else None)
        return table(("", "found", "goal"), (
            ("acknowledged messages lost or given twice", counts["lost"] + counts["twice"], 0),
            ("agents that end, and pairs of agents that stay deaf",
             counts["ended"] + counts["deaf"], 0),
            ("messages out of order", counts["order"], 0),
            ('errors that say "not delivered" of a delivered message',
             counts["untrue"], 0),
            ("longest gap after one fault, where a working way exists, s", longest(GAP_SECONDS),
             GAP_SECONDS),
            ("longest gap when one fabric link dies, s", longest(LINK_GAP_SECONDS),
             LINK_GAP_SECONDS),
            ("outages of over 5 s with all checks green", counts["unnoticed"], 0)))

    def pubsub_coverage(self) -> str:
        return coverage(PubSub(self.record).counts)

    def lists_coverage(self) -> str:
        return rules_lists.coverage(self.record)

    def summary(self) -> str:
        record, undecided = self.record, sum(found.stalled for found in self.violations)
        succeeded = sum(call.outcome == "ok" for call in record.calls.values())
        stall = max((span.seconds for span in record.stalls), default=0.0)
        return (f"seed {record.seed}: {len(record.rounds)} rounds, {len(record.calls)} calls, "
                f"{succeeded} succeeded; {len(record.echoes)} echoes through links, "
                f"{sum(echo.outcome == 'ok' for echo in record.echoes)} succeeded; "
                f"longest stall of the machine {stall:.2f} s; "
                f"{len(self.violations) - undecided} violations, {undecided} undecided")
