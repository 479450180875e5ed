# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios for the length of the client's waits: their jitter and their upper limits.

A slow machine makes a wait longer. So each scenario tries until one wait is short enough."""
from __future__ import annotations

import time
from collections.abc import Callable

from fields import OVERLOADED, UNKNOWN_AGENT
from frames import Frame
from registry import scenario
from stage import ANN, Stage


def check_longest_wait(stage: Stage, refuse: Callable[[Frame], None]) -> None:
    copy = stage.call(ANN)
    waits: list[float] = []
    # Without a limit, the eighth wait would be 1.28 s. Without jitter, none is below 0.5 s.
    while not any(0.37 < wait < 0.49 for wait in waits[7:]):
        assert len(waits) < 20, f"no wait is 0.5 s less a random part: {waits}"
        refused_at = time.time()
        refuse(copy)
        while stage.time_of(copy) < refused_at:  # a timeout may have caused more copies
            copy = stage.copy_of(copy)
        waits.append(round(stage.time_of(copy) - refused_at, 3))


@scenario
def wait_after_errors_has_jitter_and_a_limit(stage: Stage) -> None:
    check_longest_wait(stage, lambda frame: stage.error(frame, OVERLOADED))


@scenario
def wait_after_refusals_has_jitter_and_a_limit(stage: Stage) -> None:
    check_longest_wait(stage, lambda frame: stage.decline(frame, OVERLOADED))


@scenario
def wait_after_timeouts_has_jitter(stage: Stage) -> None:
    copy = stage.post()
    for step in range(12):
        before, copy = copy, stage.copy_of(copy)
        wait = stage.time_of(copy) - stage.time_of(before)
        if step >= 2 and wait < 0.96 * min(1.0, 0.1 * 2**step):
            return
    raise AssertionError("no wait was cut by a random part")


@scenario
def wait_for_an_absent_destination_is_short(stage: Stage) -> None:
    assert any(stage.check_not_delivered(lambda frame: stage.error(frame, UNKNOWN_AGENT)) < 1.0
               for _ in range(4)), "each call took more than a second"
