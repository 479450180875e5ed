# SPDX-License-Identifier: BSD-3-Clause
"""What the program is told about messages that did not arrive."""
from __future__ import annotations

import uuid

from . import native
from .callbacks import Callbacks
from .errors import (
    Closed, NoAnswer, PosthasteError, Undelivered, Unsent, concerning, located, plain, refusal,
    with_delivery)

CLOSE_SECONDS = 1.0  # for each short step, and for all messages when the program is interrupted
DELIVER_SECONDS = 30.0


def unconfirmed() -> NoAnswer:
    return with_delivery(NoAnswer("not all subscribers have confirmed the published messages"),
                         None)


class Losses:
    """The failed messages of one opening of an agent that no call waits for: answers, posts, and
    long messages without acknowledgement."""

    def __init__(self, callbacks: Callbacks) -> None:
        self.warn = callbacks.warn
        self.cancelled = 0  # accepted messages whose handlers did not finish
        self.closing = False
        self.has_drained = False
        self.lost: list[Unsent] = []  # while closing
        self.lost_answers = 0

    def message_ended(self, to: uuid.UUID | str, data: bytes, error: PosthasteError | None) -> None:
        """Of a long message without acknowledgement."""
        if error is not None and self.closing:
            self.lost.append(Unsent(to, data, error))
        elif error is not None:
            self.warn("a message to %s was not delivered: %s", plain(to), error)

    def unsent(self, capability: str | None, data: bytes) -> None:
        """Of a message to all providers, or else of an answer."""
        if capability is None:
            self.lost_answers += 1
        else:
            self.lost.append(Unsent(capability, data, with_delivery(Closed("not sent"), False)))

    def left_out(self, capability: str, code: int) -> None:
        """A message to all may not have reached all listeners. close() tells of the first."""
        error = unconfirmed() if code == native.NO_ANSWER else \
            refusal(code, "more subscribers than a router's fan-out limit; see posthastectl check")
        if not self.closing:
            self.warn("a message to %s has not reached all subscribers: %s", capability, error)
        if self.closing or not self.lost:
            self.lost.append(Unsent(capability, b"", with_delivery(error, None)))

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
        if self.lost:
            first = self.lost[0]
            error = Undelivered(f"closed before {len(self.lost)} messages were acknowledged; "
                                f"the first was for {plain(first.to)}: {first.error}",
                                self.lost)
            if raising:
                raise error
            self.warn("%s", error)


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
