# SPDX-License-Identifier: BSD-3-Clause
"""Received messages, and the methods that reply to them."""
from __future__ import annotations

import contextlib
import math
import time
import uuid
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

from . import native
from .errors import Closed
from .headers import Headers, decode_headers

if TYPE_CHECKING:
    from .connection import Connection

REASON_MAX = 65_536  # characters of an exception's text that the other side gets
CODE_MAX = 100
CODE_HEADER = "code"  # of a failure
UNBEGUN_HEADER = "unbegun"
# Bytes of the objects of a message, and of each name and value of its headers.
MESSAGE_OVERHEAD, TEXT_OVERHEAD = 1_000, 80

# Reasons and codes of the failures that the package sends by itself.
NO_HANDLER = "the agent has no handler for this request", "no-handler"
WAS_CLOSED = "the agent was closed", "closed"
WAS_CANCELLED = "CancelledError: the handler was cancelled", "cancelled"

Handler = Callable[["Message"], Any]


class Message:
    """A received message, reply or part of a streaming reply."""

    capability = ""  # the name that it was sent to; empty if it was sent to the agent's id
    handler: Handler | None = None  # that it is for
    wants_reply = False
    priority = "normal"  # or "low", "high" or "critical"; the reply inherits it
    traceparent: str | None = None  # the W3C trace context; the reply inherits it
    # The number of pub/sub messages from the same publisher to this capability that were missed
    # directly before this one.
    missed = 0
    answered = False
    reply_headers: Headers | None = None  # set by a handler; sent with the next part or the reply
    _headers: Headers | None = None
    _deadline = math.inf
    _header_block = b""
    _held = 0  # bytes that count against its sender's share
    _is_behind = False  # its caller's tenant has not taken many parts
    _trace_key: object = None  # from tracing.begin_handler()
    _taker = 0  # the thread in which a blocking agent has passed it to the program

    def __init__(self, connection: Connection, key: bytes, data: bytes) -> None:
        self._connection = connection
        self._key = key  # the sender, the conversation and the message id
        self.data = data

    @property
    def headers(self) -> Headers:
        if self._headers is None:
            self._headers = decode_headers(self._header_block)
        return self._headers

    @property
    def source(self) -> uuid.UUID:
        """The sender's id."""
        return uuid.UUID(bytes=self._key[:16])

    @property
    def conversation(self) -> int:
        return int.from_bytes(self._key[16:24], "big")

    @property
    def remaining(self) -> float | None:
        """Seconds until the caller's deadline, or None if it is unknown. Nested calls do not
        inherit the deadline, so pass this as their timeout."""
        if self.cancelled:
            return 0.0
        return None if self._deadline == math.inf else max(0.0, self._deadline - time.monotonic())

    @property
    def cancelled(self) -> bool:
        """True if the caller has cancelled the request or timed out. A reply is then discarded."""
        if self.answered or not self.wants_reply:
            return time.monotonic() >= self._deadline
        return self._connection.is_cancelled(self._key)

    def reply(self, data: bytes, headers: Headers | None = None) -> None:
        """Sends the reply, which is retransmitted until it arrives. Call it once, without await,
        before the handler returns."""
        self._answer(native.REPLY, data, headers)
        self.answered = True

    def fail(self, reason: str, code: str = "") -> None:
        """Replies with an error. The caller gets Failed, with this `code` of up to 100
        characters."""
        if len(code) > CODE_MAX:
            raise ValueError(f"a code must have at most {CODE_MAX} characters")
        self.reply_headers = None
        self._answer(native.FAIL, reason.encode(errors="replace"),
                     {CODE_HEADER: code} if code else None)
        self.answered = True

    def add_part(self, data: bytes) -> None:
        """The agents' reply_part(), without the wait for room."""
        if self.wants_reply:
            self._is_behind = self._answer(native.REPLY_PART, data, None) > 0

    def _answer(self, verb: int, data: bytes, headers: Headers | None) -> int:
        if self.answered:
            raise ValueError("the request was already answered; a handler's return value is its "
                             "reply, even None, so reply before the handler returns")
        if not (headers or self.reply_headers):
            return self._connection.call(verb, self._key, data)
        result = self._connection.call(verb, self._key, data, headers=headers or self.reply_headers)
        self.reply_headers = None
        return result

    def settle(self, answer: bytes | None) -> None:
        """Answers with what a handler has returned, unless it has answered itself."""
        if self.wants_reply and not self.answered:
            self.reply(b"" if answer is None else answer)

    def give_up(self, reason: str, code: str = "") -> None:
        """Answers with an error if the request is still open."""
        if self.wants_reply and not self.answered:
            try:
                self.fail(reason[:REASON_MAX],
                          code[:CODE_MAX].encode(errors="replace").decode().replace("\0", "?"))
            except Closed:
                pass  # nobody can answer any more

    def _reject(self, reason: str, code: str) -> None:
        """Fails a request that nothing has acted on, so its caller may safely retry."""
        if self.wants_reply and not self.answered:
            with contextlib.suppress(Closed):
                self._answer(native.FAIL, reason.encode(), {CODE_HEADER: code, UNBEGUN_HEADER: ""})
                self.answered = True

    def _copy(self) -> Message:
        """Of a publication that has several receivers."""
        made = object.__new__(Message)
        made.__dict__.update(self.__dict__, _held=0)
        return made

    def _skip(self) -> None:
        """It was cancelled before its handler started, so it must not count as completed."""
        if self.wants_reply:
            self._connection.call(native.RETURN, self._key)

    def _hold(self, account: int) -> None:
        """It outlasts its batch, and counts against the limits until _release()."""
        self._held = MESSAGE_OVERHEAD + (len(self.data) if type(self.data) is bytes else 0)
        if block := self._header_block:
            self._held += 2 * len(block) + TEXT_OVERHEAD * block.count(0)
        self._connection.hold(self._key, account, self._held)

    def _leave_queue(self) -> None:
        """It was held as queued, and now counts as running. At no time does it count as neither."""
        self._connection.hold(self._key, native.HANDLED, self._held)
        self._connection.hold(self._key, native.HOLD_QUEUED, -self._held)

    def _release(self, account: int) -> None:
        if held := self._held:
            self._held = 0
            self._connection.hold(self._key, account, -held)

    def __repr__(self) -> str:
        return f"<Message of {len(self.data)} bytes from {self.source}>"


class Missed(NamedTuple):
    """A gap in one publisher's pub/sub messages; `messages` is the number missed.

    An outage notice has `messages` 0, the nil id and no capability. It means that the agent was
    unreachable, and may have missed messages from publishers that have closed since."""
    source: uuid.UUID
    capability: str
    messages: int
