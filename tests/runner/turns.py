# SPDX-License-Identifier: BSD-3-Clause
"""Keeps a test that compiles a program apart from the timed tests in other processes of pytest."""
from __future__ import annotations

import contextlib
import fcntl
import pathlib
from collections.abc import Iterator
from typing import BinaryIO


class Turns:
    """Timed tests share a lock, and a compiler holds it alone. Whoever waits for that lock holds a
    second one, so that new tests cannot keep a compiler waiting."""

    def __init__(self) -> None:
        self._locks: tuple[BinaryIO, BinaryIO] | None = None  # during a timed test

    @contextlib.contextmanager
    def timed(self, folder: pathlib.Path) -> Iterator[None]:
        """All processes of a run name the same folder."""
        with open(folder / "queue.lock", "ab") as queue, open(folder / "turn.lock", "ab") as turn:
            self._locks = queue, turn
            try:
                self._take(fcntl.LOCK_SH)
                yield
            finally:
                fcntl.flock(turn, fcntl.LOCK_UN)  # a forked child would keep it
                self._locks = None

    @contextlib.contextmanager
    def compiling(self) -> Iterator[None]:
        """Other tests need no turn: tools/test runs them apart from the timed ones."""
        self._take(fcntl.LOCK_EX)
        try:
            yield
        finally:
            self._take(fcntl.LOCK_SH)

    alone = compiling  # for a test that needs all processors

    def _take(self, kind: int) -> None:
        if self._locks is not None:
            queue, turn = self._locks
            fcntl.flock(turn, fcntl.LOCK_UN)
            fcntl.flock(queue, fcntl.LOCK_EX)
            fcntl.flock(turn, kind)
            fcntl.flock(queue, fcntl.LOCK_UN)


TURNS = Turns()
