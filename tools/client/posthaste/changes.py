# SPDX-License-Identifier: BSD-3-Clause
"""Changes of an open agent's offers, until its router has answered them."""
from __future__ import annotations

import contextlib
import logging
from typing import NamedTuple

from . import native
from .connection import Connection, Done
from .errors import Closed, PosthasteError, concerning
from .offers import Offers

log = logging.getLogger("posthaste")


class Change(NamedTuple):
    number: int  # of the event that answers it
    verb: int
    name: str
    text: str
    done: Done | None


class Changes:
    def __init__(self, connection: Connection, offers: Offers) -> None:
        self._connection, self._offers = connection, offers
        self._open: list[Change] = []
        self._refusal: PosthasteError | None = None  # the first that no flush() has raised

    def make(self, verb: int, name: str = "", text: str = "", done: Done | None = None,
             argument: int | None = None) -> None:
        """Offers, withdraws or drains. Calls done() when the router has answered."""
        with self._connection.lock:
            if number := self._connection.call(verb, text.encode(), number=argument):
                self._open.append(Change(number, verb, name, text, done))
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
        """A refusal takes back the new offers, and the other changes stay. True: it has."""
        answered = [change for change in self._open if change.number <= number]
        self._open = self._open[len(answered):]
        refused = [] if error is None or isinstance(error, Closed) else \
            [change for change in answered if change.verb == native.OFFER]
        for change in refused:
            offer = self._offers.offered.get(change.name)
            if offer is not None and offer.text == change.text:
                self._offers.withdraw(change.name)
                with contextlib.suppress(Closed):  # the core may have it with other numbers
                    self.make(native.WITHDRAW, change.name, change.name)
        if refused and error is not None:
            names = ", ".join(sorted({change.text for change in refused}))
            self._connection.callbacks.call(log.error, "the router refuses %s: %s", names,
                                            str(error))
            concerning(error, names)
            self._refusal = self._refusal or error
        for change in answered:
            if change.done is not None:
                change.done(self._refusal or error if change.verb == native.FLUSH else
                            None if refused else error)
        return bool(refused)
