# SPDX-License-Identifier: BSD-3-Clause
"""Tests whose time limits hold only while all processes run."""
from __future__ import annotations

import contextlib
import functools
import inspect
import pathlib
import signal
import threading
import warnings
from collections.abc import Callable
from typing import Any

import pytest

from lab import clock
from lab.laboratory import Laboratory
from lab.timing import Late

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
        self._thread = threading.Thread(target=self._watch, args=(clock.now(),))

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
            now = clock.now()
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


def end_try(lab: Laboratory) -> list[str]:
    """Ends the agents and routers of a try. Returns what is wrong with the routers."""
    while lab.closing:
        lab.closing.pop().close()
    wrong = [f"{router.name} ended with status {status}" for router in lab.routers
             if router.process is not None and (status := router.process.poll() or 0) < 0
             and status != -signal.SIGKILL]
    wrong += lab.settle()
    return wrong + [f"{name} ended with status {status}"
                    for name, status in lab.stop().items() if status]


def undecided_by_stalls(test: Callable[..., None]) -> Callable[..., None]:
    """Marks a test as timed. If it raises Late in a try with a stall, it runs again in an emptied
    laboratory, and its report gets the property `excuse`. Any other failure counts, and so does
    that of the last try. The test must build its network itself, from the fixture `lab`, and must
    stop no router with SIGSTOP."""
    parameters = dict(inspect.signature(test).parameters)
    takes_request = "request" in parameters

    @functools.wraps(test)
    def run(lab: Laboratory, request: pytest.FixtureRequest, **others: Any) -> None:
        if takes_request:
            others["request"] = request
        for _ in range(TRIES - 1):
            meter = StallMeter(lab)
            try:
                with meter:
                    return test(lab, **others)
            except Late as late:
                if not meter.stalls:
                    raise
                if wrong := end_try(lab):
                    raise AssertionError("\n".join(wrong)) from late
                excuse = " ".join(f"{late}; {meter.stalls[-1]}".split())
            request.node.user_properties.append(("excuse", excuse))
            warnings.warn(f"undecided: {excuse}", stacklevel=1)
            lab.start_over()
        return test(lab, **others)

    # pytest chooses the fixtures by the signature.
    parameters["request"] = inspect.Parameter("request", inspect.Parameter.POSITIONAL_OR_KEYWORD)
    setattr(run, "__signature__", inspect.Signature(
        [each.replace(kind=inspect.Parameter.KEYWORD_ONLY) for each in parameters.values()]))
    return pytest.mark.timed(run)
