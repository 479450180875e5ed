# SPDX-License-Identifier: BSD-3-Clause
"""Green means that messages pass, and red means that something is wrong."""
from __future__ import annotations

import math
from collections.abc import Iterator

from .faults import NO_FAULT
from .record import LINGERING, Record, Span
from .rules_service import silences
from .violation import Violation, damages

OUTAGE_SECONDS = 5.0
POLL_SECONDS = 1.5  # until each router has been asked again
GREEN_SECONDS = 30.0  # after a repair
LINGERING_SLACK_SECONDS = 15.0
STALL_SECONDS = 0.25  # after a longer stall, routers may be right to warn
# The findings and checks that say that a router or its disk was late. A stall excuses no other.
OF_LATENESS = {"worker_hangs", "overloaded", "frames_missed", "path_down", "path_untested",
               "path_partial", "router_unreachable", "cut_off", "port_deaf", "two_masters",
               "member_failed", "router_alone", "no_route_session", "store_fails", "check",
               "/readyz", "cluster check"}


def unnoticed(record: Record) -> Iterator[Violation]:
    """Some check must be red while the outage lasts, at the latest soon after its fifth second."""
    red = [each.span for each in record.health if each.red]
    if record.roster.routers == 1:  # without a peer, these look like faults of the agents
        red += [span for span, each in damages(record)
                if any(one.no_edge or one.no_secret for one in each)]
    for silence in silences(record):
        begin, end = silence.span
        due = Span(begin, begin + OUTAGE_SECONDS + POLL_SECONDS)
        if end - begin > OUTAGE_SECONDS and not any(map(due.overlaps, red)):
            yield silence.violation(record, "unnoticed", OUTAGE_SECONDS, "with all checks green")


def false_alarms(record: Record) -> Iterator[Violation]:
    """No check may warn unless a fault lasts, or has just ended."""
    faults = [Span(played.begin, played.repaired) for played in record.rounds
              if played.name != NO_FAULT]
    stalls = [stall for stall in record.stalls if stall.seconds > STALL_SECONDS]
    for health in record.health:
        played = record.round_at(health.span.begin)
        if not health.problems or played is None:
            continue
        memory = (GREEN_SECONDS if health.red else
                  min(LINGERING[code] for code in health.problems) + LINGERING_SLACK_SECONDS)
        # A round begins only when all checks are green, or when the time for that has passed.
        since = played.begin if health.red and played.name == NO_FAULT else -math.inf
        recent = Span(health.span.begin - memory, health.span.end)
        if not any(map(Span(max(since, recent.begin), recent.end).overlaps, faults)):
            yield Violation("false alarm", health.span, (),
                            f"{health.router} says: {health.problems}",
                            health.problems.keys() <= OF_LATENESS
                            and any(map(recent.overlaps, stalls)))


def unwatched(record: Record) -> Iterator[Violation]:
    """A record without calls, pings or checks would keep all other rules."""
    missing = [name for name, there in (
        ("round", record.rounds), ("check", record.health), ("ping", any(record.pings.values())),
        ("successful call", any(call.outcome == "ok" for call in record.calls.values())))
        if not there]
    if missing:
        yield Violation("empty", Span(record.end, record.end), (),
                        f"the record has no {', no '.join(missing)}")


RULES = (unnoticed, false_alarms, unwatched)
