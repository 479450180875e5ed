# SPDX-License-Identifier: BSD-3-Clause
"""An answer that means "there is no other provider" is true, and healthy routers give one."""
from __future__ import annotations

import itertools
import math
import re
from collections.abc import Iterator

from lab.site import SHARED

from .agents import Agent
from .faults import GAP_SECONDS
from .record import Call, Process, Record, Span
from .rules_delivery import KNOWN_SECONDS, about, explains_timeout, has_failed
from .violation import Outages, Violation, damages
from .ways import Damage

NO_PROVIDER = re.compile("unknown capability|no available provider|NoProvider")
LOG_SECONDS = 0.1  # a log line may be written this long after its event


def lapses_of(process: Process) -> list[Span]:
    """The times in which the agent had lost its registration."""
    return [Span(at, next((later for later, state in process.states
                           if later > at and state.startswith("registered")), math.inf))
            for at, state in process.states if state.startswith(("lost", "not registered"))]


class Providers:
    """Which providers an answer must cover."""

    def __init__(self, record: Record) -> None:
        self._record, self._outages = record, Outages(record)
        self._written_off: dict[tuple[str, str], list[Span]] = {}
        self._excuses: dict[tuple[tuple[str, ...], Process], list[Span]] = {}

    def due(self, call: Call) -> list[Process]:
        """Those that ran throughout the call, had been registered for 1 s, and whose router the
        caller's router had not declared failed or seen leave."""
        return [each for each in self._record.processes_of(call.to)
                if each is not call.sender and not each.may_fail
                and each.opened + KNOWN_SECONDS < call.begin
                and call.end < min(each.draining, each.closing, each.ended)
                and not any(map(call.span.overlaps, self._excuses_of(call.sender.agent, each)))]

    def _excuses_of(self, caller: Agent, provider: Process) -> list[Span]:
        """The record does not say which of its routers an agent uses, so each one counts."""
        if (key := (caller.routers, provider)) not in self._excuses:
            absences = self._outages.of(provider) + provider.drains + provider.absences
            absences += lapses_of(provider)
            pairs = itertools.product(self._routers_of(caller), self._routers_of(provider.agent))
            self._excuses[key] = [Span(begin, end + KNOWN_SECONDS) for begin, end in absences] + [
                span for pair in pairs for span in self.written_off(*pair)]
        return self._excuses[key]

    def _routers_of(self, agent: Agent) -> list[str]:
        if SHARED in agent.routers:
            return [f"r{number + 1}" for number in range(self._record.roster.routers)]
        return [f"r{address.rpartition('.')[2]}" for address in agent.routers]

    def written_off(self, router: str, peer: str) -> list[Span]:
        """The times in which a router did not have to wait for a peer: it had declared it failed or
        seen it leave, or it had started during a fault that kept them from meeting."""
        if (router, peer) not in self._written_off:
            changes = [each for each in self._record.memberships[router]
                       if router != peer and each.peer in (peer, None)]
            ends = [*(each.at for each in changes[1:]), math.inf]
            self._written_off[router, peer] = [
                Span(each.at - each.delay - LOG_SECONDS, end) for each, end in zip(changes, ends)
                if not each.is_alive and (each.peer or self._were_apart(router, peer, each.at))]
        return self._written_off[router, peer]

    def _were_apart(self, router: str, peer: str, at: float) -> bool:
        own, other = int(router[1:]), int(peer[1:])
        return any(span.begin <= at <= span.end and (
            other in one.down or {own, other} & {*one.no_management, *one.not_joined})
            for span, each in damages(self._record) for one in each)


def short_lists(record: Record) -> Iterator[Violation]:
    providers = Providers(record)
    for call in record.calls.values():
        if call.listed is not None and (missing := [
                each.name for each in providers.due(call) if each.agent.name not in call.listed]):
            yield about(call, "short list", f"succeeded with {len(call.listed)} providers, but "
                        f"without {len(missing)} live ones, such as {missing[0]}",
                        record.stalled(Span(call.begin - KNOWN_SECONDS, call.end)) > KNOWN_SECONDS)


def denied(record: Record) -> Iterator[Violation]:
    providers = Providers(record)
    for call in record.calls.values():
        if (call.to not in record.roster.agents and has_failed(call)
                and NO_PROVIDER.search(call.error) and (due := providers.due(call))):
            yield about(call, "denied", f"was told that there is no provider, although "
                        f"{due[0].name} was alive: {call.error}")


def may_stay_undecided(damage: Damage) -> bool:
    """Whether routers may lack evidence of each other, without declaring each other failed."""
    return bool(damage.no_links or damage.no_management or damage.not_joined or damage.starved)


def unavailable(record: Record) -> Iterator[Violation]:
    """A dead or hung router is declared failed before the timeout, so it fails no listing."""
    providers, outages = Providers(record), Outages(record)
    undecided = [Span(span.begin, span.end + GAP_SECONDS) for span, each in damages(record)
                 if any(map(may_stay_undecided, each))]
    for call in record.calls.values():
        if not call.is_listing or call.sender.may_fail or call.sender.closing <= call.end:
            continue
        unanswered = [each for each in providers.due(call)
                      if not call.listed.get(each.agent.name, True)] if call.listed else []
        if not unanswered and not has_failed(call):
            continue
        causes = undecided + [span for process in (call.sender, *unanswered)
                              for span in outages.of(process)]
        if not explains_timeout(causes, call):
            yield about(call, "unavailable", f"got no reply from {unanswered[0].name}" if unanswered
                        else f"failed after {call.span.seconds:.2f} s: {call.error}",
                        explains_timeout(causes + record.stalls, call))


def coverage(record: Record) -> str:
    providers = Providers(record)
    calls = [call for call in record.calls.values() if call.is_listing]
    due = [len(providers.due(call)) for call in calls if call.listed is not None]
    return (f"lists: {len(due)} of {len(calls)} calls of providers() and gather() succeeded; "
            f"{sum(map(bool, due))} had to cover {sum(due)} providers")


RULES = (short_lists, denied, unavailable)
