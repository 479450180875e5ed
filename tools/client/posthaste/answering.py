# SPDX-License-Identifier: BSD-3-Clause
"""Answers and their parts on the way to the caller."""
from __future__ import annotations

import functools

from posthaste_client import encode_tlvs

from .delivery import Delivery, Done, Sequence, ignore
from .errors import Closed, PosthasteError
from .frame import FAILURE, IDS, INFORM, PART, PART_VALUE, TLV_PART, TOO_LARGE, UNAUTHORISED
from .jobs import Job, Jobs
from .receiving import Arrival
from .sending import Deliveries
from .timers import NEVER
from .tracing import trace_flag, trace_tlv

PATIENCE = 30.0  # seconds without a report, if the request has no deadline
WHOLE_BYTES = 900  # no answer that short is divided
BLOCKED = (UNAUTHORISED, TOO_LARGE)


class Answers:
    def __init__(self, deliveries: Deliveries, jobs: Jobs, incarnation: int) -> None:
        self.deliveries = deliveries
        self.jobs = jobs
        self.incarnation = incarnation
        self.bytes = 0  # on their way

    def send(self, to: Arrival, data: bytes, performative: int, headers: bytes, last: bool,
             done: Done, now: float) -> bool:
        """The answer; or, to a job that takes parts, a part that is not the `last`. Nothing is sent
        if the caller waits no longer. True: the answer has begun to leave."""
        job, frame = to.job, to.frame
        if job is not None and (job.cancelled or now >= job.deadline):
            self.jobs.pop(job.key, None)
            return False
        answer = Delivery(frame.source, data, frame.conversation, frame.message, performative,
                          NEVER if job is None else job.deadline,
                          functools.partial(self._ended, job, performative, len(data), last, done))
        if to.traceparent:
            answer.tlvs = trace_tlv(to.traceparent)
            answer.flags |= trace_flag(answer.tlvs)
        if answer.deadline == NEVER:
            answer.deadline, answer.patience = now + PATIENCE, PATIENCE
        if job is not None and (headers or job.takes_parts):
            answer.headers = headers
            if not last:
                self._make_part(answer, job)
            answer.sequence = job.sequence
        if job is not None and last:
            job.answer = answer
            if len(data) + len(headers) > WHOLE_BYTES:  # the next incarnation may answer as well
                answer.fragment_tlvs = self._part_tlv(answer)
        self.bytes += len(data)
        self.deliveries.start(answer, now)
        return last and answer.sent > 0

    def _part_tlv(self, answer: Delivery) -> bytes:
        return bytes(encode_tlvs([(TLV_PART, PART_VALUE.pack(answer.message, self.incarnation))]))

    def _make_part(self, answer: Delivery, job: Job) -> None:
        job.sequence = job.sequence or Sequence(answer.destination, self.deliveries.random())
        job.parts += 1
        job.parts_bytes += len(answer.data)
        answer.tlvs += self._part_tlv(answer)
        answer.message = self.deliveries.next_message()
        answer.flags |= PART

    def _ended(self, job: Job | None, performative: int, size: int, last: bool, done: Done,
               error: PosthasteError | None) -> None:
        self.bytes -= size
        if job is None or not job.cancelled:
            done(error)
            if error is not None and job is not None and performative == INFORM and \
                    getattr(error, "code", 0) in BLOCKED:
                self._tell_blocked(job, error)
        if job is not None and last:
            self.jobs.pop(job.key, None)
        elif job is not None:
            job.parts -= 1
            job.parts_bytes -= size
            if error is None:
                job.tell_room()
            else:  # the rest must not arrive without it
                self.abandon(job, self.deliveries.now)

    def _tell_blocked(self, job: Job, error: PosthasteError) -> None:
        """A router does not let the answer pass, so the caller gets a failure instead."""
        now = self.deliveries.now
        conversation, message = IDS.unpack_from(job.key, 16)
        self.abandon(job, now)
        failure = Delivery(job.key[:16], f"the answer was not delivered: {error}".encode(),
                           conversation, message, FAILURE, min(job.deadline, now + PATIENCE),
                           ignore)
        if job.answer is not None:  # so that late errors for the answer match no open attempt
            failure.attempt = job.answer.attempt
        self.deliveries.start(failure, now)

    def abandon(self, job: Job, now: float) -> None:
        """Cancels the job, and ends what is on its way for it."""
        job.cancel()
        sequence, job.sequence = job.sequence, None
        for part in reversed([*sequence.open, *sequence.waiting] if sequence else []):
            self.deliveries.finish(part, Closed("given up"), now)
        if job.answer is not None:
            self.deliveries.finish(job.answer, Closed("given up"), now)
