# SPDX-License-Identifier: BSD-3-Clause
"""The guarantees of routing/pubsub-protocol.md, checked for each message and each subscriber."""
from __future__ import annotations

import bisect
import collections
import enum
import itertools
import math
from collections.abc import Mapping
from typing import NamedTuple

from .faults import NO_FAULT
from .record import Call, Process, Record, Span
from .rules_delivery import KNOWN_SECONDS, about
from .violation import Outages, Violation, damages
from .ways import Damage

SETTLE_SECONDS = 10.0  # of connectivity, after which a missing message counts as lost
REPORT_SECONDS = 45.0  # a later count of missed messages is probably not about this message
NOTICE_SECONDS = 45.0  # from a repair until an outage notice; routers may have to reconnect first
TOLD_SECONDS = 0.5  # after a successful flush, a subscriber that closes must know of a loss
LEFT_BEHIND_SECONDS = 2.0  # how long a publisher waits for a subscriber that makes no progress


class Verdict(enum.Enum):
    """What became of one message for one subscriber that was running when it was published."""
    DELIVERED = "delivered"
    NOTIFIED = "subscriber notified"
    WARNED = "outage notice"
    REPORTED = "publisher notified"
    SILENT = "lost silently"
    EXITED = "either end exited"
    UNKNOWN_OFFER = "offer unknown"


UNCHECKED = (Verdict.EXITED, Verdict.UNKNOWN_OFFER)


def coverage(counts: Mapping[Verdict, int]) -> str:
    total = sum(counts.values())
    checked = total - sum(counts.get(verdict, 0) for verdict in UNCHECKED)
    details = ", ".join(f"{each.value} {counts[each]}" for each in Verdict if counts.get(each))
    return (f"pub/sub: checked {checked} of {total} copies ({checked / total:.2%}); {details}"
            if total else "pub/sub: no messages")


def is_reported(call: Call) -> bool:
    """Whether the first flush or close after the message has failed."""
    for span, error in call.sender.flushes:
        if error and call.begin <= span.end:
            return True
        if span.begin >= call.end:
            break
    return False


class Loss(NamedTuple):
    """Consecutive missing messages that no later message of their publisher accounts for."""
    calls: list[Call]
    is_skipped: bool  # the next message has been delivered
    due: list[Call]  # those that are a violation without a notice

    @property
    def at(self) -> float:
        return (self.due or self.calls)[-1].begin


class Notices:
    """The losses that a subscriber has counted, but that no later message has attributed to a
    publisher. Each of them can account for only one missing message."""

    def __init__(self, subscriber: Process) -> None:
        self._times = [*subscriber.missed]
        previous: dict[Process, float] = {}
        for call in subscriber.received if subscriber.gaps else ():
            if call in subscriber.gaps:  # it was counted at some time since the previous message
                at, count = subscriber.gaps[call]
                self._remove(Span(previous.get(call.sender, call.sender.opening), at), count)
            previous[call.sender] = call.begin

    def _remove(self, span: Span, count: int) -> None:
        first = bisect.bisect_left(self._times, span.begin)
        del self._times[first:min(first + count, bisect.bisect(self._times, span.end))]

    def _take(self, loss: Loss, within: float = math.inf) -> bool:
        """Uses up the first notice after the messages were published. Its count may be too low."""
        at = next((time for time in self._times if loss.at <= time < loss.at + within), None)
        if at is not None:
            self._remove(Span(at, at), len(loss.calls))
        return at is not None

    def assign(self, losses: list[Loss]) -> list[tuple[Loss, bool]]:
        """Whether each loss has a notice. A count names no publisher, so it goes to the latest loss
        before it, and preferably to a recent one that needs it."""
        timely = [(loss, bool(loss.due) and self._take(loss, REPORT_SECONDS))
                  for loss in sorted(losses, key=lambda loss: -loss.at)]
        return [(loss, is_notified or self._take(loss)) for loss, is_notified in timely]


def refusals_of(process: Process) -> list[Span]:
    """The times during which no router accepted the agent, for example without its secret."""
    return [Span(at, min((later for later, state in process.states
                          if later > at and state == "registered"), default=math.inf))
            for at, state in process.states if state == "lost: unauthorised"]


class PubSub:
    """The verdicts and violations of a record. With `goals`, each loss needs a cause."""

    def __init__(self, record: Record, goals: bool = True) -> None:
        self.counts: collections.Counter[Verdict] = collections.Counter()
        self.violations: list[Violation] = []
        self._record, self._goals, self._outages = record, goals, Outages(record)
        feeds: dict[str, dict[Process, list[Call]]] = collections.defaultdict(dict)
        for process in record.processes.values():
            for call in process.calls:
                if call.outcome == "sent":
                    feeds[call.to].setdefault(process, []).append(call)
            self._check_flushes(process)
            self._check_outage_notices(process)
        for name, by_publisher in feeds.items():
            for subscriber in record.subscribers_of(name):
                self._check_subscriber(subscriber, [feed for publisher, feed in by_publisher.items()
                                                    if publisher is not subscriber])

    def _check_subscriber(self, subscriber: Process, feeds: list[list[Call]]) -> None:
        places = {call: place for place, call in enumerate(dict.fromkeys(subscriber.received))}
        losses: list[Loss] = []
        absent = 0
        for feed in feeds:
            missing: list[Call] = []
            received = [call for call in feed if call in places]
            self.counts[Verdict.DELIVERED] += len(received)
            for call in feed if len(received) < len(feed) else ():
                if call in places and missing:
                    # A subscriber may learn only later that it has missed the start of a feed.
                    if call is received[0] and subscriber.gaps.keys().isdisjoint(received):
                        losses.append(self._loss(missing, subscriber, is_skipped=True))
                    else:
                        is_notified = call in subscriber.gaps or call is received[0]
                        self._settle(missing, subscriber, is_notified, is_skipped=True)
                    missing = []
                elif call not in places and call.begin < subscriber.ended:
                    # A message may wait in the publisher's queue until after the offer.
                    absent += subscriber.opening < call.end + SETTLE_SECONDS
                    missing += [call] * (subscriber.opened < call.begin)
            if missing:
                losses.append(self._loss(missing, subscriber, is_skipped=False))
            for before, call in itertools.pairwise(received):
                if places[call] < places[before]:
                    self.violations.append(
                        about(call, "order", f"reached {subscriber.name} before {before.label}"))
        for loss, is_notified in Notices(subscriber).assign(losses):
            self._settle(loss.calls, subscriber, is_notified, loss.is_skipped)
        if len(subscriber.missed) > absent:
            self.violations.append(Violation(
                "false notice", Span(subscriber.missed[absent], subscriber.missed[-1]),
                (subscriber.agent.name,), f"{subscriber.name} counts {len(subscriber.missed)} "
                f"missed messages, but lacks only {absent} since its start"))

    def _loss(self, missing: list[Call], subscriber: Process, is_skipped: bool) -> Loss:
        return Loss(missing, is_skipped, [
            call for call in missing
            if not is_reported(call) and self._excuse(call, subscriber, is_skipped) is None])

    def _settle(self, missing: list[Call], subscriber: Process, is_notified: bool,
                is_skipped: bool = False) -> None:
        """`missing` are consecutive messages. `is_skipped`: the next one has been delivered."""
        lost = collections.defaultdict(list)
        for call in missing:
            excuse = self._excuse(call, subscriber, is_skipped)
            verdict = (Verdict.NOTIFIED if is_notified else Verdict.REPORTED if is_reported(call)
                       else excuse or Verdict.SILENT)
            self.counts[verdict] += 1
            if verdict is Verdict.SILENT:
                lost["silent loss"].append(call)
            elif self._goals and self._was_repairable(call, subscriber):
                lost["left out"].append(call)
        self.violations += (
            about(calls[0], rule, f"and {len(calls) - 1} more did not reach {subscriber.name}")
            ._replace(agents=(calls[0].sender.agent.name, subscriber.agent.name))
            for rule, calls in lost.items())

    def _excuse(self, call: Call, subscriber: Process, is_skipped: bool) -> Verdict | None:
        """Why a missing message need not be counted, or cannot be checked."""
        publisher = call.sender
        outages = self._outages.of(publisher) + self._outages.of(subscriber) + self._record.stalls
        if Span(subscriber.opened, call.begin).seconds_without(outages) < KNOWN_SECONDS:
            return Verdict.UNKNOWN_OFFER
        if self._is_warned(call, subscriber, is_skipped):
            return Verdict.WARNED
        flushed = min((span.end for span, error in publisher.flushes
                       if span.begin >= call.end and not error), default=math.inf)
        if flushed + TOLD_SECONDS < subscriber.closing <= subscriber.ended < math.inf and not any(
                map(Span(call.begin, subscriber.ended).overlaps, outages)):
            return None  # a subscriber that closes is told of an outage that still lasts
        end = min(subscriber.closing, subscriber.ended, self._record.end,
                  math.inf if flushed < math.inf else publisher.ended)
        if not is_skipped and Span(call.end, end).seconds_without(outages) < SETTLE_SECONDS:
            return Verdict.EXITED
        return None

    def _is_warned(self, call: Call, subscriber: Process, is_skipped: bool) -> bool:
        """Whether an outage notice has followed the fault. It does not replace the count of a gap
        between two delivered messages."""
        played = self._record.round_at(call.begin)
        end = max(call.end, played.repaired if played else 0.0) + NOTICE_SECONDS
        return any(call.begin <= at < end for at in subscriber.outage_notices) and not (
            is_skipped and any(each.sender is call.sender and each.begin < call.begin
                               for each in subscriber.received))

    def _check_outage_notices(self, subscriber: Process) -> None:
        """A fault explains a notice unless it is routine, or ended long before the agent began."""
        if not (self._goals and subscriber.outage_notices):
            return
        causes = self._outages.of(subscriber) + [
            played.span for played in self._record.rounds if not played.is_routine]
        for at in subscriber.outage_notices:
            before = Span(max(at - NOTICE_SECONDS, subscriber.opening - SETTLE_SECONDS), at)
            if (self._record.round_at(at) and self._record.stalled(before) < 1.0
                    and not any(map(before.overlaps, causes))):
                self.violations.append(Violation(
                    "false notice", before, (subscriber.agent.name,),
                    f"{subscriber.name} got an outage notice without a fault"))

    def _was_repairable(self, call: Call, subscriber: Process) -> bool:
        """Whether both ends ran without an outage for as long as a repair may take. A failover is
        an outage, while packet loss and a narrow path are not. Routers send no copies to a
        subscriber that an operator has drained."""
        played, publisher = self._record.round_at(call.begin), call.sender
        if played is None:
            return False
        span = Span(call.begin, call.end + LEFT_BEHIND_SECONDS)
        if (subscriber.opened + KNOWN_SECONDS >= span.begin
                or span.end >= min(subscriber.closing, subscriber.ended)
                or any(stall.seconds >= LEFT_BEHIND_SECONDS and stall.overlaps(span)
                       for stall in self._record.stalls)):
            return False
        if played.name == NO_FAULT:
            return span.end < played.repaired
        outages = publisher.outages + subscriber.outages + subscriber.drains + [
            during for during, each in damages(self._record) if sum(each, Damage()) != Damage()]
        outages += refusals_of(publisher) + refusals_of(subscriber)
        repairing = Span(call.begin, call.end + SETTLE_SECONDS)
        return (span.end < min(publisher.ended, self._record.end)
                and not any(each.overlaps(repairing) for each in outages))

    def _check_flushes(self, publisher: Process) -> None:
        """An error does not name its message, so this is for processes that only publish.
        A dead subscriber is no cause for an error, nor is a failover."""
        calls = publisher.calls
        if not calls or publisher.agent.offers or any(call.kind != "all" for call in calls):
            return
        for span, error in (flush for flush in publisher.flushes if flush.error):
            live = [process for name in {call.to for call in calls}
                    for process in self._record.subscribers_of(name) if span.end < process.ended]
            sending = Span(calls[0].begin, span.end)
            if not any(outage.overlaps(sending) for process in (publisher, *live)
                       for outage in self._outages.of(process)):
                self.violations.append(Violation(
                    "false failure", sending, (publisher.agent.name,), f"a flush or close of "
                    f"{publisher.name} failed, although all subscribers were reachable: {error}"))
