# SPDX-License-Identifier: BSD-3-Clause
"""The lists of scenarios. A module adds its scenarios when it is imported."""
from __future__ import annotations

from collections.abc import Callable

from harness import Bench
from stage import Stage

SCENARIOS: list[Callable[[Bench], None]] = []
EXTENDED_SCENARIOS: dict[str, Callable[[Stage], None]] = {}
WITH_ONE_ROUTER: set[Callable[[Stage], None]] = set()
WITH_ONE_SLOT: set[Callable[[Stage], None]] = set()
ALONE: set[Callable[[Stage], None]] = set()


def scenario(check: Callable[[Bench], None]) -> Callable[[Bench], None]:
    SCENARIOS.append(check)
    return check


def extended(check: Callable[[Stage], None]) -> Callable[[Stage], None]:
    """Adds a scenario that a basic client need not pass. Its name gets the prefix "extended"."""
    name = f"extended_{check.__name__}"
    assert name not in EXTENDED_SCENARIOS, f"two scenarios are named {name}"
    EXTENDED_SCENARIOS[name] = check
    return check


def with_one_router(check: Callable[[Stage], None]) -> Callable[[Stage], None]:
    """The client of this extended scenario knows only the first router."""
    WITH_ONE_ROUTER.add(check)
    return check


def with_one_slot(check: Callable[[Stage], None]) -> Callable[[Stage], None]:
    """The client of this extended scenario handles one request at a time."""
    WITH_ONE_SLOT.add(check)
    return check


def alone(check: Callable[[Stage], None]) -> Callable[[Stage], None]:
    """This extended scenario races a short timer of the client, so no other runs meanwhile."""
    ALONE.add(check)
    return check
