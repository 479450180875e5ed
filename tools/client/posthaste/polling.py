# SPDX-License-Identifier: BSD-3-Clause
"""Waits that cooperate with gevent, where blocking in C would stop every greenlet."""
from __future__ import annotations

import os
import select
import threading
import time
import types
from collections.abc import Sequence

TURN_SECONDS, PAUSE_SECONDS = 0.005, 0.0001  # of a greenlet that never has to wait
WATCHED: set[int] = set()  # descriptors in wait_readable()
PLACEHOLDERS: set[int] = set()  # see end_inherited_waits()


def uses_greenlets() -> bool:
    """Whether the application has monkey-patched the standard library."""
    return not isinstance(select.select, types.BuiltinFunctionType)


def wait_readable(descriptors: Sequence[int], timeout: float | None = None) -> None:
    WATCHED.update(descriptors)
    try:
        if hasattr(select, "poll"):  # eventlet removes it
            poll = select.poll()
            for descriptor in descriptors:
                poll.register(descriptor, select.POLLIN)
            poll.poll(None if timeout is None else timeout * 1000)
        else:
            select.select(descriptors, (), (), timeout)
    finally:
        WATCHED.difference_update(descriptors)
        for descriptor in PLACEHOLDERS.intersection(descriptors):
            PLACEHOLDERS.remove(descriptor)
            os.close(descriptor)


def end_inherited_waits() -> None:
    """Greenlets survive fork(), but the library closes its descriptors in the child, and libev
    aborts if it watches a closed one. So a readable pipe stands in until each wait has ended."""
    closed = {each for each in WATCHED if not os.path.exists(each)} if uses_greenlets() else set()
    WATCHED.clear()
    if closed:
        reader, writer = os.pipe()
        os.close(writer)
        for descriptor in closed - {reader}:
            os.dup2(reader, descriptor, inheritable=False)
        if reader not in closed:
            os.close(reader)
        PLACEHOLDERS.update(closed)


class GreenletWait:
    """A wait for an agent's socket that another greenlet can interrupt."""

    def __init__(self) -> None:
        self._reader, self._writer = os.pipe()
        self._waiting = threading.RLock()
        self._is_woken = self._is_closed = False
        self._turn_ends = 0.0

    def give_way(self) -> None:
        """Lets other greenlets and timers run now and then."""
        if time.monotonic() >= self._turn_ends:
            wait_readable((), PAUSE_SECONDS)
            self._turn_ends = time.monotonic() + TURN_SECONDS

    def wait(self, descriptor: int, timeout: float) -> None:
        with self._waiting:
            if not self._is_closed:
                wait_readable((descriptor, self._reader), timeout)
                self._turn_ends = time.monotonic() + TURN_SECONDS
            if self._is_woken and not self._is_closed:
                os.read(self._reader, 64)
                self._is_woken = False

    def wake(self) -> None:
        if not self._is_woken and not self._is_closed:
            self._is_woken = True
            os.write(self._writer, b"\0")

    def close(self, after_fork: bool = False) -> None:
        """Returns when no greenlet watches the agent's socket, which may then be closed."""
        if self._is_closed:
            return
        if after_fork:
            self._waiting = threading.RLock()
        else:
            self.wake()
        self._is_closed = True
        with self._waiting:
            os.close(self._reader)
            os.close(self._writer)
