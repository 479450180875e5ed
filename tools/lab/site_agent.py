# SPDX-License-Identifier: BSD-3-Clause
"""An agent of the Python package that keeps what happens to it."""
from __future__ import annotations

import contextlib
import threading
import uuid
from typing import Any

from . import clock
from . import laboratory  # noqa: F401  (it puts the package on the path)
from .timing import unless_quick

import posthaste


class SiteAgent(posthaste.blocking.Agent):
    """`states` has each change of its state, with the error's text."""

    def __init__(self, *routers: str, **options: Any) -> None:
        self.states: list[tuple[str, str]] = []
        self.received: list[bytes] = []
        super().__init__(*routers, on_state=self._note_state, **options)

    def _note_state(self, state: str, error: posthaste.PosthasteError | None) -> None:
        self.states.append((state, str(error or "")))

    def registers(self) -> int:
        """How many registers routers have acknowledged. `states` does not show each of these."""
        return self._open_connection().call(posthaste.native.REGISTERS)

    def echo(self) -> SiteAgent:
        """Starts a thread that adds the data of each message to `received`, and returns it to the
        sender of a request. For a capability, call serve(NAME, agent.take) as well."""
        def work() -> None:
            with contextlib.suppress(posthaste.PosthasteError):
                for message in self:
                    message.settle(self.take(message))
        threading.Thread(target=work, daemon=True).start()
        return self

    def take(self, message: posthaste.Message) -> bytes:
        self.received.append(message.data)
        return message.data

    def reaches(self, to: uuid.UUID | str, seconds: float | None = None, size: int = 8) -> float:
        """Sends requests until one is answered. Returns the seconds that this took."""
        seconds = unless_quick(20.0) if seconds is None else seconds
        begin = clock.now()
        while True:
            try:
                self.request(to, bytes(size), timeout=0.5 if size < 1000 else seconds)
                return clock.now() - begin
            except posthaste.PosthasteError as error:
                if isinstance(error, posthaste.Closed) or clock.now() > begin + seconds:
                    raise AssertionError(f"{to} is not reached: {error!r}; "
                                         f"states of the sender: {self.states}") from None

    def abandon(self) -> None:
        """Closes without waiting for messages on their way."""
        with contextlib.suppress(posthaste.PosthasteError):
            self.close(0.0)
