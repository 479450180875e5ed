# SPDX-License-Identifier: BSD-3-Clause
"""What close() waits for, and what it says about messages that did not arrive."""
from __future__ import annotations

import contextlib
import functools
import logging
import time
import uuid
from collections.abc import Callable, Iterator

from .delivery import Done
from .errors import Closed, PosthasteError, Undelivered, Unsent, with_delivery
from .line import Line
from .timers import NEVER

CLOSE_SECONDS = 1.0  # for each short step, and for all messages when the program is interrupted
DELIVER_SECONDS = 30.0
QUIET_SECONDS = 3.0  # without any progress; then answers are given up
log = logging.getLogger("posthaste")

Start = Callable[[Done], None]


class Owed:
    """The messages of one opening of an agent that no call waits for: answers, posts, and long
    messages without acknowledgement. Used under the line's lock."""

    def __init__(self) -> None:
        self.closing = False
        self.messages = self.bytes = 0  # on their way; without answers
        self.waiting: list[Done] = []  # until one of them ends
        self.lost: list[Unsent] = []  # while closing
        self.lost_answers = 0

    def message_ended(self, to: uuid.UUID | str, data: bytes, done: Done | None,
                      error: PosthasteError | None) -> None:
        self.messages -= 1
        self.bytes -= len(data)
        while self.waiting:
            self.waiting.pop()(None)
        if error is not None and self.closing:
            self.lost.append(Unsent(to, data, error))
        elif error is not None and done is None:
            log.warning("a message to %s was not delivered: %s", to, error)
        if done is not None:
            done(error)

    def answer_ended(self, error: PosthasteError | None) -> None:
        if error is not None and self.closing:
            self.lost_answers += 1
        elif error is not None:
            log.info("an answer was not delivered: %s", error)

    def _unsent(self, capability: str, data: bytes) -> None:
        """Of a message to all providers."""
        self.lost.append(Unsent(capability, data, with_delivery(Closed("not sent"), False)))

    def steps(self, line: Line, timeout: float,
              drain: Callable[[], None]) -> Iterator[tuple[Start, float]]:
        """What to wait for, and for how long, until the agent may deregister."""
        until = time.monotonic() + timeout
        sent = functools.partial(when_sent, line)
        yield sent, min(timeout, CLOSE_SECONDS)
        with line as (core, now):
            core.end_requests("the agent was closed", now)
        deliveries, progress = core.deliveries, -1
        core.feeds.unsent = self._unsent
        if deliveries.unreported and now < until:
            with contextlib.suppress(Closed):
                drain()  # it takes longer: routers should choose other providers
        while deliveries.unreported and (self.messages or deliveries.progress != progress) and \
                (left := until - time.monotonic()) > 0:
            progress = deliveries.progress
            yield sent, min(left, QUIET_SECONDS)
        if core.feeds.busy:  # a feed leaves behind who does not answer
            yield sent, max(0.0, until - time.monotonic())
        yield functools.partial(when_room, line, 1), max(0.0, until - time.monotonic())
        if unsent := len(line.backlog.datagrams):
            log.warning("%d datagrams were not sent: the socket was full", unsent)

    def tell(self, raising: bool) -> None:
        """Raises Undelivered, or logs it."""
        if self.lost_answers:
            log.warning("closed before %d answers were known to have arrived", self.lost_answers)
        if self.lost:
            first = self.lost[0]
            error = Undelivered(f"closed before {len(self.lost)} messages were known to have "
                                f"arrived; the first was for {first.to}: {first.error}", self.lost)
            if raising:
                raise error
            log.warning("%s", error)


def when_sent(line: Line, done: Done) -> None:
    """Calls done() when all messages have arrived or failed."""
    with line as (core, now):
        core.packs.send_all(now)
        core.batches.due(NEVER, now)
        core.deliveries.when_idle(
            lambda: core.feeds.when_settled(lambda: done(None), core.deliveries.now))


def when_room(line: Line, below: int, done: Done) -> None:
    """Calls done() when fewer datagrams than this wait for the socket."""
    with line:
        line.backlog.when_below(below, lambda: done(None))


def interrupts(error: object) -> bool:
    """Whether this exception tells the program to end now: Ctrl-C, or a cancelled task."""
    return isinstance(error, BaseException) and not isinstance(error, (Exception, SystemExit))
