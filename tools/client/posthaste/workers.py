# SPDX-License-Identifier: BSD-3-Clause
"""Threads that run the handlers of a blocking agent."""
from __future__ import annotations

import collections
import queue
import threading
from collections.abc import Callable

from .message import Message


class Workers:
    """The messages of one conversation are handled one after the other, in their order."""

    def __init__(self, count: int, handle: Callable[[Message], None]) -> None:
        self.error: BaseException | None = None  # with which a handler has ended the program
        self.running = 0  # conversations
        self._count, self._handle = count, handle
        self._lock = threading.RLock()
        self._ready: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()  # None ends a thread
        self._waiting: dict[bytes, collections.deque[Message]] = {}  # by conversation
        self._threads: list[threading.Thread] = []

    def add(self, message: Message) -> None:
        conversation = message._key[:24]
        with self._lock:
            if conversation in self._waiting:
                self._waiting[conversation].append(message)
                return
            self._waiting[conversation] = collections.deque((message,))
            self.running += 1
        self._ready.put(conversation)
        if len(self._threads) < min(self._count, self.running):
            self._threads.append(threading.Thread(target=self._run, name="posthaste handler",
                                                  daemon=True))
            self._threads[-1].start()

    def _run(self) -> None:
        while (conversation := self._ready.get()) is not None:
            with self._lock:
                waiting = self._waiting[conversation]
                message = waiting.popleft() if waiting else None
            try:
                if message is not None:
                    self._handle(message)
            except BaseException as error:
                self.error = error
            with self._lock:
                if waiting:
                    self._ready.put(conversation)  # behind the other conversations
                else:
                    del self._waiting[conversation]
                    self.running -= 1

    def take_unbegun(self) -> list[Message]:
        with self._lock:
            return [waiting.popleft() for waiting in self._waiting.values()
                    for _ in range(len(waiting))]

    def stop(self) -> None:
        """Each thread ends after the handler that it runs."""
        for _ in self._threads:
            self._ready.put(None)
