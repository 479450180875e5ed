# SPDX-License-Identifier: BSD-3-Clause
"""What the subscriptions of both kinds of agent have in common."""
from __future__ import annotations

import collections
from typing import TYPE_CHECKING, TypeVar

from .errors import Closed, PosthasteError
from .message import Handler, Message
from .native import ENDED, HANDLED, HOLD_QUEUED

if TYPE_CHECKING:
    from .base import Base

AnyHandler = TypeVar("AnyHandler", bound=Handler)


class Subscriber:
    """One call of subscribe(). Without a handler, it queues publications until they are read. They
    count against the agent's limits meanwhile, so their publishers wait for a slow reader."""

    def __init__(self, agent: Base, topic: str, handler: Handler | None) -> None:
        self.topic = topic
        self._agent, self._handler = agent, handler
        self._queue: collections.deque[Message] = collections.deque()
        self._has_ended = False
        self._refusal: PosthasteError | None = None  # with which a router has ended it

    def __call__(self, handler: AnyHandler) -> AnyHandler:
        """Sets the handler, so that subscribe() can be used as a decorator."""
        with self._agent._offers_lock():
            self._handler = handler
            for message in self._take_all():
                message.handler = handler
                message._connection.messages[HANDLED].append(message)
        if self._agent._connection is not None:
            self._agent._output_held()
        return handler

    def _add(self, message: Message) -> None:
        message._hold(HOLD_QUEUED)
        self._queue.append(message)
        self._wake()

    def _take(self) -> Message | None:
        try:
            message = self._queue.popleft()
        except IndexError:
            return None
        message._release(HOLD_QUEUED)
        return message

    def _take_all(self) -> list[Message]:
        return [*iter(self._take, None)]

    def _end(self, refusal: PosthasteError | None = None) -> None:
        self._has_ended, self._refusal = True, refusal
        if dropped := len(self._take_all()):
            self._agent.unread += dropped
            self._agent._losses.warn("a subscription ended with %d unread publications", dropped)
        self._wake()

    def _is_over(self) -> bool:
        return self._has_ended or self._agent._connection is None or self._agent.state in ENDED

    def _check_readable(self) -> None:
        """Raises the reason why no further publication will be queued, if there is one."""
        if self._refusal is not None:
            self._agent._changes.reported(self._refusal)
            raise self._refusal
        if self._has_ended:
            raise Closed(f"the subscription to {self.topic} is closed")
        if self._handler is not None:
            raise RuntimeError(f"the subscription to {self.topic} passes its messages to a handler")
        if self._agent.state in ENDED:
            raise self._agent._ended()
        self._agent._open_connection()

    def _was_closed(self) -> bool:
        """Whether the application has closed it or its agent, which ends an iteration quietly."""
        return self._has_ended or self._agent.state == "closed"

    def _wake(self) -> None:
        """Tells the calls that wait for a publication, or for the end."""
