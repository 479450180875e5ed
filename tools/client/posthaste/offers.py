# SPDX-License-Identifier: BSD-3-Clause
"""What an agent serves and subscribes to, and how many messages it holds."""
from __future__ import annotations

from typing import Any, NamedTuple

from .capability import covers
from .errors import PosthasteError
from .message import Handler, Message
from .subscriptions import Subscriber

# The core holds this many messages for handlers, and as many for receive(). Then senders wait.
HELD_MAX = 100_000
HELD_BYTES_MAX = 256 * 2**20
WITHDRAWN_MAX = 256


class Cancellable:
    """A handler that may be interrupted when its caller waits no longer."""

    def __init__(self, handler: Handler) -> None:
        self.handler = handler

    def __call__(self, message: Message) -> Any:
        return self.handler(message)


class Offer(NamedTuple):
    text: str  # as the core takes it
    handler: Handler | None = None  # None for a subscription


class Audience(NamedTuple):
    """Who gets the publications of a topic."""
    handlers: list[Handler]
    queues: list[Subscriber]


class Offers:
    """The handlers of an agent, by the name or pattern that they serve, and its subscriptions.
    The name of a subscription's offer is its text, so a topic can be served too."""

    def __init__(self) -> None:
        self.of_id: Handler | None = None
        self.offered: dict[str, Offer] = {}
        self.withdrawn: dict[str, Offer] = {}  # for messages that are still on their way
        self.subscribers: dict[str, list[Subscriber]] = {}  # by the name of their offer

    def add(self, name: str, offer: Offer) -> None:
        self.offered[name] = offer
        self.withdrawn.pop(name, None)

    def withdraw(self, name: str, refusal: PosthasteError | None = None) -> None:
        """Raises ValueError."""
        if name not in self.offered:
            raise ValueError(f"{name!r} is not offered")
        if name in self.subscribers:
            del self.offered[name]
            for subscriber in self.subscribers.pop(name):
                subscriber._end(refusal)
            return
        self.withdrawn[name] = self.offered[name]
        del self.offered[name]
        if len(self.withdrawn) > WITHDRAWN_MAX:
            del self.withdrawn[next(iter(self.withdrawn))]

    def handler(self, name: str) -> Handler | None:
        """Of a capability. Empty: of the agent's id."""
        if not name:
            return self.of_id
        offer = find(self.offered, name) or find(self.withdrawn, name)
        return None if offer is None else offer.handler

    def all_subscribers(self) -> list[Subscriber]:
        return [each for subscribers in [*self.subscribers.values()] for each in subscribers]

    def audience(self, topic: str) -> Audience:
        subscribers = [each for each in self.all_subscribers() if covers(each.topic, topic)]
        # The handler of a withdrawn offer gets only what would otherwise be lost.
        offer = find(self.offered, topic) or (None if subscribers else find(self.withdrawn, topic))
        handlers = [each._handler for each in subscribers] + [offer and offer.handler]
        return Audience([each for each in handlers if each is not None],
                        [each for each in subscribers if each._handler is None])


def find(offers: dict[str, Offer], name: str) -> Offer | None:
    return offers.get(name) or next(
        (offer for pattern, offer in [*offers.items()]
         if offer.handler is not None and covers(pattern, name)), None)
