# SPDX-License-Identifier: BSD-3-Clause
"""Figures and their goals, as a table and for JSON."""
from __future__ import annotations

import math
from typing import Any, NamedTuple


class Goal(NamedTuple):
    value: float
    at_most: bool

    @property
    def kind(self) -> str:
        return "at most" if self.at_most else "at least"


def at_most(value: float) -> Goal:
    return Goal(value, True)


def at_least(value: float) -> Goal:
    return Goal(value, False)


class Figure(NamedTuple):
    """One case of a row, in one turn."""
    case: str
    value: float | None  # None: requests failed, so there is no figure
    goal: Goal | None
    details: str = ""

    def badness(self) -> float:
        if self.value is None:
            return math.inf
        return -self.value if self.goal and not self.goal.at_most else self.value

    def reached(self) -> bool:
        assert self.goal is not None
        return self.badness() <= (self.goal.value if self.goal.at_most else -self.goal.value)


def details(*parts: str) -> str:
    return "; ".join(part for part in parts if part)


def median_turn(turns: list[Figure]) -> Figure:
    """The worse one of two in the middle. A turn without a figure is never hidden."""
    ordered = sorted(turns, key=Figure.badness)
    return ordered[-1] if ordered[-1].value is None else ordered[len(ordered) // 2]


def number(value: float | None) -> str:
    return "-" if value is None else str(value) if isinstance(value, int) else f"{value:.3f}"


def table_line(turns: list[Figure]) -> str:
    figure = median_turn(turns)
    goal = verdict = ""
    if figure.goal:
        goal = f"{figure.goal.kind} {figure.goal.value:g}"
        verdict = "met" if figure.reached() else "missed"
    each = f"runs: {' '.join(number(turn.value) for turn in turns)}" if len(turns) > 1 else ""
    return (f"  {figure.case:<34} {number(figure.value):>7}  {goal:<13} {verdict:<6}  "
            f"{details(figure.details, each)}").rstrip()


def for_json(turns: list[Figure]) -> dict[str, Any]:
    figure = median_turn(turns)
    shown = {"value": figure.value, "turns": [turn.value for turn in turns],
             "details": figure.details}
    if figure.goal is None:
        return shown
    return {**shown, "goal": figure.goal.value, "goal_is": figure.goal.kind,
            "reached": figure.reached()}
