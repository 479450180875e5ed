# SPDX-License-Identifier: BSD-3-Clause
"""The list of scenarios. A module adds its scenarios when it is imported."""
from __future__ import annotations

import functools
from collections.abc import Callable

from harness import Bench
from stage import Stage

SCENARIOS: dict[str, Callable[[Stage], None]] = {}
ON_BENCH: set[Callable[[Stage], None]] = set()
WITH_ONE_ROUTER: set[Callable[[Stage], None]] = set()
WITH_ONE_SLOT: set[Callable[[Stage], None]] = set()
ALONE: set[Callable[[Stage], None]] = set()


def scenario(check: Callable[[Stage], None]) -> Callable[[Stage], None]:
    """Adds a scenario. By default it starts with a registered client that knows two routers."""
    assert check.__name__ not in SCENARIOS, f"two scenarios are named {check.__name__}"
    SCENARIOS[check.__name__] = check
    return check


def on_bench(check: Callable[[Bench], None]) -> Callable[[Stage], None]:
    """This scenario answers the client's registration itself, so it reads frames from the bench.
    It has tight time limits, and runs alone."""
    @functools.wraps(check)
    def with_bench(stage: Stage) -> None:
        check(stage.bench)

    ON_BENCH.add(with_bench)
    return alone(with_bench)


def with_one_router(check: Callable[[Stage], None]) -> Callable[[Stage], None]:
    """The client of this scenario knows only the first router."""
    WITH_ONE_ROUTER.add(check)
    return check


def with_one_slot(check: Callable[[Stage], None]) -> Callable[[Stage], None]:
    """The client of this scenario handles one request at a time."""
    WITH_ONE_SLOT.add(check)
    return check


def alone(check: Callable[[Stage], None]) -> Callable[[Stage], None]:
    """This scenario races a short timer of the client, so no other runs meanwhile."""
    ALONE.add(check)
    return check
