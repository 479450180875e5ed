# SPDX-License-Identifier: BSD-3-Clause
"""The open agents of a process. The core's own thread keeps them registered while the program does
something else. One Python thread then passes their events on, so that callbacks are called."""
from __future__ import annotations

import atexit
import itertools
import logging
import os
import threading
from typing import Protocol

from . import native

log = logging.getLogger("posthaste")


class Attended(Protocol):
    def _attend(self) -> None:
        """Takes the events that wait, or has another thread do it."""

    def _flush(self) -> None:
        """Sends what the core holds back."""

    def _disown(self) -> None:
        """Called in the child of a fork."""


class OpenAgents:
    """The thread ends with the last agent."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._agents: dict[int, Attended] = {}  # by token
        self._tokens = itertools.count(1)
        self._running = False

    def new_token(self) -> int:
        return next(self._tokens)

    def add(self, token: int, agent: Attended) -> None:
        with self._lock:
            self._agents[token] = agent
            if not self._running:
                threading.Thread(target=self._run, name="posthaste events", daemon=True).start()
                self._running = True

    def remove(self, token: int) -> None:
        self._agents.pop(token, None)

    def _run(self) -> None:
        while True:
            token = native.functions().next_unattended()
            with self._lock:
                if not self._agents:
                    self._running = False
                    return
            self._attend(token)

    def _attend(self, token: int) -> None:
        try:
            if (agent := self._agents.get(token)) is not None:
                agent._attend()
        except BaseException:  # also sys.exit() in a callback: other agents need this thread
            log.exception("an agent could not be served")

    def flush(self) -> None:
        for agent in [*self._agents.values()]:
            agent._flush()

    def forked(self) -> None:
        """The child has no thread, and the lock may have been held by one."""
        inherited, self._agents = self._agents, {}
        self._lock, self._running = threading.RLock(), False
        for agent in inherited.values():
            agent._disown()


OPEN_AGENTS = OpenAgents()
os.register_at_fork(after_in_child=OPEN_AGENTS.forked)
atexit.register(OPEN_AGENTS.flush)
