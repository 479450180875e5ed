# SPDX-License-Identifier: BSD-3-Clause
"""The open agents of a process. The core's own thread keeps them registered while the program does
something else. One Python thread then passes their events on, so that callbacks are called."""
from __future__ import annotations

import _thread
import atexit
import contextlib
import ctypes
import itertools
import logging
import os
import sys
import threading
import time
import weakref
from collections.abc import Callable
from typing import Protocol

from . import native
from .polling import end_inherited_waits, uses_greenlets, wait_readable

EXIT_SECONDS = 3.0  # for the pending messages of all agents that are still open at exit

log = logging.getLogger("posthaste")


class Attended(Protocol):
    def _attend(self) -> None:
        """Takes the events that wait, or has another thread do it."""

    def _at_exit(self, until: float) -> None:
        """Delivers pending messages until this time, and logs the rest."""

    def _disown(self) -> None:
        """Called in the child of a fork."""


class OpenAgents:
    """The thread ends with the last agent."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        # By token. The references are weak, so that a forgotten agent is noticed.
        self._agents: dict[int, Callable[[], Attended | None]] = {}
        self._tokens = itertools.count(1)
        self._running = False
        self._has_worker_exit = False

    def new_token(self) -> int:
        return next(self._tokens)

    def add(self, token: int, agent: Attended) -> None:
        with self._lock:
            self._agents[token] = weakref.ref(agent)
            if not self._running:
                self._start()
        self._watch_worker_exit()

    def _watch_worker_exit(self) -> None:
        if self._has_worker_exit or not (workers := sys.modules.get("multiprocessing.util")):
            return
        multiprocessing = sys.modules["multiprocessing"]
        if multiprocessing.parent_process() is not None:
            self._has_worker_exit = True
            workers.Finalize(None, self._at_worker_exit, exitpriority=-100)
        elif getattr(multiprocessing.current_process(), "_inheriting", False):  # it still imports
            workers.register_after_fork(self, OpenAgents._watch_worker_exit)

    def keep(self, token: int, agent: Attended) -> None:
        """Keeps an open agent alive after the application has dropped it."""
        self._agents[token] = lambda: agent

    def remove(self, token: int) -> None:
        self._agents.pop(token, None)

    def _start(self) -> None:
        if (descriptor := native.functions().watch_unattended(True)) < 0:
            raise OSError(number := ctypes.get_errno(), os.strerror(number))
        if uses_greenlets():  # a Thread that ends after fork() prints a traceback there
            _thread.start_new_thread(self._run, (descriptor, self._agents))
        else:
            threading.Thread(target=self._run, args=(descriptor, self._agents),
                             name="posthaste events", daemon=True).start()
        self._running = True

    def _run(self, descriptor: int, agents: object) -> None:
        functions = native.functions()
        while agents is self._agents:  # a greenlet survives fork(), and must end in the child
            token = functions.next_unattended()
            with self._lock:
                if not self._agents:
                    self._running = False
                    functions.watch_unattended(False)
                    return
            if token:
                self._attend(token)
            else:
                wait_readable((descriptor,))

    def _attend(self, token: int) -> None:
        try:
            if (reference := self._agents.get(token)) and (agent := reference()) is not None:
                agent._attend()
        except BaseException:  # also sys.exit() in a callback: other agents need this thread
            log.exception("failed to process an agent's events")

    def _alive(self) -> list[Attended]:
        return [agent for each in [*self._agents.values()] if (agent := each()) is not None]

    def at_exit(self) -> None:
        until = time.monotonic() + EXIT_SECONDS
        with contextlib.ExitStack() as stack:  # an exception for one agent skips no other
            for agent in self._alive():
                stack.callback(agent._at_exit, until)

    def _at_worker_exit(self) -> None:
        """A forked child of multiprocessing skips atexit. It joins its threads only after this
        call, so they may still need their agents."""
        def others() -> list[threading.Thread]:
            return [thread for thread in threading.enumerate()
                    if not thread.daemon and thread not in (main, threading.current_thread())]

        def after_others() -> None:
            while threads := others():
                threads[0].join()
            self.at_exit()
        main = threading.current_thread()
        if self._agents and others():
            threading.Thread(target=after_others, name="posthaste exit", daemon=False).start()
        else:
            self.at_exit()

    def forked(self) -> None:
        """The child has no thread, and the lock may have been held by one."""
        inherited, self._agents = self._alive(), {}
        self._lock, self._running, self._has_worker_exit = threading.RLock(), False, False
        for agent in inherited:
            agent._disown()
        end_inherited_waits()


OPEN_AGENTS = OpenAgents()
os.register_at_fork(after_in_child=OPEN_AGENTS.forked)
atexit.register(OPEN_AGENTS.at_exit)
