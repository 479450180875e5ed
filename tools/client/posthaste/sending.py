# SPDX-License-Identifier: BSD-3-Clause
"""The life of acknowledged messages and requests: their order, their provider, and their end."""
from __future__ import annotations

import collections
from collections.abc import Callable, Iterable
from typing import Any

from posthaste_client import AGENT, error_name

from .delivery import (
    CALLING, EARLY, ENDED, IN_HAND, REPEAT_IF_SILENT, RESTING, WAITING, Delivery, Done, Sequence,
    ignore)
from .errors import (
    Gone, NoAnswer, PosthasteError, RateLimited, Refused, Unsupported, refusal, with_delivery)
from .frame import (
    ACKNOWLEDGE, ANSWERS, CANCEL, EXTENDED, HEADERS, INFORM, NO_PROVIDER, NUMBERS, PACKED, PART,
    PROBE, PROBE_PAYLOAD, UNKNOWN_AGENT, UNKNOWN_CAPABILITY)
from .path import Path, Paths
from .registration import Registration
from .timers import NEVER, Random
from .transmitting import Transmitter

SEQUENCES_MAX = 65_536  # then the one that has been idle for the longest time is forgotten
FRESH_SECONDS = 0.02  # most messages end so soon, and need no timer for their deadline
WATCH_SECONDS = 0.5  # between two pings to a provider that has requests in hand
SILENCE_SECONDS = 2.0  # then a request with REPEAT_IF_SILENT goes to another provider
NAME_AT_ONCE = 0.05  # seconds to the router; then a second round trip for the name is too slow
STALL_SECONDS = 0.5  # by which a timer is late if the process has stood still
AFTER_STALL_SECONDS = 1.0  # until silent agents have had their timeouts
ABSENT = (UNKNOWN_AGENT, UNKNOWN_CAPABILITY, NO_PROVIDER)


class Deliveries:
    """All messages that wait for a report or an answer. `silent` is told of a request that may go
    to another provider now, and `unheard` of a message that no provider reports."""

    def __init__(self, emit: Callable[[bytes], None], registration: Registration,
                 datagram_bytes: int, random: Random,
                 silent: Callable[[Delivery, float], None],
                 unheard: Callable[[Delivery, Path, float], None]) -> None:
        self.registration = registration
        self.random = random
        self.silent, self.unheard = silent, unheard
        self.transmitter = Transmitter(emit, registration, datagram_bytes, random, self.admit)
        self.timers = self.transmitter.timers
        self.paths = Paths()
        # By conversation and message id. Answers have the ids of the request, which another agent
        # chose; so two may have the same.
        self.open: dict[tuple[int, int], Delivery] = {}
        self.sequences: collections.OrderedDict[tuple[bytes, int], Sequence] = \
            collections.OrderedDict()
        self.message = random()
        self.unreported = 0  # messages that have not arrived, without probes
        self.unreported_bytes = 0
        self.progress = 0  # grows with each report of something new
        self.now = 0.0  # of the frame or timer that is being handled
        self.closing = False
        self.cut: Callable[[Delivery, bytes, float], bool] = lambda *_: False  # see Cutter
        self._due_at = NEVER
        self._stalled_at = -NEVER
        self._fresh: list[Delivery] = []
        self._fresh_until = NEVER
        self._idle: list[Callable[[], None]] = []

    def next_message(self, count: int = 1) -> int:
        """The first of so many message ids."""
        first = (self.message + 1) % 2**64
        self.message = (self.message + count) % 2**64
        return first

    def sequence(self, destination: bytes, addressing: int, conversation: int) -> Sequence:
        key = destination, conversation
        if (sequence := self.sequences.get(key)) is not None:
            self.sequences.move_to_end(key)
            return sequence
        for _ in range(min(2, len(self.sequences) - SEQUENCES_MAX + 1)):
            oldest, unused = self.sequences.popitem(last=False)
            if unused.open or unused.waiting:
                self.sequences[oldest] = unused
        sequence = self.sequences[key] = Sequence(destination if addressing == AGENT else b"",
                                                  self.random())
        return sequence

    # The way out.

    def enter(self, delivery: Delivery, now: float) -> None:
        """As start(), but it is neither launched nor put into its sequence."""
        key = delivery.conversation, delivery.message
        if key in self.open:
            delivery.same = self.open[key]
        self.open[key] = delivery
        if not delivery.flags & PROBE:
            self._count_unreported(delivery, 1)
        if delivery.deadline < now + FRESH_SECONDS:
            self.timers.set(delivery, delivery.deadline)
        else:
            if not self._fresh:
                self._fresh_until = now + FRESH_SECONDS
            self._fresh.append(delivery)

    def rewrite(self, pack: Delivery, data: bytes, records: int) -> None:
        """Gives a pack other records, and new ids, which no late error has."""
        del self.open[pack.conversation, pack.message]
        pack.message = self.next_message(records)
        pack.same = self.open.get((pack.conversation, pack.message))
        self.open[pack.conversation, pack.message] = pack
        self.unreported_bytes += len(data) - len(pack.data)
        pack.undivide()
        pack.data = pack.payload = data
        pack.open, pack.fragment_bytes = int(pack.may_have_arrived()), 0

    def _count_unreported(self, delivery: Delivery, more: int) -> None:
        self.unreported += more
        self.unreported_bytes += more * len(delivery.data)
        if delivery.capability and not delivery.performative:
            self.paths[delivery.destination].unreported += more

    def start(self, delivery: Delivery, now: float) -> None:
        self.enter(delivery, now)
        if delivery.sequence is None:
            self.launch(delivery, delivery.first_holder(), now)
        else:
            delivery.sequence.waiting[delivery] = None
            self.admit(delivery.sequence, now)

    def admit(self, sequence: Sequence, now: float) -> None:
        """Launches the messages whose turn it is."""
        while sequence.waiting and sequence.may_send_next():
            delivery = sequence.waiting.popitem(last=False)[0]
            if sequence.holder:
                peer = self.paths[sequence.holder]
                sequence.basic = peer.basic
                if delivery.addressing != AGENT and (peer.basic or peer.gone and not sequence.open):
                    sequence.holder = b""
            if delivery.records and self.cut(delivery, sequence.holder, now):
                continue
            if not sequence.basic:
                delivery.number = sequence.next_number
                sequence.next_number = (sequence.next_number + 1) % NUMBERS
                sequence.open[delivery] = None
            self.launch(delivery, sequence.holder, now)

    def launch(self, delivery: Delivery, holder: bytes, now: float) -> None:
        """Begins to send it to an agent, or else to its capability."""
        if delivery.records and delivery.sequence is None and self.cut(delivery, holder, now):
            return
        if delivery.follows:  # only a router may choose the provider of the policy's capability
            delivery.follows, holder = False, delivery.first_holder()
        delivery.holder = holder
        path = delivery.path = self.paths[holder or delivery.destination]
        path.deliveries[delivery] = None
        if not holder and self.registration.pace.round_trip > NAME_AT_ONCE:
            path.named = True
        if delivery.careful and not (holder and path.incarnation):
            delivery.probe = self.probe(
                delivery, b"", now, lambda error: self._met(delivery, error), holder)
            return
        delivery.payload = delivery.data
        if delivery.headers:
            delivery.payload += delivery.headers
            delivery.flags |= HEADERS
        self.transmitter.start(delivery, path, now)

    def probe(self, about: Delivery, payload: bytes, now: float, done: Done, agent: bytes,
              deadline: float | None = None) -> Delivery:
        """Sends a probe to an agent, or else to the provider of a message's conversation."""
        probe = Delivery(agent or about.destination, payload, about.conversation,
                         self.next_message(), INFORM,
                         about.deadline + 1 if deadline is None else deadline, done)
        probe.flags = ACKNOWLEDGE | EXTENDED | PROBE
        if not agent:
            probe.addressing, probe.capability = about.addressing, about.capability
        self.start(probe, now)
        return probe

    def _met(self, delivery: Delivery, error: PosthasteError | None) -> None:
        """The probe of a careful message has ended."""
        probe, delivery.probe = delivery.probe, None
        if probe is not None and isinstance(error, (Refused, Gone)):
            self.fail(delivery, error.code, self.now)
        if probe is None or error is not None:
            return
        peer, now = self.paths[probe.holder], self.now
        self.unbind(delivery)
        if peer.incarnation:
            self._keep_provider(delivery, peer)
            self.launch(delivery, peer.id, now)
        elif delivery.addressing == AGENT and delivery.capability:
            self.finish(delivery, Unsupported("the provider's client is too old for this"), now)
        else:
            self._keep_provider(delivery, peer)
            delivery.careful, delivery.headers = False, b""
            delivery.flags &= ~HEADERS
            self.launch(delivery, delivery.first_holder(), now)

    # Providers.

    def pin(self, delivery: Delivery, peer: Path, now: float) -> None:
        """Its frames go to this provider from now on."""
        before = delivery.path
        assert before is not None
        self._leave_path(delivery, before)
        if not peer.trip.smoothed and before.trip.smoothed:
            peer.trip.sample(before.trip.smoothed, 0.0)
        if not delivery.holder and now < peer.raise_at:  # first frames must reach any provider
            self.transmitter.sizes.lower(before, peer.datagram_bytes, now)
        delivery.holder, delivery.path = peer.id, peer
        peer.deliveries[delivery] = None
        if delivery.state == IN_HAND:
            self.watch(peer, 1, now)
        self._keep_provider(delivery, peer)

    @staticmethod
    def _keep_provider(delivery: Delivery, peer: Path) -> None:
        sequence = delivery.sequence
        if sequence is not None and not sequence.holder:
            sequence.basic = peer.basic
            sequence.holder = b"" if peer.basic else peer.id

    def _leave_path(self, delivery: Delivery, path: Path) -> None:
        del path.deliveries[delivery]
        if path.ready:
            path.ready.pop(delivery, None)
        if delivery.state == IN_HAND:
            path.in_hand -= 1
        if path.scout is delivery:
            path.scout = None
            self.transmitter.stirred[path] = None
        if delivery.search is not None:
            delivery.search.end()

    def unbind(self, delivery: Delivery) -> None:
        """Takes it off its path."""
        if delivery.flying:
            self.transmitter.ground(delivery)
        if delivery.path is not None:
            self._leave_path(delivery, delivery.path)
            delivery.path = None
        if (probe := delivery.probe) is not None:
            delivery.probe = None
            self.finish(probe, None, self.now)
        delivery.grounded = False

    def redirect(self, deliveries: Iterable[Delivery], gone: Path, code: int, now: float,
                 to: bytes = b"") -> None:
        """Sends messages anew, to an agent or else to their capabilities. With a message of a
        sequence, all its open ones must be given, in their order."""
        moved: dict[Sequence, list[Delivery]] = {}
        failed = []
        for delivery in deliveries:
            begun = delivery.may_have_arrived()
            sequence = delivery.sequence
            if sequence is not None:
                moved.setdefault(sequence, [])
            if not delivery.is_repeatable():
                failed.append(delivery)
                self.unbind(delivery)
                continue
            self._reset(delivery, begun)
            if sequence is None:
                self.launch(delivery, to, now)
            else:
                moved[sequence].append(delivery)
        for sequence, again in moved.items():
            if sequence.holder == gone.id:
                for delivery in sequence.open:
                    delivery.number = -1
                sequence.open.clear()
                sequence.parked.clear()
                sequence.holder, sequence.run = to, self.random() % NUMBERS
            for delivery in reversed(again):
                sequence.unnumber(delivery)
                sequence.waiting[delivery] = None
                sequence.waiting.move_to_end(delivery, last=False)
            self.admit(sequence, now)
        for delivery in failed:
            self.fail(delivery, code, now)

    def _reset(self, delivery: Delivery, begun: bool) -> None:
        self.unbind(delivery)
        if delivery.state == IN_HAND:
            self._count_unreported(delivery, 1)
        delivery.state, delivery.again_at, delivery.wait = WAITING, NEVER, 0.0
        delivery.doubt |= begun
        delivery.whole = delivery.again = delivery.was_silent = delivery.searched = False
        delivery.open = 0
        delivery.undivide()

    def detach(self, delivery: Delivery, now: float) -> None:
        """Takes it out of its conversation's order."""
        if delivery.sequence is not None:
            self._leave_sequence(delivery, delivery.sequence, False, now)
            delivery.sequence = None

    def replace(self, delivery: Delivery, agent: bytes, now: float) -> None:
        """Sends a request to another provider, although the first one may live."""
        self.detach(delivery, now)
        self._reset(delivery, delivery.may_have_arrived())
        delivery.careful, delivery.first_at = True, now
        self.launch(delivery, agent, now)

    def watch(self, peer: Path, more: int, now: float) -> None:
        """Pings the provider after a while; and on, while it has requests in hand."""
        peer.in_hand += more
        if peer.watch_at == NEVER:
            peer.watch_at = now + WATCH_SECONDS
            self.timers.set(peer, peer.watch_at)

    def ping(self, peer: Path, now: float) -> None:
        """A router's error tells if the agent is gone, and its report if it has restarted."""
        if peer.ping is None or peer.ping.state == ENDED and \
                now - peer.ping.first_at >= WATCH_SECONDS / 2:
            about = Delivery(peer.id, b"", 0, 0, INFORM, now + SILENCE_SECONDS, ignore)
            peer.ping = self.probe(about, b"", now, ignore, peer.id)

    # The end.

    def take_in_hand(self, request: Delivery, now: float) -> None:
        assert request.path is not None
        request.path.ready.pop(request, None)
        request.state, request.again_at = IN_HAND, NEVER
        request.whole, request.open = True, request.open | 1
        self.watch(request.path, 1, now)
        self._reported(request, True, now)

    def _reported(self, delivery: Delivery, arrived: bool, now: float) -> None:
        self._count_unreported(delivery, -1)
        self.progress += arrived
        if delivery.sequence is not None:
            self._leave_sequence(delivery, delivery.sequence, arrived, now)

    def _leave_sequence(self, delivery: Delivery, sequence: Sequence, arrived: bool,
                        now: float) -> None:
        sequence.waiting.pop(delivery, None)
        was_first = delivery.number >= 0 and sequence.first() is delivery
        following = (delivery.number + 1) % NUMBERS
        sequence.unnumber(delivery)
        if not arrived and delivery.performative in ANSWERS:
            return  # the parts behind it must not arrive without it
        if was_first and sequence.open and (first := sequence.first()).state == EARLY:
            # Its report may be lost. Or the receiver must learn that nothing comes before it.
            self.transmitter.call(first, now, not arrived or first.number != following, EARLY)
        if sequence.parked:
            if (first := sequence.first()) in sequence.parked:
                sequence.parked.move_to_end(first, last=False)
            for _ in range(min(2, len(sequence.parked)) if arrived or was_first else 0):
                if (parked := sequence.parked.popitem(last=False)[0]).state == RESTING:
                    self.transmitter.resend(parked, first=False)
        if sequence.waiting:
            self.admit(sequence, now)

    def finish(self, delivery: Delivery, result: Any, now: float) -> None:
        """Tells its `done` of an error, an answer or None."""
        if delivery.state == ENDED:
            return
        key = delivery.conversation, delivery.message
        if (before := self.open.pop(key)) is not delivery:
            self.open[key] = before
            while before.same is not delivery and before.same is not None:
                before = before.same
            before.same = delivery.same
        elif delivery.same is not None:
            self.open[key] = delivery.same
        self.unbind(delivery)
        state, delivery.state = delivery.state, ENDED
        delivery.wake_at = NEVER
        if state != IN_HAND and not delivery.flags & PROBE:
            self._reported(delivery, not isinstance(result, PosthasteError), now)
        done, delivery.done = delivery.done, ignore
        delivery.data = delivery.payload = b""  # its timer may keep the delivery for a while
        done(result)

    def fail(self, delivery: Delivery, code: int, now: float, detail: str = "") -> None:
        """Ends a message that cannot arrive any more."""
        if delivery.delivered() is False:
            self.finish(delivery, refusal(code, detail), now)
        else:
            gone = Gone(f"{error_name(code)}, after the message may have arrived")
            gone.code = code
            self.finish(delivery, gone, now)

    def release(self, delivery: Delivery, agent: bytes, now: float) -> None:
        """Has a receiver drop the fragments of a message that it will not get. That would also
        keep out what has the same ids: a failure after an answer, or a record after its pack."""
        if delivery.count > 1 and not delivery.flags & PACKED and \
                (delivery.performative not in ANSWERS or delivery.flags & PART or delivery.once) \
                and not (agent and self.paths[agent].basic):
            self.probe(delivery, PROBE_PAYLOAD.pack(CANCEL, delivery.message), now, ignore, agent,
                       now + SILENCE_SECONDS)

    def _expire(self, delivery: Delivery, now: float) -> None:
        sequence = delivery.sequence
        path = delivery.path or self.paths[sequence and sequence.holder or delivery.destination]
        behind = sequence is not None and sequence.open and sequence.first() is not delivery
        if delivery.patience and (behind or not delivery.attempt):
            heard_at = path.heard_at if sequence is None else sequence.heard_at
            delivery.deadline = max(delivery.deadline, heard_at + delivery.patience)
            if delivery.deadline > now:
                return
        delivered, code = delivery.delivered(), path.code or delivery.code
        error: PosthasteError
        if delivered is False and path.code in ABSENT and not path.unreachable:
            error = refusal(path.code)
        elif self.transmitter.throttle.explains(delivery, path, now):
            error = with_delivery(RateLimited(RateLimited.REASON), delivered)
        else:
            why = "nobody has reported the message"
            if delivery.state == IN_HAND:
                why = "the provider has the request"
            elif path.code and path.unreachable:
                why = "its router cannot be reached"
            elif code:
                why = f"the last error was {error_name(code)}"
            error = with_delivery(NoAnswer(why), delivered)
        if delivery.arrived and delivery.state != IN_HAND:
            self.release(delivery, delivery.receiver(), now)
        self.finish(delivery, error, now)

    def end(self, error: Callable[[], PosthasteError], now: float) -> None:
        """Ends all messages, the latest first, so that none is launched."""
        for sequence in self.sequences.values() if self.open else ():
            sequence.waiting.clear()  # the pieces of a batch are later than what waits behind them
        for first in reversed([*self.open.values()]):
            delivery: Delivery | None = first
            while delivery is not None:
                following = delivery.same
                self.finish(delivery, with_delivery(error(), delivery.delivered()), now)
                delivery = following

    def when_idle(self, callback: Callable[[], None]) -> None:
        """Has due() call back when all messages have arrived or failed."""
        self._idle.append(callback)

    # Time.

    def has_stalled(self, now: float) -> bool:
        """Whether this process has just stood still, and so has counted no timeouts."""
        return now > self._due_at + STALL_SECONDS or now < self._stalled_at + AFTER_STALL_SECONDS

    def _set_timer(self, delivery: Delivery, now: float) -> None:
        at = min(delivery.deadline, delivery.again_at)
        if delivery.repeat == REPEAT_IF_SILENT:
            at = min(at, now + WATCH_SECONDS)
        self.timers.set(delivery, at)

    def _wake(self, delivery: Delivery, now: float) -> None:
        if now >= delivery.deadline:
            self._expire(delivery, now)
        if delivery.state == ENDED:
            return
        if now >= delivery.again_at:
            if delivery.state == CALLING and delivery.path is not None and \
                    not (delivery.holder or delivery.follows):
                self.unheard(delivery, delivery.path, now)
            self.transmitter.wake(delivery, now)
        if delivery.repeat == REPEAT_IF_SILENT and delivery.addressing != AGENT and \
                delivery.path is not None and delivery.state != RESTING and delivery.first_at:
            heard_at = delivery.path.heard_at if delivery.holder else 0.0
            if now - max(heard_at, delivery.first_at) >= SILENCE_SECONDS:
                self.silent(delivery, now)
        self._set_timer(delivery, now)

    def due(self, now: float) -> float:
        """Sends what is due. Returns when to call it next."""
        if now > self._due_at + STALL_SECONDS:
            self._stalled_at = now
        if now >= self._fresh_until:
            fresh, self._fresh, self._fresh_until = self._fresh, [], NEVER
            for delivery in fresh:
                if delivery.state != ENDED:
                    self._set_timer(delivery, now)
        stirred, timers = self.transmitter.stirred, self.timers
        while stirred or timers.first_at <= now:
            if timers.first_at > now or (item := timers.take(now)) is None:
                if stirred:
                    self._serve(stirred.popitem()[0], now)
            elif isinstance(item, Path):
                stirred[item] = None
            else:
                self._wake(item, now)
        if self._idle and not self.unreported:
            idle, self._idle = self._idle, []
            for callback in idle:
                callback()
        self._due_at = min(timers.first_at, self._fresh_until)
        return self._due_at

    def _serve(self, path: Path, now: float) -> None:
        if path.watch_at != NEVER:
            if now >= path.watch_at:
                path.watch_at = now + WATCH_SECONDS if path.in_hand else NEVER
                if path.in_hand:
                    self.ping(path, now)
            self.timers.set(path, path.watch_at)
        self.transmitter.serve(path, now)
