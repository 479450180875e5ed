# SPDX-License-Identifier: BSD-3-Clause
"""From turns to the lines of the table, as Markdown and for JSON."""
from __future__ import annotations

import math
import statistics
from typing import Any, NamedTuple

from benchmark.messages.rows import STAND_IN, Line, Row
from benchmark.messages.turns import Turn

FAULTS = ("lost", "damaged", "repeated", "errors")
UNITS = {"per_second": ((1e6, "M/s"), (1e3, "k/s"), (1, "/s")),
         "median_us": ((1e3, "ms"), (1, "us")), "p99_us": ((1e3, "ms"), (1, "us"))}


def three_digits(value: float) -> str:
    return f"{value:.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


class Side(NamedTuple):
    """One figure of one server, in all turns."""
    figure: str
    turns: list[Turn]
    way: str = ""

    def values(self) -> list[float]:
        return [getattr(turn, self.figure) for turn in self.turns]

    def median(self) -> float:
        return statistics.median(self.values())

    def speed(self) -> float:
        """0: nothing has arrived."""
        median = self.median()
        return median if self.figure == "per_second" or median == 0 else 1 / median

    def total(self, name: str) -> int:
        return sum(getattr(turn, name) for turn in self.turns)

    def faults(self) -> dict[str, int]:
        return {name: self.total(name) for name in FAULTS if self.total(name)}

    def cell(self) -> str:
        units = UNITS[self.figure]
        scale, unit = next((each for each in units if self.median() >= each[0]), units[-1])
        low, median, high = (three_digits(value / scale) for value in
                             (min(self.values()), self.median(), max(self.values())))
        parts = [f"{median} {unit}" + (f" ({low} to {high})" if len(self.turns) > 1 else "")]
        for name, count in self.faults().items():
            whole = f" of {self.total('expected')}" if name == "lost" else ""
            parts.append(f"{count}{whole} {name}")
        if self.way == STAND_IN:
            parts.append(f"with {STAND_IN}")
        return "; ".join(parts)

    def for_json(self) -> dict[str, Any]:
        return {"median": self.median(), "turns": self.values(),
                **({"way": self.way} if self.way else {}),
                **{name: self.total(name) for name in ("expected", *FAULTS)},
                **{name: statistics.median(getattr(turn, name) for turn in self.turns)
                   for name in ("server_us", "senders_us", "receivers_us", "sleeps")}}


class Result(NamedTuple):
    row: str
    title: str
    line: Line
    ours: Side
    theirs: Side | None

    def ratio(self) -> float | None:
        """Rounded down, so that a ratio that misses its goal is not shown as equal to it."""
        if self.theirs is None or self.theirs.speed() == 0:
            return None
        return math.floor(round(100 * self.ours.speed() / self.theirs.speed(), 6)) / 100

    def reached(self) -> bool | None:
        """None: there is nothing to judge by."""
        ratio = self.ratio()
        if self.ours.faults():
            return False
        return None if ratio is None or self.line.goal is None else ratio >= self.line.goal

    def cells(self) -> list[str]:
        ratio = self.ratio()
        return [self.title, self.ours.cell(), self.theirs.cell() if self.theirs else "",
                "" if ratio is None else f"{ratio:.2f}",
                "" if self.line.goal is None else f"{self.line.goal:.1f}",
                {None: "", True: "met", False: "missed"}[self.reached()]]

    def for_json(self, rival: str) -> dict[str, Any]:
        return {"row": self.row, "what": self.title, "figure": self.line.figure,
                "posthaste": self.ours.for_json(),
                rival: self.theirs.for_json() if self.theirs else None,
                "ratio": self.ratio(), "goal": self.line.goal, "reached": self.reached()}


def best(figure: str, ways: dict[str, list[Turn]]) -> Side | None:
    """The fastest way to use libnats, of those without faults if there are any."""
    sides = [Side(figure, turns, way) for way, turns in ways.items()]
    sides.sort(key=lambda side: (not side.faults(), side.speed()))
    return sides[-1] if sides else None


def results(row: Row, ours: list[Turn], ways: dict[str, list[Turn]]) -> list[Result]:
    return [Result(row.name, title, line, Side(line.figure, ours), best(line.figure, ways))
            for line, title in zip(row.lines, row.titles())]


def markdown(heading: str, rival: str, lines: list[Result]) -> str:
    rows = [[heading, "posthaste", rival, "speed ratio", "goal", "result"],
            *(line.cells() for line in lines)]
    text = [f"| {' | '.join(cells)} |" for cells in rows]
    return "\n".join([text[0], "|---|---:|---:|---:|---:|---|", *text[1:]])
