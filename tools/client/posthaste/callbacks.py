# SPDX-License-Identifier: BSD-3-Clause
"""Calls into the application that arise while the library holds a lock."""
from __future__ import annotations

import collections
import logging
import threading
from collections.abc import Callable
from typing import Any

from .tracing import untraced_context

log = logging.getLogger("posthaste")


class Callbacks:
    """Runs an agent's callbacks and log calls in order, one at a time, and outside its locks.
    Logging counts as application code, since a handler may use the agent."""

    def __init__(self) -> None:
        self.context = untraced_context()  # in which the agent was opened
        self.locks: list[Any] = []  # the agent's RLocks
        self.pending: collections.deque[tuple[Callable[..., object], tuple[object, ...]]] = \
            collections.deque()
        # The thread within run(). It is a claim that other threads never block on.
        self._runner: dict[str, list[int]] = {}

    def call(self, function: Callable[..., object], *arguments: object) -> None:
        """Calls the function now if possible. A lock's holder must call run() after release."""
        self.pending.append((function, arguments))
        self.run()

    def warn(self, text: str, *arguments: object) -> None:
        self.call(log.warning, text, *arguments)

    def are_due(self) -> bool:
        return bool(self.pending) and not self._runner

    def run(self) -> None:
        while self.are_due() and not self._holds_lock():
            claim = [threading.get_ident()]
            try:
                while self._runner.setdefault("thread", claim) is claim and self.pending:
                    function, arguments = self.pending.popleft()
                    self.context.copy().run(function, *arguments)
            finally:
                if self._runner.get("thread") is claim:
                    self._runner.clear()

    def finish(self, timeout: float) -> None:
        """Like run(), but also waits for the calls that another thread is making."""
        if self._runner.get("thread") != [threading.get_ident()] and not self._holds_lock():
            finished = threading.Event()
            self.call(finished.set)
            finished.wait(timeout)

    def _holds_lock(self) -> bool:
        return any(lock._is_owned() for lock in self.locks)
