# SPDX-License-Identifier: BSD-3-Clause
"""What an agent serves, and how much work it holds."""
from __future__ import annotations

import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from posthaste_client import capability_id

from .capability import Offer

if TYPE_CHECKING:
    from .message import Message  # noqa: F401  (Handler names it)

HELD_MAX = 100_000  # messages in one Account
HELD_BYTES_MAX = 256 * 2**20
NAMES_MAX = 10_000  # capabilities that match a pattern, and were asked for
WITHDRAWN_MAX = 256

Handler = Callable[["Message"], Any]


class Cancellable:
    """A handler that may be interrupted when its caller waits no longer."""

    def __init__(self, handler: Handler) -> None:
        self.handler = handler

    def __call__(self, message: Message) -> Any:
        return self.handler(message)


class Account:
    """Counts messages that the agent holds. While it is full, senders must wait."""

    __slots__ = ("count", "bytes", "full", "_lock")

    def __init__(self) -> None:
        self.count = self.bytes = 0
        self.full = False
        self._lock = threading.RLock()

    def change(self, count: int, size: int) -> None:
        with self._lock:
            self.count += count
            self.bytes += size
            self.full = self.count >= HELD_MAX or self.bytes >= HELD_BYTES_MAX


class Offers:
    """The handlers of an agent, by what messages are addressed to."""

    def __init__(self, agent: bytes) -> None:
        self.agent = agent
        self.of_id: Handler | None = None
        self.offered: dict[str, tuple[Offer, Handler]] = {}  # by name, or pattern
        self.withdrawn: dict[str, tuple[Offer, Handler]] = {}  # for messages still on their way
        self.names: dict[bytes, str] = {}  # of the capabilities that messages came to, by id

    def add(self, offer: Offer, handler: Handler) -> None:
        self.offered[offer.name] = offer, handler
        self.withdrawn.pop(offer.name, None)
        if offer.pattern is None:
            self.names[capability_id(offer.name).bytes] = offer.name

    def withdraw(self, name: str) -> None:
        """Raises ValueError."""
        if name not in self.offered:
            raise ValueError(f"{name!r} is not offered")
        self.withdrawn[name] = self.offered[name]
        del self.offered[name]
        if len(self.withdrawn) > WITHDRAWN_MAX:
            del self.withdrawn[next(iter(self.withdrawn))]

    def name_of(self, destination: bytes, name: str) -> str | None:
        """The capability with this id, given the name in the frame, if any. Empty: the agent
        itself. None: only the sender knows which name it means, since a pattern covers it."""
        if destination == self.agent:
            return name
        # Routers apply the policies of the id, so a name counts only if it belongs to that.
        if name and destination not in self.names and capability_id(name).bytes == destination:
            if len(self.names) >= NAMES_MAX + len(self.offered):
                self.names = {capability_id(each).bytes: each for each in [*self.offered]}
            self.names[destination] = name
        return self.names.get(destination)

    def handler(self, name: str | None) -> Handler | None:
        """Of a result of name_of()."""
        if not name:
            return None if name is None else self.of_id
        return find(self.offered, name)

    def withdrawn_handler(self, name: str | None) -> Handler | None:
        return find(self.withdrawn, name) if name else None


def find(offers: dict[str, tuple[Offer, Handler]], name: str) -> Handler | None:
    if (exact := offers.get(name)) is not None:
        return exact[1]
    return next((handler for offer, handler in [*offers.values()] if offer.matches(name)), None)
