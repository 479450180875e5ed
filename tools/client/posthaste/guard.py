# SPDX-License-Identifier: BSD-3-Clause
"""Threads that serve the sockets of agents while the program does not. The first agents of a
process get a guard each, and further ones share these."""
from __future__ import annotations

import logging
import os
import select
import threading
import time
from typing import Protocol

GUARD_SECONDS = 0.05  # between two looks at all sockets
GUARDS_MAX = 4
log = logging.getLogger("posthaste")


class Guarded(Protocol):
    descriptor: int
    due: float | None
    attended: bool  # the program has served it since the guard has

    def stand_in(self, readable: bool) -> bool:
        """Serves the socket, unless another thread has it. True: more is likely to come soon."""

    def forked(self) -> None:
        """Called in the child of a fork."""


class Guard:
    """One thread, which ends with its last line."""

    def __init__(self, line: Guarded) -> None:
        self.lines: tuple[Guarded, ...] = (line,)  # is replaced, never changed
        threading.Thread(target=self._run, name="posthaste guard", daemon=True).start()

    def _run(self) -> None:
        watched: tuple[Guarded, ...] = ()
        active: dict[int, Guarded] = {}
        while lines := self.lines:
            if lines is not watched:
                watched, everything = lines, select.poll()
                for line in lines:
                    everything.register(line.descriptor, select.POLLIN)
            ready = dict(everything.poll(0))
            now = time.monotonic()
            for line in lines:
                if line.descriptor in ready or (due := line.due) is not None and due <= now:
                    if self._serve(line, line.descriptor in ready):
                        active[line.descriptor] = line
            active = self._follow(active, now + GUARD_SECONDS)

    def _follow(self, lines: dict[int, Guarded], until: float) -> dict[int, Guarded]:
        """Serves lines without delay, until the program comes back to them. Returns those that had
        something to do."""
        active: dict[int, Guarded] = {}
        poll = select.poll()
        for descriptor in lines:
            poll.register(descriptor, select.POLLIN)
        while (now := time.monotonic()) < until:
            times = {descriptor: line.due or until for descriptor, line in lines.items()}
            ready = dict(poll.poll(max(0.0, min((until, *times.values())) - now) * 1000))
            now = time.monotonic()
            for descriptor, due in times.items():
                if descriptor in ready or due <= now:
                    line = lines[descriptor]
                    if not line.attended and self._serve(line, descriptor in ready):
                        active[descriptor] = line
                    else:
                        poll.unregister(descriptor)
                        del lines[descriptor]
                        active.pop(descriptor, None)
        return active

    @staticmethod
    def _serve(line: Guarded, readable: bool) -> bool:
        try:
            return line.stand_in(readable)
        except BaseException:  # also sys.exit() in a callback: other agents need this thread
            log.exception("an agent could not be served")
            return False


class Guards:
    """All guards of this process."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._guards: list[Guard] = []

    def add(self, line: Guarded) -> None:
        with self._lock:
            if len(self._guards) < GUARDS_MAX:
                self._guards.append(Guard(line))
            else:
                min(self._guards, key=lambda guard: len(guard.lines)).lines += (line,)

    def remove(self, line: Guarded) -> None:
        with self._lock:
            for guard in self._guards:
                if line in guard.lines:
                    guard.lines = tuple(each for each in guard.lines if each is not line)
            self._guards = [guard for guard in self._guards if guard.lines]

    def forked(self) -> None:
        """The child has none of the threads, and the lock may have been held by one."""
        inherited, self._guards, self._lock = self._guards, [], threading.RLock()
        for guard in inherited:
            lines, guard.lines = guard.lines, ()
            for line in lines:
                line.forked()


GUARDS = Guards()
os.register_at_fork(after_in_child=GUARDS.forked)
