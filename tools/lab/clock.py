# SPDX-License-Identifier: BSD-3-Clause
"""The time of a laboratory. One in virtual time has another clock."""
from __future__ import annotations

import select
import time
from collections.abc import Callable
from typing import Any

from lab.timing import HANG_SECONDS, require_limits_allowed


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
