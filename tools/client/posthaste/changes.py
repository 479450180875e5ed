# SPDX-License-Identifier: BSD-3-Clause
"""Changes of an open agent's offers, until its router has answered them."""
from __future__ import annotations

import logging
from typing import NamedTuple

from . import native
from .connection import Connection, Done
from .errors import Closed, PosthasteError, concerning
from .offers import Offer, Offers

log = logging.getLogger("posthaste")


class Change(NamedTuple):
    number: int  # an event answers all changes up to its number
    verb: int
    name: str
    text: str
    done: Done | None
    offer: Offer | None = None


class Changes:
    def __init__(self, connection: Connection, offers: Offers) -> None:
        self._connection, self._offers = connection, offers
        self._open: list[Change] = []
        self._accepted = dict(offers.offered)  # what the core returns to after a refusal
        self._refusal: PosthasteError | None = None  # the first that no flush() has raised

    def make(self, verb: int, name: str = "", text: str = "", done: Done | None = None,
             argument: int | None = None) -> None:
        """Offers, withdraws or drains. Calls done() when the router has answered."""
        with self._connection.lock:
            if number := self._connection.call(verb, text.encode(), number=argument):
                offer = self._offers.offered.get(name)
                self._open.append(Change(number, verb, name, text, done, offer))
            elif done is not None:
                done(None)

    def when_applied(self, done: Done) -> None:
        """Calls done() when the router has answered all changes so far, with any refusal."""
        with self._connection.lock:
            if self._open:
                self._open.append(Change(self._open[-1].number, native.FLUSH, "", "", done))
            else:
                done(self._refusal)

    def reported(self, error: PosthasteError) -> None:
        if error is self._refusal:
            self._refusal = None

    def answered(self, number: int, error: PosthasteError | None) -> bool:
        """A refusal undoes the answered offers, but no withdrawal. True: it has undone one."""
        answered = [change for change in self._open if change.number <= number]
        self._open = self._open[len(answered):]
        refused = [] if error is None or isinstance(error, Closed) else \
            [change for change in answered if change.verb == native.OFFER]
        for change in answered:
            if change.verb == native.WITHDRAW:
                self._accepted.pop(change.name, None)
            elif change.offer is not None and refused:
                self._undo(change.name, change.offer, error)
            elif change.offer is not None:
                self._accepted[change.name] = change.offer
        if refused and error is not None:
            names = ", ".join(sorted({change.text.removeprefix(native.SUBSCRIPTION)
                                      for change in refused}))
            self._connection.callbacks.call(log.error, "the router refuses %s: %s", names,
                                            str(error))
            concerning(error, names)
            self._refusal = self._refusal or error
        for change in answered:
            if change.done is not None:
                change.done(self._refusal or error if change.verb == native.FLUSH else
                            None if refused else error)
        return bool(refused)

    def _undo(self, name: str, offer: Offer, error: PosthasteError | None) -> None:
        if self._offers.offered.get(name) is not offer:
            return  # a later change has replaced it
        if name in self._accepted:
            self._offers.add(name, self._accepted[name])
        else:
            self._offers.withdraw(name, error)
