# SPDX-License-Identifier: BSD-3-Clause
"""SIGINT and SIGTERM, while agents wait to be told to end."""
from __future__ import annotations

import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Any

NUMBERS = signal.SIGINT, signal.SIGTERM


def is_application_handler(handler: Any) -> bool:
    """False for the defaults of Python and asyncio.run(), which would prevent draining."""
    name = getattr(getattr(handler, "func", handler), "__qualname__", None)  # also of backports
    return callable(handler) and handler is not signal.default_int_handler and \
        name != "Runner._on_sigint"


class Signals:
    """The first signal tells all listeners. Another SIGINT raises KeyboardInterrupt. The program's
    own handlers run too. They are back in place when the last listener has gone, and in the child
    of a fork."""

    def __init__(self) -> None:
        self._listeners: list[Callable[[], None]] = []
        self._untold: list[Callable[[], None]] = []
        self._earlier: dict[int, Any] = {}
        self._is_chaining = False

    @contextlib.contextmanager
    def calling(self, listener: Callable[[], None]) -> Iterator[None]:
        """Does nothing outside the main thread, since only that one can handle signals."""
        if threading.current_thread() is not threading.main_thread():
            yield
            return
        self._listeners.append(listener)
        self._untold.append(listener)
        try:
            if not self._earlier:
                self._earlier = {number: signal.signal(number, self._take) for number in NUMBERS}
            yield
        finally:
            self._listeners = [each for each in self._listeners if each is not listener]
            self._untold = [each for each in self._untold if each is not listener]
            if not self._listeners:
                self.restore()

    def _take(self, number: int, frame: object) -> None:
        if self._is_chaining:  # the application's handler calls the one that it has replaced
            return
        untold, self._untold = self._untold, []
        for listener in untold:
            listener()
        if is_application_handler(earlier := self._earlier.get(number, signal.SIG_DFL)):
            try:
                self._is_chaining = True
                earlier(number, frame)
            finally:
                self._is_chaining = False
        if not untold and number == signal.SIGINT:
            raise KeyboardInterrupt

    def restore(self) -> None:
        earlier, self._earlier = self._earlier, {}
        self._listeners, self._untold = [], []
        for number, handler in earlier.items():
            if signal.getsignal(number) == self._take:  # else the program has set another one
                signal.signal(number, signal.SIG_DFL if handler is None else handler)


SIGNALS = Signals()
os.register_at_fork(after_in_child=SIGNALS.restore)
