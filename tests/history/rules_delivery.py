# SPDX-License-Identifier: BSD-3-Clause
"""The contract of routing/agent-protocol.md, checked on the calls of a record."""
from __future__ import annotations

import collections
import itertools
import re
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
UNREACHABLE_SECONDS = 30.0  # and with a provider whose router is unreachable
UNHEARD_SECONDS = 0.8  # a close takes at least so long if no router confirms the deregistration
UNSETTLED_SECONDS = 2.5  # routers are unsettled for so long after one has returned to service
NEWS_SECONDS = 2.0  # a search after a move asks about so much time before its message
UNVOUCHED = re.compile("all providers; the message may have arrived|know its earlier providers")
# In a router's log: the next process to be ready has the sessions, even if there are none.
RESTORED = re.compile(r" \d+ agents (loaded|are still registered)|a new process is taking over")
WITHOUT_DEADLINE = ("endless", "plain-send", "bare-send")  # progress restarts their timeouts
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


def is_taken_for_delivered(record: Record, call: Call) -> bool:
    """A plain send has no outcome of its own. Its loss is due to be reported when the sender
    closes, or after its timeout, which the ACKs of earlier messages may restart."""
    if call.kind != "plain-send" or call.outcome != "accepted":
        return call.outcome == "ok"
    waited = Span(call.end, min(call.sender.ended, record.end))
    return (call.sender.unread is not None
            or waited.seconds - record.stalled(waited) > 2 * call.timeout + LATE_SECONDS)


def had_no_time(record: Record, begin: float, end: float) -> bool:
    waited = Span(begin, max(begin, end))
    return waited.seconds - record.stalled(waited) < UNREAD_SECONDS


def lost(record: Record) -> Iterator[Violation]:
    """A receiver that closes must count what it has not read, and one that crashes may lose it.
    A stall may delay the reading, but excuses no loss at a receiver that had the time."""
    counted: collections.Counter[Process] = collections.Counter()
    for call in record.calls.values():
        if call.arrivals or not is_taken_for_delivered(record, call):
            continue
        acked_by = call.end if call.outcome == "ok" else call.end + call.timeout
        receivers = [each for each in record.processes_of(call.to) if call.is_one_way
                     and each.opening < acked_by and call.begin < each.ended]
        if closed := [each for each in receivers if counted[each] < (each.unread or 0)
                      and (not each.reads_at_once or had_no_time(record, acked_by, each.closing))]:
            counted[min(closed, key=lambda each: each.ended)] += 1
            continue
        ends = [min(each.ended, record.end) for each in receivers if each.unread is None
                and (not each.reads_at_once or each.closing < each.ended)]
        unread = Span(acked_by, max(acked_by, min(ends, default=acked_by)))
        if not ends or not had_no_time(record, acked_by, min(ends)):
            yield about(call, "lost", f"was {'acknowledged' if call.outcome == 'ok' else 'sent'}, "
                        "but no program got it, and nobody reported that")
        elif unread.seconds >= UNREAD_SECONDS:
            yield about(call, "unread", f"was still unread after {unread.seconds:.1f} s, when its "
                        "receiver ended", stalled=True)


def twice(record: Record) -> Iterator[Violation]:
    for call in record.calls.values():
        if len(call.arrivals) < 2 or call.kind == "bare-send":  # the network may copy a datagram
            continue
        counts = collections.Counter(arrival.process for arrival in call.arrivals)
        for process, count in counts.items():
            if count > 1:
                yield about(call, "twice", f"reached {process.name} twice")
        if call.kind in ("all", "gather"):
            continue
        if not call.is_post and len(counts) > call.retries + 1:
            yield about(call, "twice", f"reached {len(counts)} processes, although its caller "
                        f"allowed {call.retries or 'no'} retries")
            continue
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


def misrouted(record: Record) -> Iterator[Violation]:
    """An agent that only subscribes to a name is no provider of it."""
    agents = record.roster.agents
    for call in record.calls.values():
        names = [*(call.listed or ()), *(each.process.agent.name for each in call.arrivals)]
        for name in dict.fromkeys(names) if call.kind != "all" else ():
            if agents[name].topic == call.to != agents[name].capability:
                yield about(call, "misrouted", f"took the subscriber {name} for a provider")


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
    """A conversation may go to another provider after a failed call, or in a long outage."""
    revoked, wayless = revocations(record), Outages(record)
    for calls in conversations(record):
        failures = [call.span for call in calls
                    if call.outcome not in ("ok", "accepted") or call.may_have_left_silent_provider]
        for before, call in itertools.pairwise(each for each in calls if each.arrivals):
            left, came = max(before.arrivals, key=time_of), min(call.arrivals, key=time_of)
            span = Span(before.begin, came.at)
            if (came.process.agent != left.process.agent and len(before.arrivals) == 1
                    and not any(span.overlaps(Span(begin + UNREACHABLE_SECONDS, end))
                                for begin, end in wayless[left.process.agent.name]
                                if end > begin + UNREACHABLE_SECONDS)
                    and came.at < min(left.process.handover, left.process.closing,
                                      left.process.ended)
                    and not any(map(span.overlaps, failures + revoked))):
                yield about(call, "strayed", f"went to {came.process.name}, although "
                            f"{left.process.name} had the conversation and was alive")


def hung(record: Record) -> Iterator[Violation]:
    for call in record.calls.values():
        late = Span(call.begin + call.timeout, min(call.end, call.sender.ended, record.end))
        if late.seconds > LATE_SECONDS and call.kind not in WITHOUT_DEADLINE:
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


def may_be_unread(record: Record, call: Call) -> bool:
    """A message of an unsure batch may be among those that a closing receiver has counted."""
    return call.outcome == "unsure" and any(
        each.unread and call.span.overlaps(Span(each.closing - UNREAD_SECONDS, each.ended))
        for each in record.processes_of(call.to))


def used_up_retries(record: Record, call: Call) -> bool:
    """Whether more providers have crashed that may have had the message than it has retries. Its
    outcome is then unknown. That is no excuse if it has reached a provider that still runs."""
    if call.is_post or call.outcome == "undelivered" or any(
            call.end < each.process.ended for each in call.arrivals):
        return False
    since = call.begin - SILENT_SECONDS
    return call.retries < sum(since < each.ended <= min(call.end, each.closing)
                              for each in record.processes_of(call.to))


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


def starts_without_sessions(record: Record) -> Iterator[float]:
    """The first process of a router has no sessions, although it loads its new store."""
    has_sessions: dict[str, bool] = {}
    for router, at, text in record.log_lines():
        if " ready: " in text:
            if not has_sessions.get(router):
                yield at
            has_sessions[router] = False
        elif router in has_sessions and RESTORED.search(text):
            has_sessions[router] = True


def lost_its_witness(record: Record, call: Call) -> bool:
    """The contract lets a search fail if a router has started without its sessions since."""
    return call.outcome == "failed" and bool(UNVOUCHED.search(call.error)) and any(
        call.begin - NEWS_SECONDS < at < call.end for at in starts_without_sessions(record))


def met_restored_session(record: Record, call: Call) -> bool:
    """A router that returns may briefly list a provider that has exited in the same round.
    Planned work has no such excuse."""
    starts = [at for _, at, text in record.log_lines()
              if " ready: " in text and call.begin - UNSETTLED_SECONDS < at < call.end
              and not ((played := record.round_at(at)) and played.is_routine)]
    return not call.arrivals and any(
        each.ended < at and record.round_at(each.ended) is record.round_at(at)
        for at in starts for each in record.processes_of(call.to))


def lost_its_acks(record: Record, call: Call) -> bool:
    """A receiver may close while a fault keeps its last ACKs from the sender."""
    return call.is_one_way and any(
        process.ended <= call.end and (played := record.round_at(process.ended))
        and not played.is_routine for _, process, _ in call.arrivals)


def met_exit_in_outage(record: Record, call: Call) -> bool:
    """A fault has kept the call from all providers, but its caller cannot show that for one which
    has exited meanwhile."""
    return not call.arrivals and any(
        call.begin < each.ended <= call.end and (played := record.round_at(each.ended))
        and not played.is_routine for each in record.processes_of(call.to))


def may_stay_unknown(record: Record, call: Call) -> bool:
    """The contract's cases in which a call fails although no provider has crashed."""
    return lost_its_witness(record, call) or (
        call.outcome in ("failed", "unsure") and not call.is_post and not call.retries
        and (lost_its_acks(record, call) or met_restored_session(record, call)
             or met_exit_in_outage(record, call)))


def failed(record: Record) -> Iterator[Violation]:
    """A call to a living agent is tried until its timeout, and succeeds over a working way."""
    wayless, revoked = Outages(record), revocations(record)
    for call in record.calls.values():
        if (not has_failed(call) or call.sender.may_fail or call.kind in MEANT_TO_FAIL
                or call.sender.closing <= call.end or call.is_listing
                or lacked_receiver(record, call) or may_be_unread(record, call)):
            continue
        ends = (call.sender.agent, *record.agents_of(call.to))
        outages = [span for agent in ends for span in wayless[agent.name]]
        if call.span.seconds < call.timeout - 0.1:
            if any(map(call.span.overlaps, revoked)) and any(
                    agent.tenant == REVOKED_TENANT for agent in ends):
                continue  # a removed agent does not exist
            if used_up_retries(record, call) or may_stay_unknown(record, call):
                continue
            yield about(call, "gave up", f"failed after {call.span.seconds:.2f} s, although its "
                        f"destination was alive: {call.error}")
        elif not (call.kind == "stuck" or explains_timeout(outages, call)
                  or never_settled(record, call)):
            yield about(call, "timeout", f"failed, although a working way existed: {call.error}",
                        explains_timeout(record.stalls + outages, call))


RULES = (lost, twice, damaged, leaked, intruded, misrouted, untold, untrue, order, strayed, hung,
         failed)
