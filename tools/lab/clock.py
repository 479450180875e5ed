# SPDX-License-Identifier: BSD-3-Clause
"""The only clock that test code reads: real time, or simulated time in a virtual laboratory."""
from __future__ import annotations

import contextlib
import pathlib
import select
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from lab.timing import HANG_SECONDS, require_limits_allowed

SOURCES = tuple(f"{pathlib.Path(__file__).resolve().parents[2]}/{name}/"
                for name in ("tests", "tools"))
# The functions of the module `time` that read a real clock.
REAL_TIME_FUNCTIONS = tuple(name + unit for unit in ("", "_ns")
                            for name in ("clock_gettime", "monotonic", "perf_counter", "time"))


class MixedClocks(AssertionError):
    """Code has read the real clock during simulated time."""


class Clock:
    is_real = True

    def now(self) -> float:
        return time.monotonic()

    def let_pass(self, seconds: float) -> None:
        select.select([], [], [], seconds)

    def wait_until(self, condition: Callable[..., Any], timeout: float = HANG_SECONDS,
                   what: str | Callable[[], str] = "the condition", pause: float = 0.01) -> Any:
        """Polls where nothing can be awaited; returns the first true value of condition().

        what: is said where it never comes; a function is asked then. pause: seconds between two
        calls, longer where a call takes much of a CPU."""
        if self.is_real and timeout < HANG_SECONDS:
            require_limits_allowed(timeout, what)
        deadline = self.now() + timeout
        while not (value := condition()):
            if self.now() >= deadline:
                raise TimeoutError(f"{what() if callable(what) else what}: not within {timeout} s")
            self.let_pass(pause)
        return value


REAL_CLOCK = Clock()
_current = REAL_CLOCK


def now() -> float:
    """Seconds since an arbitrary moment. Only differences have a meaning."""
    return _current.now()


def unix_time() -> float:
    """The real date, to compare with the timestamps of real processes."""
    return time.time()


def wait_until(*arguments: Any, **options: Any) -> Any:
    """See Clock.wait_until()."""
    return _current.wait_until(*arguments, **options)


@contextlib.contextmanager
def simulated_by(simulator: Clock) -> Iterator[None]:
    """Makes now() and wait_until() follow the simulator. Meanwhile, code of this project that reads
    the real clock in this thread gets MixedClocks: its result would depend on the uptime."""
    global _current
    thread = threading.get_ident()

    def guarded(read: Callable[..., float]) -> Callable[..., float]:
        def guard(*arguments: int) -> float:
            caller = sys._getframe(1).f_code.co_filename
            if threading.get_ident() == thread and caller.startswith(SOURCES):
                raise MixedClocks(f"{caller} reads the real clock during simulated time; "
                                  "use lab.clock.now()")
            return read(*arguments)
        return guard

    functions = {name: getattr(time, name) for name in REAL_TIME_FUNCTIONS}
    previous, _current = _current, simulator
    vars(time).update({name: guarded(read) for name, read in functions.items()})
    try:
        yield
    finally:
        vars(time).update(functions)
        _current = previous
