# SPDX-License-Identifier: BSD-3-Clause
"""Turns deliveries into frames as their windows allow, and finds out which frames are lost."""
from __future__ import annotations

import math
import operator
from collections.abc import Callable

from posthaste_client import (
    AGENT, CAPABILITY_ANY, FRAGMENT, HEADER, HEADER_BYTES, MAGIC, MESSAGE, VERSION, WANT_ERROR)

from .bursts import Bursts
from .congestion import TIMEOUT_MIN, WINDOW_FIRST, WINDOW_MIN
from .delivery import (
    CALLING, EARLY, REPEAT_IF_GONE, REPEAT_NEVER, RESTING, SENDING, Delivery, Sequence)
from .frame import (
    ATTEMPT_MAX, ATTEMPT_SHIFT, DATAGRAM_MIN, FIRST_FRAGMENTS, FOLLOWS, FRAGMENT_TLV, HOP_LIMIT,
    MESSAGE_BYTES_MAX, ORDER, ORDER_TLV, PACKED, PRIORITY_NORMAL, PROBE, RANGE, REPEATED, REQUEST,
    TAG_ROOM, TLV_FRAGMENT, TLV_ORDER, TO_PROVIDER, name_tlv, padded)
from .path import Path, Sent
from .registration import Registration
from .sizing import Sizes
from .throttle import Throttle
from .timers import NEVER, Random, Timers, jitter

ALL = -1  # the bits of all fragments
TURN = 8  # frames of one message in a row
BURST_FRAMES, BURST_SECONDS = 4, 0.004  # the larger one may leave without a pause
PACE_SECONDS = 0.001  # the shortest pause
IDLE_SECONDS = 10.0  # then a window is as small as at first (RFC 7661)
TIMEOUT_MAX = 1.0  # unless the round trip is longer
PERSISTENT = 3  # timeouts in a row, after which the window starts anew (RFC 9002, 7.6)
REST_FIRST, REST_MAX = 0.01, 0.5
CALLS_PER_SECOND = 1_000  # to one capability; waits grow beyond TIMEOUT_MAX to keep to it
REORDERING_MAX = 1_024
LIFETIME_MAX = (2**32 - 1) // 1_000  # seconds


def land_plain(frames: list[Sent]) -> list[Sent]:
    """Takes frames out of the flight if they tell no more than the latest one. Returns the rest."""
    latest = max(frames, key=operator.attrgetter("number"))
    path = latest.path
    since = path.window.recovery_end
    if [sent for sent in frames if sent.repeated or sent.path is not path or sent.number < since]:
        return frames
    for sent in frames:
        sent.delivery = None
    path.flying -= len(frames) - 1
    path.window.grow(len(frames) - 1, path.trip)
    return [latest]


class Transmitter:
    """`emit` takes datagrams, which then grow by the registration's tag. `sent_whole` is told when
    a sequence may send its next message."""

    def __init__(self, emit: Callable[[bytes], None], registration: Registration,
                 datagram_bytes: int, random: Random,
                 sent_whole: Callable[[Sequence, float], None]) -> None:
        self.agent = registration.agent
        self.emit = emit
        self.registration = registration
        self.sizes = Sizes(emit, registration, datagram_bytes, random, self.timeout, self._refit)
        self.random = random
        self.sent_whole = sent_whole
        self.timers: Timers[Path | Delivery] = Timers()
        self.stirred: dict[Path, None] = {}  # serve() must be called for them
        self._around_index = b"", b""  # the header of the last fragment that has left
        self.timeouts = 0  # of all paths
        self.bursts = Bursts()
        self.throttle = Throttle()

    # Frames.

    def _tlvs(self, delivery: Delivery, path: Path) -> bytes:
        tlvs = delivery.tlvs
        if delivery.capability and (not delivery.flags & PROBE if delivery.holder else path.named):
            tlvs = name_tlv(delivery.capability) + tlvs
        if delivery.number >= 0 and (sequence := delivery.sequence) is not None:
            tlvs += ORDER_TLV.pack(TLV_ORDER, ORDER.size, sequence.run, delivery.number,
                                   sequence.first().number)
        return tlvs

    def _fits(self, delivery: Delivery, path: Path, tlvs: bytes) -> bool:
        room = self.sizes.of(path) - HEADER_BYTES - len(delivery.payload)
        return room >= 256 or room >= self.registration.tag_room() + padded(tlvs)

    def fragment_bytes(self, delivery: Delivery, path: Path) -> int:
        """Fragments have room for all TLVs that they may need later."""
        longest = delivery.tlvs + delivery.fragment_tlvs + bytes(FRAGMENT_TLV.size)
        longest += bytes(ORDER_TLV.size) if delivery.sequence else b""
        longest += name_tlv(delivery.capability) if delivery.capability else b""
        return self.sizes.of(path) - HEADER_BYTES - TAG_ROOM - padded(longest)

    def divide(self, delivery: Delivery, path: Path, now: float) -> None:
        """Only by the count can a receiver tell that fragments of another size came before."""
        size, before = len(delivery.payload), delivery.fragment_bytes
        each = min(self.fragment_bytes(delivery, path), before or MESSAGE_BYTES_MAX)
        if each < before and (count := -(-size // before)) == -(-size // each) > 1:
            each = -(-size // (count + 1))
        delivery.fragment_bytes = each
        delivery.count = max(1, -(-size // each))
        delivery.divided_at, delivery.follows = now, False
        delivery.sent = delivery.arrived = 0
        delivery.lost = []
        known = delivery.holder and path.incarnation
        delivery.limit = min(delivery.count,
                             delivery.fragments_ahead() if known else FIRST_FRAGMENTS)

    def _refit(self, path: Path) -> None:
        path.has_misfits = True
        self.stirred[path] = None

    def _divide_misfits(self, path: Path, now: float) -> None:
        """Divides the messages anew whose frames are too long for the path."""
        path.has_misfits = False
        for delivery in [*path.deliveries] if path.scout is None else ():
            fits = self._fits(delivery, path, self._tlvs(delivery, path)) if delivery.count == 1 \
                else delivery.fragment_bytes <= self.fragment_bytes(delivery, path)
            if not fits and delivery.state in (SENDING, CALLING) and delivery.search is None and \
                    self._may_repeat(delivery, path):
                self.resend(delivery, first=False)
                self.divide(delivery, path, now)

    def _send(self, delivery: Delivery, path: Path, index: int, now: float) -> None:
        tlvs = self._tlvs(delivery, path) if delivery.capability or delivery.sequence else \
            delivery.tlvs
        if delivery.count == 1 and not self._fits(delivery, path, tlvs):
            self.divide(delivery, path, now)
            self.sizes.divided(delivery, path, now)
        flags, data = delivery.flags, delivery.payload
        repeated = index < delivery.sent
        if index == 0:
            flags |= self._attempt(delivery, path, now)
        elif repeated:
            flags |= WANT_ERROR  # a policy may drop just this one
            delivery.resent = True
        if delivery.count > 1:
            first = index * delivery.fragment_bytes
            data = data[first:first + delivery.fragment_bytes]
            flags |= FRAGMENT
            tlvs += delivery.fragment_tlvs
            tlvs += FRAGMENT_TLV.pack(TLV_FRAGMENT, RANGE.size, index, delivery.count)
        if index == delivery.sent:
            delivery.sent += 1
            if delivery.sent == delivery.count:
                delivery.whole = True
        lifetime = 0
        if delivery.performative == REQUEST:
            lifetime = max(1, math.ceil(min(delivery.deadline - now, LIFETIME_MAX) * 1_000))
        index_at = HEADER_BYTES + len(tlvs) - RANGE.size
        if tlvs:
            tlvs = tlvs.ljust(padded(tlvs), b"\0")
        addressing = CAPABILITY_ANY if delivery.follows else delivery.addressing
        if delivery.holder:
            addressing = TO_PROVIDER if delivery.records else AGENT
        header = HEADER.pack(
            MAGIC, VERSION << 4 | (HEADER_BYTES + len(tlvs)) >> 4, MESSAGE, delivery.performative,
            addressing, PRIORITY_NORMAL | FOLLOWS * delivery.follows, HOP_LIMIT, flags, len(data),
            lifetime, path.id, self.agent, delivery.conversation, delivery.message) + tlvs
        self.emit(header + data)
        if index:
            self._around_index = header[:index_at], header[index_at + 2:]
        if repeated and not path.code and delivery.state != EARLY:
            size = HEADER_BYTES + self.registration.tag_room() + len(tlvs) + len(data)
            if size > DATAGRAM_MIN and not self.throttle.is_recent(now):
                self.sizes.repeated(delivery, path, size, now)

    @staticmethod
    def _attempt(delivery: Delivery, path: Path, now: float) -> int:
        """Counts a copy of the first frame, and returns its flags. No message is complete without
        this frame, so errors and reports about it tell whether one can have arrived."""
        flags = WANT_ERROR
        if not delivery.open:
            delivery.first_at, delivery.first_number = now, path.next_number
        elif delivery.whole and not delivery.flags & PROBE and not delivery.follows and (
                delivery.repeat == REPEAT_NEVER or
                delivery.repeat == REPEAT_IF_GONE and not delivery.holder):
            flags |= REPEATED
        if path.named:
            delivery.named = True
        attempt = delivery.attempt = delivery.attempt + 1 if delivery.attempt < ATTEMPT_MAX else 2
        delivery.open |= 1 << attempt | delivery.open >> attempt & 1
        is_counted = not path.basic or delivery.flags & PACKED
        return flags | attempt << ATTEMPT_SHIFT if is_counted else flags

    def _fly(self, delivery: Delivery, path: Path, index: int, now: float) -> None:
        if index in delivery.flying:
            before = delivery.flying[index]
            before.delivery = None
            before.path.flying -= 1
        sent = delivery.flying[index] = Sent(delivery, path, index, path.next_number, now,
                                             index < delivery.sent)
        self._send(delivery, path, index, now)
        path.flight.append(sent)
        path.next_number += 1
        path.flying += 1
        path.sent_at = now

    def _fly_more(self, delivery: Delivery, path: Path, room: int, now: float) -> int:
        """Sends new fragments behind the one that has just left, but not the last of the message.
        Their headers differ only in the index. Returns how many."""
        indexes = range(delivery.sent,
                        min(delivery.sent + room, delivery.limit, delivery.count - 1))
        before, after = self._around_index
        data, each, emit = delivery.payload, delivery.fragment_bytes, self.emit
        for index in indexes:
            at = index * each
            emit(before + index.to_bytes(2, "big") + after + data[at:at + each])
        frames = [Sent(delivery, path, index, number, now, False)
                  for number, index in enumerate(indexes, path.next_number)]
        delivery.flying.update(zip(indexes, frames))
        path.flight.extend(frames)
        path.next_number += len(indexes)
        delivery.sent += len(indexes)
        path.flying += len(indexes)
        return len(indexes)

    @staticmethod
    def _may_repeat(delivery: Delivery, path: Path) -> bool:
        """Basic clients ignore the flag REPEATED, and a redirect may reach any provider."""
        return delivery.repeat != REPEAT_NEVER or not delivery.may_have_arrived() or \
            bool(delivery.holder and path.incarnation) and not delivery.follows

    # The window.

    def enqueue(self, delivery: Delivery, first: bool = False) -> None:
        """The delivery has something to send."""
        path = delivery.path
        assert path is not None
        delivery.state, delivery.again_at = SENDING, NEVER
        path.ready[delivery] = None
        if first:
            path.ready.move_to_end(delivery, last=False)
        self.stirred[path] = None

    def start(self, delivery: Delivery, path: Path, now: float) -> None:
        """Sends a new message at once if nothing else waits."""
        if path.ready or path.scout or path.flying >= path.window.size or \
                now < self.throttle.until or \
                path.trip.smoothed > BURST_SECONDS or now - path.sent_at > IDLE_SECONDS or \
                path.flying and path.flying >= self.bursts.most(delivery, path, now):
            self.enqueue(delivery)
            return
        delivery.state = SENDING
        self._fly(delivery, path, 0, now)
        if not delivery.whole:
            self.enqueue(delivery)
        elif path.wake_at > now + TIMEOUT_MIN:
            self.timers.set(path, self._timeout_at(path))

    def _next_index(self, delivery: Delivery, path: Path) -> int:
        """-1: it has nothing to send now."""
        if delivery.again or not delivery.sent:
            delivery.again = False
            if self._may_repeat(delivery, path):
                return 0
        if delivery.grounded:
            return -1
        while delivery.lost:
            index = delivery.lost.pop()
            if not delivery.arrived >> index & 1 and index not in delivery.flying:
                return index
        return delivery.sent if 0 < delivery.sent < delivery.limit else -1

    def _pump(self, path: Path, now: float) -> None:
        ready, window = path.ready, path.window
        if now - path.sent_at > IDLE_SECONDS:
            window.restart(WINDOW_FIRST)
        pause = 0.0
        if path.trip.smoothed > BURST_SECONDS:  # RFC 9002, 7.7
            pause = path.trip.smoothed / window.size / (2 if window.slow_start else 1.25)
            path.paced_until = max(path.paced_until, now - max(BURST_SECONDS, BURST_FRAMES * pause))
        while ready and path.scout is None:
            if path.flying >= window.size:
                window.limited = True
                break
            if path.paced_until > now:
                window.limited = True
                self.timers.set(path, path.paced_until + PACE_SECONDS)
                break
            delivery = next(iter(ready))
            most = self.bursts.most(delivery, path, now)
            if path.flying >= most:
                break
            if (index := self._next_index(delivery, path)) < 0:
                del ready[delivery]
                continue
            was_whole, was_sent = delivery.whole, delivery.sent
            self._fly(delivery, path, index, now)
            path.paced_until += pause
            if len(ready) == 1 and 0 < index == was_sent:
                room = math.ceil(min(most, window.size)) - path.flying
                if pause:
                    room = min(room, math.floor((now - path.paced_until) / pause) + 1)
                path.paced_until += pause * self._fly_more(delivery, path, room, now)
            if delivery.sent >= delivery.limit and not delivery.lost:
                del ready[delivery]
            elif index % TURN == TURN - 1:
                ready.move_to_end(delivery)
            if delivery.whole and not was_whole and delivery.sequence is not None:
                self.sent_whole(delivery.sequence, now)

    # What arrives.

    def arrived(self, delivery: Delivery, bits: int, attempt: int, delay: float | None,
                now: float) -> None:
        """Takes the fragments out of the flight whose bits are set. `attempt`: the last copy of the
        first frame that came. `delay`: of the report; None: this is known without a report."""
        flying = delivery.flying
        if bits == ALL:
            frames = [*flying.values()]
            flying.clear()
        else:
            frames, new = [], bits & (~delivery.arrived | 1)
            delivery.arrived |= bits
            while new:  # each row of bits, from the highest one down
                end = new.bit_length()
                first = (new ^ (1 << end) - 1).bit_length()
                new &= (1 << first) - 1
                frames += [flying.pop(index) for index in range(end - 1, first - 1, -1)
                           if index in flying]
        if len(frames) > TURN:
            frames = land_plain(frames)
        newest: Sent | None = None
        for sent in frames:
            path, sent.delivery = sent.path, None
            path.flying -= 1
            path.timeouts = 0
            if path.ready or path.flying:
                self.stirred[path] = None
            else:
                path.flight.clear()
            if sent.repeated and (attempt != delivery.attempt if sent.index == 0 else
                                  now - sent.at < path.trip.least):
                if sent.index:  # the first copy was only late
                    path.reordering = min(REORDERING_MAX, path.reordering + 1)
                continue
            path.window.arrived(sent.number, path.next_number, path.trip)
            if sent.number > path.largest_arrived:
                path.largest_arrived = sent.number
                if delay is not None and path.id == delivery.holder:
                    path.largest_reported = sent.number
            if newest is None or sent.at > newest.at:
                newest = sent
        if newest is not None and (newest.index == 0 or not newest.repeated):
            newest.path.trip.sample(now - newest.at, delay or 0.0)

    def ground(self, delivery: Delivery) -> None:
        """Forgets its frames on their way. That is no sign of congestion."""
        for sent in delivery.flying.values():
            sent.delivery = None
            sent.path.flying -= 1
            self.stirred[sent.path] = None
        delivery.flying.clear()
        delivery.grounded = True
        if delivery.path is not None:
            delivery.path.ready.pop(delivery, None)

    # Loss.

    def lose(self, sent: Sent, now: float) -> None:
        delivery, path = sent.delivery, sent.path
        assert delivery is not None
        if not delivery.is_bound():
            # One provider may be slow and the others well. This is a loss only if a provider says
            # that it has not seen the message.
            self.call(delivery, now, at_once=True)
            return
        sent.delivery = None
        del delivery.flying[sent.index]
        path.flying -= 1
        self.bursts.lost(path, sent.number, now)
        path.window.lost(sent.number, path.next_number, path.trip)
        if sent.index == 0:
            delivery.again = True
        elif delivery.lost is not None:
            delivery.lost.append(sent.index)
        self.stirred[path] = None
        self.enqueue(delivery, first=True)

    def fill_gap(self, delivery: Delivery, index: int, now: float) -> None:
        """Repeats a lost fragment even if the window is full. A basic receiver reports nothing
        behind a gap, so those fragments fill the window until this one arrives."""
        path = delivery.path
        if path is None or delivery.grounded or index in delivery.flying:
            return
        if index == 0:
            delivery.again = False
        if index or self._may_repeat(delivery, path):
            self._fly(delivery, path, index, now)

    def _find_losses(self, path: Path, now: float) -> None:
        flight = path.flight
        while flight:
            sent = flight[0]
            if sent.delivery is not None:
                if sent.number > path.largest_arrived:
                    return
                if path.largest_reported - sent.number < path.reordering and \
                        (lost_at := sent.at + path.trip.loss_delay()) > now:
                    self.timers.set(path, lost_at)
                    return
                self.lose(sent, now)
            flight.popleft()

    def timeout(self, path: Path) -> float:
        return path.trip.timeout(self.registration.pace.round_trip)

    def _timeout_at(self, path: Path) -> float:
        first = self.timeout(path)
        if not path.timeouts:
            return path.sent_at + first
        return path.sent_at + min(first * 2**min(path.timeouts, 8), max(TIMEOUT_MAX, 2 * first))

    def _time_out(self, path: Path, now: float) -> None:
        """Nothing was reported for too long. A copy of the oldest message's first frame makes the
        receiver tell what it has."""
        path.timeouts += 1
        self.timeouts += 1
        if path.timeouts == PERSISTENT:
            path.window.restart(WINDOW_MIN)
            path.trip.least = NEVER
        probed = False
        for sent in [*path.flight]:
            if (delivery := sent.delivery) is None:
                continue
            if delivery.path is not path or not delivery.is_bound() or \
                    not self._may_repeat(delivery, path):
                self.lose(sent, now)
            elif not probed:
                probed = True
                self._fly(delivery, path, 0, now)
        wait = self._timeout_at(path) - path.sent_at
        path.sent_at = now - wait + jitter(wait, self.random)

    def serve(self, path: Path, now: float) -> None:
        """Finds losses, and sends what may be sent."""
        if now < self.throttle.until:
            self.timers.set(path, self.throttle.until)
            return
        if path.scout is not None and path.scout.state == SENDING:  # it would wait for itself
            self.rest(path.scout, now, CALLING)
        if path.has_misfits:
            self._divide_misfits(path, now)
        self._find_losses(path, now)
        if path.ready:
            self._pump(path, now)
        if path.flying and path.wake_at > now:
            if (at := self._timeout_at(path)) <= now:
                self._time_out(path, now)
                self.stirred[path] = None
            else:
                self.timers.set(path, at)

    # The timers of deliveries.

    def _wait(self, delivery: Delivery, first: float, longest: float, now: float) -> None:
        delivery.wait = min(max(first, 2 * delivery.wait), max(longest, 2 * first))
        delivery.again_at = now + jitter(delivery.wait, self.random)
        self.timers.set(delivery, delivery.again_at)

    def rest(self, delivery: Delivery, now: float, state: int = RESTING) -> None:
        """It was refused, and is sent again after a while."""
        self.ground(delivery)
        delivery.state = state
        self._wait(delivery, REST_FIRST, REST_MAX, now)

    def call(self, delivery: Delivery, now: float, at_once: bool = False,
             state: int = CALLING) -> None:
        """Repeats the first frame until a report comes."""
        path = delivery.path
        assert path is not None
        self.ground(delivery)
        delivery.state = state
        if at_once and self._may_repeat(delivery, path):
            self._send(delivery, path, 0, now)
        longest = REST_MAX if path.scout is delivery else \
            max(TIMEOUT_MAX, len(path.deliveries) / CALLS_PER_SECOND)
        self._wait(delivery, self.timeout(path), longest, now)

    def resend(self, delivery: Delivery, first: bool = True) -> None:
        """Sends the first frame again, within the window."""
        self.ground(delivery)
        delivery.again = True
        self.enqueue(delivery, first)

    def wake(self, delivery: Delivery, now: float) -> None:
        """Its time to be repeated has come."""
        if delivery.state == RESTING:
            self.resend(delivery)
        else:
            self.call(delivery, now, at_once=True, state=delivery.state)
