# SPDX-License-Identifier: BSD-3-Clause
"""Sorts what arrives: answers and their parts go to their requests, the rest to the program."""
from __future__ import annotations

from collections.abc import Callable

from posthaste_client import AGENT

from .answering import Answers
from .delivery import ENDED, WAITING, Delivery
from .frame import (
    ANSWERS, DRAINING, OVERLOADED, PART, PART_VALUE, PROBE, REQUEST, SUPERSEDED, TLV_ORDER,
    TLV_PART, TO_PROVIDER, Frame, read_tlvs)
from .jobs import Job
from .receiving import Arrival
from .reports import Reports
from .streams import Parts

ANSWERS_BYTES_MAX = 256 * 2**20  # on their way; then no requests are taken


class Inbox:
    """`accept` takes messages, unless `refusal` has a code for their destination and name."""

    def __init__(self, reports: Reports, answers: Answers, accept: Callable[[Arrival], None],
                 refusal: Callable[[bytes, str], int]) -> None:
        self.reports = reports
        self.answers = answers
        self.deliveries = reports.deliveries
        self._accept, self._refusal = accept, refusal

    def offered_seconds(self, now: float) -> float:
        return self.deliveries.registration.offered_seconds(now)

    def cancel(self, job: Job, now: float) -> None:
        self.answers.abandon(job, now)

    def _request(self, frame: Frame, message: int) -> Delivery | None:
        """The request that a frame may answer."""
        request = self.deliveries.open.get((frame.conversation, message))
        while request is not None and request.performative != REQUEST:
            request = request.same
        if request is None or request.addressing == AGENT and \
                request.destination != frame.source and not request.follows:
            return None
        if request.parts is not None and request.parts.begun and request.holder != frame.source:
            return None
        return request

    def _stream(self, frame: Frame) -> tuple[Delivery, Parts, int] | None:
        """The request that a part belongs to, and the incarnation of its sender."""
        if len(value := read_tlvs(frame.tlvs).get(TLV_PART, b"")) != PART_VALUE.size:
            return None
        message, incarnation = PART_VALUE.unpack(value)
        request = self._request(frame, message)
        if request is None or request.parts is None or request.state == WAITING or \
                request.holder not in (b"", frame.source) and not request.follows or \
                incarnation == self.deliveries.paths[frame.source].previous_incarnation:
            return None
        return request, request.parts, incarnation

    def refusal(self, frame: Frame, name: str) -> int:
        if frame.performative not in ANSWERS or frame.flags & PROBE:
            if frame.performative == REQUEST and self.answers.bytes >= ANSWERS_BYTES_MAX:
                return OVERLOADED
            if frame.addressing == TO_PROVIDER and self.deliveries.registration.settings.draining \
                    and TLV_ORDER not in read_tlvs(frame.tlvs):
                return DRAINING  # its messages are new conversations
            return self._refusal(frame.destination, name)
        if not frame.flags & PART:
            return 0  # a request waits for it
        if (stream := self._stream(frame)) is None:
            return SUPERSEDED
        if stream[1].is_full():
            stream[1].refused = frame
            return OVERLOADED
        return 0

    def accept(self, arrival: Arrival, now: float) -> None:
        frame = arrival.frame
        if frame.flags & PART and frame.performative in ANSWERS:
            self._accept_part(arrival, now)
        elif (request := self._request(frame, frame.message)) is not None:
            self.reports.answered(request, self.deliveries.paths[frame.source], arrival, now)
        elif frame.performative not in ANSWERS:
            self._accept(arrival)  # an answer that nobody waits for is left out

    def _accept_part(self, part: Arrival, now: float) -> None:
        if (stream := self._stream(part.frame)) is None:
            return
        request, parts, incarnation = stream
        peer = self.deliveries.paths[part.frame.source]
        if self.reports.is_current(peer, incarnation, now) and \
                request.state not in (WAITING, ENDED):
            self.reports.began(request, peer, now)
            parts.add(part)
