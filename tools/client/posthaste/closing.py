# SPDX-License-Identifier: BSD-3-Clause
"""What the program is told about messages that did not arrive."""
from __future__ import annotations

import time
import uuid

from . import native
from .callbacks import Callbacks
from .errors import (
    Closed, Incomplete, NoAnswer, PosthasteError, Undelivered, Unsent, concerning, located, plain,
    refusal, with_delivery)

CLOSE_SECONDS = 1.0  # for each short step, and for all messages when the program is interrupted
DELIVER_SECONDS = 30.0
KEPT_MAX, KEPT_BYTES_MAX = 1_000, 16 * 2**20  # of failed messages, for Undelivered
LOG_SECONDS = 1.0  # between warnings about one destination


def unconfirmed(code: int, cause: str) -> PosthasteError:
    """The error of a publisher. `cause` is why a router may not know all subscribers."""
    if code == native.FORBIDDEN:
        return refusal(code, "every subscriber rejects this tenant; see their accept_from")
    if code != native.NO_ANSWER:
        return with_delivery(refusal(code, "more subscribers than a router's fan-out limit; "
                                           "see posthastectl check"), None)
    text = "not all subscribers have confirmed the published messages"
    return with_delivery(Incomplete(f"{text}: {cause}") if cause else NoAnswer(text), None)


class Losses:
    """The failed messages of one opening of an agent that no call waits for: answers, posts, and
    those of send() and publish()."""

    def __init__(self, callbacks: Callbacks) -> None:
        self.warn = callbacks.warn
        self.cancelled = 0  # accepted messages whose handlers did not finish
        self.closing = False
        self.has_drained = False
        self.lost: list[Unsent] = []  # for close()
        self.lost_answers = 0
        # Posts that have failed while close() was running handlers, which may yet await them.
        self.late_posts: list[tuple[Posting, Unsent]] | None = None
        self._failed = Failures()  # of send(), until flush() or close() reports them
        self._logged: set[uuid.UUID | str] = set()  # destinations, until _log_again_at
        self._log_again_at = 0.0

    def sends_failed(self, to: uuid.UUID | str, messages: list[Unsent], logs: bool) -> None:
        if self.closing:
            self.lost += messages
            return
        self._failed.add(messages)
        if (now := time.monotonic()) >= self._log_again_at:
            self._logged, self._log_again_at = set(), now + LOG_SECONDS
        if logs and to not in self._logged:
            self._logged.add(to)
            self.warn("a message to %s may not have been delivered (%d since the last flush): %s",
                      to, self._failed.count, messages[0].error)

    def take_failed_sends(self) -> Undelivered | None:
        failed, self._failed = self._failed, Failures()
        return undelivered(f"{failed.count} messages may not have been delivered", failed.kept,
                           failed.count) if failed.count else None

    def unsent(self, capability: str | None, data: bytes) -> None:
        """Of a message to all providers, or else of an answer."""
        if capability is None:
            self.lost_answers += 1
        else:
            self.lost.append(Unsent(capability, data, with_delivery(Closed("not sent"), False)))

    def left_out(self, capability: str, code: int, cause: str) -> None:
        """A message to all may not have reached all listeners. close() tells of the first."""
        error = unconfirmed(code, cause)
        if not self.closing:
            self.warn("a message to %s has not reached all subscribers: %s", capability, error)
        if self.closing or not self.lost:
            self.lost.append(Unsent(capability, b"", error))

    def drain_timed_out(self, timeout: float | None, handover: bool) -> None:
        self.warn("draining timed out after %s s with unfinished messages%s", timeout,
                  "" if handover else "; handover=True moves conversations to other providers")

    def tell(self, raising: bool) -> None:
        """Raises Undelivered, or logs it."""
        if self.cancelled:
            self.warn("cancelled the handlers of %d accepted messages%s", self.cancelled,
                      "" if self.has_drained else "; drain() waits for them")
        if self.lost_answers:
            self.warn("closed before %d replies were acknowledged", self.lost_answers)
        failed, self._failed = self._failed, Failures()
        for posting, unsent in self.late_posts or ():
            self.lost += [] if posting.told else [unsent]
            posting.told = True
        if count := failed.count + len(self.lost):
            error = undelivered(f"closed before {count} messages were acknowledged",
                                failed.kept + self.lost, count)
            if raising:
                raise error
            self.warn("%s", error)


class Failures:
    """Counts failed messages, and keeps the first ones."""

    def __init__(self) -> None:
        self.count = self._bytes = 0
        self.kept: list[Unsent] = []

    def add(self, messages: list[Unsent]) -> None:
        self.count += len(messages)
        for message in messages[:KEPT_MAX - len(self.kept)]:
            self._bytes += len(message.data)
            if self._bytes <= KEPT_BYTES_MAX:
                self.kept.append(message)


def undelivered(text: str, messages: list[Unsent], count: int) -> Undelivered:
    first = messages[0]
    return Undelivered(f"{text}; the first was for {plain(first.to)}: {first.error}", messages,
                       count)


class Posting:
    """A message of post(). A failure that the program never hears of is logged."""

    done = False
    error: PosthasteError | None = None
    told = False
    _is_collected = False

    def __init__(self, losses: Losses, to: uuid.UUID | str, data: bytes) -> None:
        self._losses, self._to, self._data = losses, to, data

    def settle(self, error: PosthasteError | None) -> None:
        if error is not None and self._losses.closing:
            self._losses.lost.append(Unsent(self._to, self._data, error))
            self.told = True  # close() tells
        elif error is not None:
            located(concerning(error, self._to), self._to)
            if self._losses.late_posts is not None:
                self._losses.late_posts.append((self, Unsent(self._to, self._data, error)))
        self._data, self.error, self.done = b"", error, True
        if self._is_collected:  # with a forgotten agent; Python finalizes an object only once
            self.__del__()

    def __del__(self) -> None:
        self._is_collected = True
        if self.error is not None and not self.told:
            self._losses.warn("a posted message was not delivered: %s", self.error)


def interrupts(error: object) -> bool:
    """Whether this exception tells the program to end now: Ctrl-C, or a cancelled task."""
    return isinstance(error, BaseException) and not isinstance(error, (Exception, SystemExit))
