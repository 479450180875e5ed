# SPDX-License-Identifier: BSD-3-Clause
"""The requests that this agent has taken, until their callers have the answers."""
from __future__ import annotations

from collections.abc import Callable

from .delivery import Delivery, Sequence

TIDY_FIRST = 1_024  # jobs
JOBS_MAX = 200_000  # then the oldest are forgotten: the program does not answer them
PARTS_MAX, PARTS_BYTES_MAX = 256, 2**20  # on their way; and as many that wait for the caller


class Job:
    """One request."""

    cancelled = False
    takes_parts = False  # its caller does
    sequence: Sequence | None = None  # of its parts
    answer: Delivery | None = None
    parts = parts_bytes = 0  # on their way
    # Called once, with the core's lock.
    on_cancel: Callable[[], None] | None = None
    on_room: Callable[[], None] | None = None

    def __init__(self, key: bytes, deadline: float) -> None:
        self.key = key
        self.deadline = deadline

    def is_wanted(self, now: float) -> bool:
        return not self.cancelled and now < self.deadline

    def is_full(self) -> bool:
        return not self.cancelled and (self.parts >= PARTS_MAX or
                                       self.parts_bytes >= PARTS_BYTES_MAX)

    def cancel(self) -> None:
        self.cancelled = True
        on_cancel, self.on_cancel = self.on_cancel, None
        if on_cancel is not None:
            on_cancel()
        self.tell_room()

    def tell_room(self) -> None:
        if self.on_room is not None and not self.is_full():
            on_room, self.on_room = self.on_room, None
            on_room()


class Jobs(dict[bytes, Job]):
    """By the key of the request."""

    tidy_at = TIDY_FIRST

    def add(self, key: bytes, deadline: float, now: float) -> Job:
        if len(self) >= self.tidy_at:
            wanted = [job for job in self.values() if job.is_wanted(now)][-JOBS_MAX // 2:]
            self.clear()
            self.update((job.key, job) for job in wanted)
            self.tidy_at = max(TIDY_FIRST, 2 * len(self))
        job = self[key] = Job(key, deadline)
        return job
