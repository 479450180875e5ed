# SPDX-License-Identifier: BSD-3-Clause
"""The contract of routing/agent-protocol.md, checked on the calls of a record."""
from __future__ import annotations

import collections
import itertools
from collections.abc import Iterable, Iterator

from .faults import GAP_SECONDS, NO_FAULT
from .record import Arrival, Call, Process, Record, Span
from .violation import Outages, Violation, damages, revocations
from .ways import REVOKED_TENANT

UNREAD_SECONDS = 2.0  # a process that ends may not have read the messages of this time
KNOWN_SECONDS = 1.0  # all routers know of a new process after this time
LATE_SECONDS = 2.0  # a call may return so long after its timeout
SILENT_SECONDS = 3.5  # routers may select a provider for so long after its host has gone silent
CONVERSATION_SECONDS = 35.0  # a named conversation may stay with it for so long
UNHEARD_SECONDS = 0.8  # a close takes at least so long if no router confirms the deregistration
UNSETTLED_SECONDS = 2.5  # routers are unsettled for so long after one has returned to service
MEANT_TO_FAIL = ("endless", "poison")  # kinds of request: an unread stream, a crash of the provider


def about(call: Call, rule: str, text: str, stalled: bool = False) -> Violation:
    end = call.end if call.outcome else call.begin + call.timeout
    return Violation(rule, Span(call.begin, end), (call.sender.agent.name, call.to),
                     f"{call.label} {text}", stalled)


def steady(record: Record, to: str, span: Span) -> bool:
    """Whether the destination, or each provider, has had one open process for all this time."""
    return record.agents_of(to) == {
        process.agent for process in record.processes_of(to)
        if process.opened + KNOWN_SECONDS < span.begin and span.end < process.ended}


def explains_timeout(pauses: Iterable[Span], call: Call) -> bool:
    """Retransmissions back off, so a stall or outage can cost a call more time than it lasts."""
    return call.span.seconds - call.span.seconds_without(pauses) > call.timeout / 4


def lost(record: Record) -> Iterator[Violation]:
    """The contract lets a receiver that ends lose what it has not read. A stall may delay the
    reading, but excuses no loss at a receiver that had the time."""
    for call in record.calls.values():
        if call.outcome != "ok" or call.arrivals:
            continue
        ends = [end for process in record.processes_of(call.to)
                if call.kind == "send" and (end := min(process.ended, record.end)) > call.begin]
        unread = Span(call.end, max(call.end, min(ends, default=call.end)))
        if not ends or unread.seconds - record.stalled(unread) >= UNREAD_SECONDS:
            yield about(call, "lost", "was acknowledged, but no program got it")
        elif unread.seconds >= UNREAD_SECONDS:
            yield about(call, "unread", f"was still unread after {unread.seconds:.1f} s, when its "
                        "receiver ended", stalled=True)


def twice(record: Record) -> Iterator[Violation]:
    for call in record.calls.values():
        if len(call.arrivals) < 2:
            continue
        counts = collections.Counter(arrival.process for arrival in call.arrivals)
        for process, count in counts.items():
            if count > 1:
                yield about(call, "twice", f"reached {process.name} twice")
        if call.kind == "all":
            continue
        if not call.kind.endswith("send") and len(counts) > call.retries + 1:
            yield about(call, "twice", f"reached {len(counts)} processes, although its caller "
                        f"allowed only {call.retries} retries")
        if call.may_have_left_silent_provider:
            continue
        for first, second in itertools.combinations(sorted(call.arrivals, key=time_of), 2):
            if first.process is not second.process and second.at < first.process.ended:
                yield about(call, "twice", f"reached {second.process.name}, although "
                            f"{first.process.name} had it and was alive")


def time_of(arrival: Arrival) -> float:
    return arrival.at


def damaged(record: Record) -> Iterator[Violation]:
    for call in record.calls.values():
        if call.outcome == "damaged" or not all(arrival.intact for arrival in call.arrivals):
            yield about(call, "damaged", "or its answer arrived with other data")


def leaked(record: Record) -> Iterator[Violation]:
    for call in record.calls.values():
        if call.forbidden and call.arrivals:
            yield about(call, "leaked", "passed the drop policy")


def intruded(record: Record) -> Iterator[Violation]:
    for call in record.calls.values():
        if call.barred and call.arrivals:
            yield about(call, "intruded", "passed the access rule")


def untold(record: Record) -> Iterator[Violation]:
    """Without a fault, a caller learns of a refusal before its timeout."""
    for call in record.calls.values():
        played = record.round_at(call.begin)
        if ((call.forbidden or call.barred) and call.outcome and played is not None
                and played.name == NO_FAULT and call.begin + UNREAD_SECONDS < played.repaired
                and call.span.seconds >= call.timeout - 0.1 and steady(record, call.to, call.span)):
            yield about(call, "untold", f"had to be refused, but timed out: {call.error}",
                        explains_timeout(record.stalls, call))


def untrue(record: Record) -> Iterator[Violation]:
    for call in record.calls.values():
        if call.outcome == "undelivered" and call.arrivals:
            yield about(call, "untrue", f"reached {call.arrivals[0].process.name}, but its error "
                        f"says that it was not delivered: {call.error}")


def conversations(record: Record) -> list[list[Call]]:
    """The calls of each named conversation, as they were made."""
    found: dict[tuple[Process, str, int], list[Call]] = collections.defaultdict(list)
    for call in record.calls.values():
        if call.conversation:
            found[call.sender, call.to, call.conversation].append(call)
    return [sorted(calls, key=lambda call: call.number) for calls in found.values()]


def order(record: Record) -> Iterator[Violation]:
    for calls in conversations(record):
        latest: dict[Process, tuple[float, Call]] = {}  # the last arrival of the earlier calls
        for call in calls:
            for at, process, _ in call.arrivals:
                earlier_at, earlier = latest.get(process, (at, call))
                if at >= earlier_at:
                    latest[process] = at, call
                elif earlier.kind == "send" or len(earlier.arrivals) == 1:  # no repeated request
                    yield about(call, "order", f"reached {process.name} before {earlier.label}")


def strayed(record: Record) -> Iterator[Violation]:
    """After a call has failed, its conversation may go to another provider."""
    revoked = revocations(record)
    for calls in conversations(record):
        failures = [call.span for call in calls
                    if call.outcome != "ok" or call.may_have_left_silent_provider]
        for before, call in itertools.pairwise(each for each in calls if each.arrivals):
            left, came = max(before.arrivals, key=time_of), min(call.arrivals, key=time_of)
            span = Span(before.begin, came.at)
            if (came.process.agent != left.process.agent and len(before.arrivals) == 1
                    and came.at < min(left.process.handover, left.process.closing,
                                      left.process.ended)
                    and not any(map(span.overlaps, failures + revoked))):
                yield about(call, "strayed", f"went to {came.process.name}, although "
                            f"{left.process.name} had the conversation and was alive")


def hung(record: Record) -> Iterator[Violation]:
    for call in record.calls.values():
        late = Span(call.begin + call.timeout, min(call.end, call.sender.ended, record.end))
        if late.seconds > LATE_SECONDS and call.kind != "endless":
            yield about(call, "hung", f"was still open {late.seconds:.1f} s after its timeout",
                        late.seconds - record.stalled(late) <= LATE_SECONDS)


def has_failed(call: Call) -> bool:
    """A message of an unsure batch has failed only if it has not arrived."""
    return not (call.forbidden or call.barred) and (
        call.outcome in ("failed", "undelivered") or call.outcome == "unsure" and not call.arrivals)


def lacked_receiver(record: Record, call: Call) -> bool:
    """Whether no receiver ran throughout the call, or one that may have got it has exited."""
    processes = [each for each in record.processes_of(call.to) if each is not call.sender]
    if not any(each.opened + KNOWN_SECONDS < call.begin and call.end < min(each.closing, each.ended)
               for each in processes):
        return True
    if call.kind in ("stream", "paced") and any(
            min(each.closing, each.ended) <= call.end for _, each, _ in call.arrivals):
        return True  # a request is not retried once a part of its reply has arrived
    since = call.begin - (CONVERSATION_SECONDS if call.conversation else SILENT_SECONDS)
    return any(since < each.ended < call.end and went_silent(record, each) for each in processes)


def used_up_retries(record: Record, call: Call) -> bool:
    """Whether more providers have crashed that may have had the request than it has retries."""
    since = call.begin - SILENT_SECONDS
    return not call.kind.endswith("send") and call.retries < sum(
        since < each.ended <= min(call.end, each.closing) for each in record.processes_of(call.to))


def went_silent(record: Record, process: Process) -> bool:
    """Whether it has exited without a router learning of that. One that closes must find a router
    if it has connectivity."""
    if process.closing <= process.ended and not process.has_vanished:
        close = Span(process.closing, process.ended)
        return close.seconds >= UNHEARD_SECONDS and any(
            map(close.overlaps, Outages(record)[process.agent.name]))
    return process.has_vanished or any(
        span.begin - KNOWN_SECONDS <= process.ended <= span.end
        and any(one.down or one.no_edge or one.no_links or one.not_joined or one.no_secret
                for one in each) for span, each in damages(record))


def never_settled(record: Record, call: Call) -> bool:
    """The contract lets a message to a capability wait while a router keeps rejoining."""
    periods = [Span(span.begin, span.end + UNSETTLED_SECONDS) for span in record.absences]
    return (call.to not in record.roster.agents and not call.arrivals
            and call.span.seconds_without(periods) < GAP_SECONDS
            and sum(map(call.span.overlaps, periods)) > 1)


def failed(record: Record) -> Iterator[Violation]:
    """A call to a living agent is tried until its timeout, and succeeds over a working way."""
    wayless, revoked = Outages(record), revocations(record)
    for call in record.calls.values():
        if (not has_failed(call) or call.sender.may_fail or call.kind in MEANT_TO_FAIL
                or call.sender.closing <= call.end
                or lacked_receiver(record, call) or used_up_retries(record, call)):
            continue
        ends = (call.sender.agent, *record.agents_of(call.to))
        outages = [span for agent in ends for span in wayless[agent.name]]
        if call.span.seconds < call.timeout - 0.1:
            if any(map(call.span.overlaps, revoked)) and any(
                    agent.tenant == REVOKED_TENANT for agent in ends):
                continue  # a removed agent does not exist
            yield about(call, "gave up", f"failed after {call.span.seconds:.2f} s, although its "
                        f"destination was alive: {call.error}")
        elif not (call.kind == "stuck" or explains_timeout(outages, call)
                  or never_settled(record, call)):
            yield about(call, "timeout", f"failed, although a working way existed: {call.error}",
                        explains_timeout(record.stalls + outages, call))


RULES = (lost, twice, damaged, leaked, intruded, untold, untrue, order, strayed, hung, failed)
