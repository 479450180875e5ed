# SPDX-License-Identifier: BSD-3-Clause
"""Tests whose claim holds only while all processes run, such as a time limit or "no loss"."""
from __future__ import annotations

import contextlib
import functools
import pathlib
import threading
import time
import warnings
from collections.abc import Callable
from typing import Any

from .laboratory import Laboratory

STALL_SECONDS = 0.2
STEP_SECONDS = 0.05
TRIES = 4


class StallMeter:
    """Notes when the machine holds up this process or a thread of a router. It asks only the
    kernel, so a router that is slow or blocks by its own fault has not stalled."""

    def __init__(self, lab: Laboratory) -> None:
        self.stalls: list[str] = []
        self._lab = lab
        self._waited: dict[pathlib.Path, float] = {}  # by thread: seconds without a processor
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._watch, args=(time.monotonic(),))

    def __enter__(self) -> StallMeter:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def _watch(self, before: float) -> None:
        is_last = False
        while not is_last:
            is_last = self._stop.wait(STEP_SECONDS)
            for router in list(self._lab.routers):
                if router.process is not None and router.process.returncode is None:
                    with contextlib.suppress(OSError):  # it has ended
                        self._look_at(router.name, pathlib.Path(f"/proc/{router.process.pid}"))
            now = time.monotonic()
            self._note("the test", now - before - STEP_SECONDS)
            before = now

    def _look_at(self, name: str, process: pathlib.Path) -> None:
        if (process / "stat").read_text().rpartition(")")[2].split()[0] == "T":
            self.stalls.append(f"{name} was stopped")
        for thread in (process / "task").iterdir():
            waited = int((thread / "schedstat").read_text().split()[1]) / 1e9
            self._note(name, waited - self._waited.get(thread, 0.0))
            self._waited[thread] = waited

    def _note(self, who: str, seconds: float) -> None:
        if seconds > STALL_SECONDS:
            self.stalls.append(f"{who} waited {seconds:.1f} s for a processor")


def undecided_by_stalls(test: Callable[..., None]) -> Callable[..., None]:
    """If the test fails in a run with a stall, it runs again in an emptied laboratory. A failure
    without a stall counts, and so does that of the last try. The test must build its network
    itself, from the fixture `lab`, and must stop no router with SIGSTOP."""
    @functools.wraps(test)
    def run(lab: Laboratory, **others: Any) -> None:
        for _ in range(TRIES - 1):
            meter = StallMeter(lab)
            try:
                with meter:
                    return test(lab, **others)
            except Exception as error:
                if not meter.stalls:
                    raise
                warnings.warn(f"undecided, since {meter.stalls[-1]}: {error!r}", stacklevel=1)
            lab.start_over()
        return test(lab, **others)
    return run
