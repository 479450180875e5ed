# SPDX-License-Identifier: BSD-3-Clause
"""From turns to the lines of the table, as Markdown and for JSON."""
from __future__ import annotations

import math
import statistics
from typing import Any, NamedTuple

from benchmark.messages.rows import SINGLE_THREADED, STAND_IN, Line, Row
from benchmark.messages.turns import FAULTS, Turn

TIMES = ((1e3, " ms"), (1, " us"))
UNITS = {"per_second": ((1e6, " M/s"), (1e3, " k/s"), (1, " /s")),
         "bytes_each": ((1e3, " kB"),),
         "of_highest": ((0.01, " %"),), "core_share": ((0.01, " %"),)}  # the others are times
HIGHER_IS_BETTER = ("per_second", "of_highest")
LIBRARY = "library"
NATS_CLIENTS = (LIBRARY, SINGLE_THREADED)


def three_digits(value: float) -> str:
    return f"{value:.{0 if value >= 100 else 1 if value >= 10 else 2}f}"


def size_text(size: int) -> str:
    return next(f"{size // unit} {name}" for unit, name in ((1 << 20, "MiB"), (1 << 10, "KiB"),
                                                            (1, "bytes")) if size % unit == 0)


def unit_of(figure: str, value: float) -> tuple[float, str]:
    units = UNITS.get(figure, TIMES)
    return next((each for each in units if value >= each[0]), units[-1])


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
        return median if self.figure in HIGHER_IS_BETTER or median == 0 else 1 / median

    def total(self, name: str) -> int:
        return sum(getattr(turn, name) for turn in self.turns)

    def faults(self) -> dict[str, int]:
        return {name: self.total(name) for name in FAULTS if self.total(name)}

    def cell(self) -> str:
        scale, unit = unit_of(self.figure, self.median())
        low, median, high = (three_digits(value / scale) for value in
                             (min(self.values()), self.median(), max(self.values())))
        parts = [f"{median}{unit}" + (f" ({low} to {high})" if len(self.turns) > 1 else "")]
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
    others: dict[str, Side]  # by their systems; they have no ratio
    clients: dict[str, Side]  # by NATS_CLIENTS; `theirs` is the better one

    def is_tie(self) -> bool:
        """The ranges overlap, at the three digits that are printed."""
        if self.theirs is None or self.ours.speed() == 0:
            return False
        ours, theirs = ([float(f"{value:.3g}") for value in side.values()]
                        for side in (self.ours, self.theirs))
        return min(ours) <= max(theirs) and min(theirs) <= max(ours)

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
        if (bound := self.line.bound) is not None:
            median = self.ours.median()
            return median >= bound if self.line.figure in HIGHER_IS_BETTER else median <= bound
        if ratio is None or self.line.goal is None:
            return None
        # One stalled run can make the ranges overlap, although the medians are far apart.
        return (1 if self.is_tie() and ratio >= 0.9 else ratio) >= self.line.goal

    def goal_text(self) -> str:
        if self.line.bound is None:
            return "" if self.line.goal is None else f"{self.line.goal:.1f}"
        scale, unit = unit_of(self.line.figure, self.line.bound)
        limit = "at least" if self.line.figure in HIGHER_IS_BETTER else "at most"
        return f"{limit} {self.line.bound / scale:g}{unit}"

    def cells(self, others: list[str]) -> list[str]:
        ratio, sides = self.ratio(), self.others | self.clients
        return [self.title, self.ours.cell(), self.theirs.cell() if self.theirs else "",
                "" if ratio is None else f"{ratio:.2f}" + " (tie)" * self.is_tie(),
                self.goal_text(), {None: "", True: "met", False: "missed"}[self.reached()],
                *(sides[name].cell() if name in sides else "" for name in others)]

    def for_json(self, rival: str) -> dict[str, Any]:
        return {"row": self.row, "what": self.title, "figure": self.line.figure,
                "posthaste": self.ours.for_json(),
                rival: self.theirs.for_json() if self.theirs else None,
                **{name: side.for_json() for name, side in self.others.items()},
                "clients": {name: side.for_json() for name, side in self.clients.items()},
                "tie": self.is_tie(),
                "ratio": self.ratio(), "goal": self.line.goal, "bound": self.line.bound,
                "reached": self.reached()}


def best(figure: str, ways: dict[str, list[Turn]]) -> Side | None:
    """The fastest way, of those without faults if there are any."""
    sides = [Side(figure, turns, way) for way, turns in ways.items()]
    sides.sort(key=lambda side: (not side.faults(), side.speed()))
    return sides[-1] if sides else None


def best_of_each_client(figure: str, ways: dict[str, list[Turn]]) -> dict[str, Side]:
    library = {way: turns for way, turns in ways.items() if way != SINGLE_THREADED}
    single = {way: turns for way, turns in ways.items() if way == SINGLE_THREADED}
    return {client: side for client, own in zip(NATS_CLIENTS, (library, single))
            if (side := best(figure, own))}


def results(row: Row, ours: list[Turn], ways: dict[str, list[Turn]],
            others: dict[str, list[Turn]]) -> list[Result]:
    return [Result(row.name, title, line, Side(line.figure, ours), best(line.figure, ways),
                   {name: Side(line.figure, turns) for name, turns in others.items()},
                   best_of_each_client(line.figure, ways))
            for line, title in zip(row.lines, row.titles())]


def markdown(heading: str, rival: str, others: dict[str, str], lines: list[Result]) -> str:
    """others: the headings of further columns, by their systems or NATS_CLIENTS."""
    rows = [[heading, "posthaste", rival, "speed ratio", "goal", "result", *others.values()],
            *(line.cells(list(others)) for line in lines)]
    text = [f"| {' | '.join(cells)} |" for cells in rows]
    return "\n".join([text[0], "|---|---:|---:|---:|---:|---|" + "---:|" * len(others), *text[1:]])
