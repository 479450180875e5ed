# SPDX-License-Identifier: BSD-3-Clause
"""A message as the program sees it, and how it is answered."""
from __future__ import annotations

import time
import uuid
from typing import TYPE_CHECKING

from .delivery import Done
from .errors import Closed, TooLarge
from .frame import FAILURE, INFORM, MESSAGE_BYTES_MAX, REQUEST, TOO_LARGE
from .headers import Headers, encode_headers
from .offers import Handler
from .receiving import Arrival
from .timers import NEVER

if TYPE_CHECKING:
    from .base import Base

REASON_MAX = 65_536  # characters of an exception's text that the other side gets


class Message:
    """A message from another agent, an answer, or a part of an answer."""

    answered = False
    reply_headers: Headers | None = None  # set by a handler; they go with the next part or answer
    _collected: bytearray | None = None  # the parts for a caller that takes one answer
    waiting_for_room: list[Done]  # the calls of reply_part(), while the job has an on_room

    def __init__(self, agent: Base, arrival: Arrival, capability: str = "",
                 handler: Handler | None = None) -> None:
        self._agent = agent
        self.arrival = arrival
        self.capability = capability  # to which it was addressed; empty: to this agent
        self.handler = handler  # that it is for

    @property
    def data(self) -> bytes:
        return self.arrival.data

    @property
    def headers(self) -> Headers:
        return self.arrival.headers or {}

    @property
    def source(self) -> uuid.UUID:
        """The agent that sent it."""
        return uuid.UUID(bytes=self.arrival.frame.source)

    @property
    def conversation(self) -> int:
        return self.arrival.frame.conversation

    @property
    def traceparent(self) -> str | None:
        """Its W3C trace context, if it has one. The answer gets the same."""
        return self.arrival.traceparent

    @property
    def missed(self) -> int:
        """How many messages of the same sender to all providers of this capability were missed
        right before this one."""
        return self.arrival.missed

    @property
    def wants_reply(self) -> bool:
        return self.arrival.frame.performative == REQUEST

    @property
    def remaining(self) -> float | None:
        """Seconds for which the caller will still wait. None: that is not known."""
        job = self.arrival.job
        if job is None or job.deadline == NEVER and not job.cancelled:
            return None
        return 0.0 if job.cancelled else max(0.0, job.deadline - time.monotonic())

    @property
    def cancelled(self) -> bool:
        """Whether the caller has given up, or its timeout has passed. An answer is then dropped."""
        job = self.arrival.job
        return job is not None and (job.cancelled or time.monotonic() >= job.deadline)

    def reply(self, data: bytes, headers: Headers | None = None) -> None:
        """Answers a request, once. The answer is sent again until it arrives."""
        data = as_bytes(data)
        self._answer(data if self._collected is None else bytes(self._collected + data), INFORM,
                     headers)

    def fail(self, reason: str) -> None:
        """Answers a request with an error: the other side raises Failed."""
        self.reply_headers = None
        self._answer(reason.encode(errors="replace"), FAILURE, None)

    def add_part(self, data: bytes) -> None:
        """The agents' reply_part(), without the wait for room."""
        data, job = as_bytes(data), self.arrival.job
        if job is not None and job.takes_parts:
            self._answer(data, INFORM, None, last=False)
        elif self.wants_reply:
            self._collected = self._collected or bytearray()
            self._collected += data
            if len(self._collected) > MESSAGE_BYTES_MAX:
                raise TooLarge(TOO_LARGE, "the parts are too long for one answer; use stream()")

    def _answer(self, data: bytes, performative: int, headers: Headers | None,
                last: bool = True) -> None:
        if self.answered:
            raise ValueError("the request has its answer already")
        headers = headers or self.reply_headers
        self._agent.answer(self.arrival, data, performative,
                           encode_headers(headers) if headers else b"", last)
        self.answered, self.reply_headers = last, None

    def settle(self, answer: bytes | None) -> None:
        """Answers with what a handler has returned, unless it has answered itself."""
        if self.wants_reply and not self.answered:
            self.reply(b"" if answer is None else answer)

    def give_up(self, reason: str) -> None:
        """Answers with an error if the request is still open."""
        if self.wants_reply and not self.answered:
            try:
                self.fail(reason[:REASON_MAX])
            except Closed:
                pass  # nobody can answer any more

    def __repr__(self) -> str:
        return f"<Message of {len(self.data)} bytes from {self.source}>"


def as_bytes(data: bytes) -> bytes:
    """What was given as a message; it is kept until it has arrived."""
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError(f"a message is bytes, not {type(data).__name__}")
    return bytes(data)
