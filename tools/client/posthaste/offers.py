# SPDX-License-Identifier: BSD-3-Clause
"""What an agent serves, and how many messages it holds."""
from __future__ import annotations

from typing import Any, NamedTuple

from .capability import is_pattern, matches
from .message import Handler, Message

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
    text: str  # as the program has written it
    handler: Handler


class Offers:
    """The handlers of an agent, by the name or pattern that they serve."""

    def __init__(self) -> None:
        self.of_id: Handler | None = None
        self.offered: dict[str, Offer] = {}
        self.withdrawn: dict[str, Offer] = {}  # for messages that are still on their way

    def add(self, name: str, offer: Offer) -> None:
        self.offered[name] = offer
        self.withdrawn.pop(name, None)

    def withdraw(self, name: str) -> None:
        """Raises ValueError."""
        if name not in self.offered:
            raise ValueError(f"{name!r} is not offered")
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


def find(offers: dict[str, Offer], name: str) -> Offer | None:
    return offers.get(name) or next(
        (offer for pattern, offer in [*offers.items()]
         if is_pattern(pattern) and matches(pattern, name)), None)
