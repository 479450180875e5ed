# SPDX-License-Identifier: BSD-3-Clause
"""Runs the handlers of a blocking agent: in its own threads, or else in the one that calls."""
from __future__ import annotations

import collections
import queue
import threading
from collections.abc import Callable

from .connection import Connection
from .message import Message
from .native import HANDLED, HOLD_QUEUED, SET_SLOTS

LOOKS_MAX = 128  # at new messages in a row whose conversations are busy


class Workers:
    """The messages of one conversation are handled one after the other, in their order. A message
    leaves the core only when a thread is free, so senders take turns."""

    def __init__(self, count: int, connection: Connection,
                 handle: Callable[[Message], None]) -> None:
        self.error: BaseException | None = None  # with which a handler has ended the program
        self.running = 0  # handlers
        self._count, self._connection, self._handle = count, connection, handle
        self._lock, self._new_context = connection.lock, connection.callbacks.context.copy
        self._ready: queue.SimpleQueue[Message | None] = queue.SimpleQueue()  # None ends a thread
        self._waiting: dict[bytes, collections.deque[Message]] = {}  # by conversation
        self._resumable: collections.deque[bytes] = collections.deque()  # those without a handler
        self._resumes = False  # these and the core take turns
        self._stopped = False
        self._threads: list[threading.Thread] = []
        connection.call(SET_SLOTS, number=min(count or 1, 2**31))

    def is_idle(self) -> bool:
        with self._lock:  # a thread may be between two handlers
            return not self.running

    def can_begin(self) -> bool:
        return self.running < (self._count or 1) and not self._stopped and \
            self._connection.has_messages(HANDLED)

    def begin(self) -> bool:
        """Begins the next handler. False: there is no message, or no free thread."""
        if not self._count:
            if (message := self._connection.next_message(HANDLED)) is not None:
                self._new_context().run(self._handle, message)
            return message is not None
        with self._lock:
            if self.running == self._count or self._stopped or self.error is not None or \
                    (message := self._next()) is None:
                return False
            self.running += 1
            self._ready.put(message)
            if len(self._threads) < self.running:
                self._threads.append(threading.Thread(target=self._run, name="posthaste handler",
                                                      daemon=True))
                self._threads[-1].start()
        return True

    def _next(self) -> Message | None:
        self._resumes = not self._resumes
        for _ in range(0 if self._resumes and self._resumable else LOOKS_MAX):
            if (message := self._connection.next_message(HANDLED)) is None:
                break
            is_busy = (conversation := message._key[:24]) in self._waiting
            message._hold(HOLD_QUEUED if is_busy else HANDLED)
            self._connection.settle(HANDLED)
            if not is_busy:
                self._waiting[conversation] = collections.deque()
                return message
            self._waiting[conversation].append(message)
        if not self._resumable:
            return None
        message = self._waiting[self._resumable.popleft()].popleft()
        message._leave_queue()
        return message

    def _run(self) -> None:
        while (message := self._ready.get()) is not None:
            try:
                self._new_context().run(self._handle, message)
            except BaseException as error:
                self.error = error
            message._release(HANDLED)
            with self._lock:
                if self._waiting[conversation := message._key[:24]]:
                    self._resumable.append(conversation)
                else:
                    del self._waiting[conversation]
                self.running -= 1
                while self.begin():
                    pass

    def take_unbegun(self) -> list[Message]:
        """No handler begins after this."""
        with self._lock:
            self._stopped = True
            return [waiting.popleft() for waiting in self._waiting.values()
                    for _ in range(len(waiting))]

    def stop(self) -> None:
        """Each thread ends after the handler that it runs."""
        for _ in self._threads:
            self._ready.put(None)
