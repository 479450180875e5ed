# SPDX-License-Identifier: BSD-3-Clause
"""Checks that metrics move with their cause."""
from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator

from .router import Router

RISES, FALLS = "rises", "falls"


def sum_of(text: str, name: str, label: str) -> float:
    """A histogram has the number of its samples."""
    rows = re.findall(rf"^posthaste_{name}(?:_count)?({{.*}})? (\S+)$", text, re.M)
    return sum(float(value) for labels, value in rows if not label or f'"{label}"' in labels)


@contextlib.contextmanager
def moving(router: Router, label: str = "", **changes: float | str) -> Iterator[None]:
    """After the block, waits until each metric has changed by so much, or has risen or fallen.
    It takes the sum of the series that have a label with the value `label`, or of all."""
    def values() -> dict[str, float]:
        text = router.command("show", "metrics")["text"]
        return {name: sum_of(text, name, label) for name in changes}

    def wrong() -> dict[str, float]:
        moved = {name: value - before[name] for name, value in values().items()}
        return {name: by for name, by in moved.items()
                if changes[name] not in (by, RISES * (by > 0), FALLS * (by < 0))}
    before = values()
    yield
    router.clock.wait_until(lambda: not wrong(), what=lambda: f"other changes than {wrong()}",
                            pause=0.1)
