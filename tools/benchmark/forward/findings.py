# SPDX-License-Identifier: BSD-3-Clause
"""Rows and ratios of a benchmark, in the forms in which posthaste-bench prints its own."""
import dataclasses
import itertools
import math
import statistics
import sys
from collections.abc import Callable, Iterable, Mapping
from typing import Any

SLICE_SECONDS = 0.02
WARM_UP_SHARE = 0.5  # of a slice; a row runs untimed for that long before it
Slice = Callable[[float], float]  # runs for so many seconds, and returns nanoseconds per frame


@dataclasses.dataclass
class Row:
    title: str
    ns: list[float] = dataclasses.field(default_factory=list)  # of a frame, for each repetition
    fast_path: float | None = None


@dataclasses.dataclass
class Ratio:
    title: str
    samples: list[float]
    goal: float | None = None
    at_most: bool = False

    @property
    def value(self) -> float:
        return statistics.median(self.samples)

    def interval(self) -> list[float]:
        """The 95% confidence interval of the median, as in common/report.h. Empty if none."""
        values, count = sorted(self.samples), len(self.samples)
        tails = itertools.accumulate(math.comb(count, below) for below in range(count // 2))
        rank = sum(40 * tail <= 2 ** count for tail in tails)
        return [round(values[rank - 1], 3), round(values[-rank], 3)] if rank else []

    def aim(self) -> dict[str, Any]:
        if self.goal is None:
            return {}
        return {"goal": self.goal, "goal_is": "at most" if self.at_most else "at least",
                "reached": self.value <= self.goal if self.at_most else self.value >= self.goal}


def paired_ratios(upper: Iterable[float], lower: Iterable[float]) -> list[float]:
    return [above / below for above, below in zip(upper, lower)]


class Findings:
    def __init__(self) -> None:
        self.rows: dict[str, Row] = {}
        self.ratios: dict[str, Ratio] = {}
        self.notes: list[str] = []

    def measure_in_turn(self, turns: Mapping[str, Slice], repeat: int,
                        seconds: float) -> dict[str, list[float]]:
        """Alternates the rows with these keys in slices. Each row gets the median slice of each
        repetition. Returns the times of all slices, for ratios."""
        count = max(1, round(seconds / SLICE_SECONDS))
        slices: dict[str, list[float]] = {key: [] for key in turns}
        for number in range(1, repeat + 1):
            for key in [*turns] * count:
                slices[key].append(turns[key](seconds / count))
            for key in turns:
                self.rows[key].ns.append(statistics.median(slices[key][-count:]))
            print(f"forward: {next(iter(turns))}, repetition {number} of {repeat}", file=sys.stderr)
        return slices

    def table(self) -> str:
        lines = ["the router binary, on 4 KiB pages unless a row says otherwise"]
        for row in self.rows.values():
            cost = statistics.median(row.ns)
            share = "" if row.fast_path is None else f"  fast path {100 * row.fast_path:.0f} %"
            lines.append(f"  {row.title:34} {cost:8.2f} ns/frame {1e3 / cost:8.2f} Mframes/s   "
                         f"({min(row.ns):.2f} to {max(row.ns):.2f} ns){share}")
        lines += ["ratios"] if self.ratios else []
        for ratio in self.ratios.values():
            line = f"  {ratio.title:58} {ratio.value:6.2f}"
            if interval := ratio.interval():
                line += f"  (95% CI {interval[0]:.2f} to {interval[1]:.2f})"
            if aim := ratio.aim():
                line += f"  goal: {aim['goal_is']} {aim['goal']:.2f}"
                line += "" if aim["reached"] else "  (missed)"
            lines.append(line)
        return "".join(f"{line}\n" for line in (*lines, *self.notes))

    def add_to(self, report: dict[str, Any]) -> None:
        """Adds them to a JSON report of posthaste-bench."""
        for key, row in self.rows.items():
            cost = statistics.median(row.ns)
            figures = {"ns_per_frame": cost, "mframes_per_s": 1e3 / cost, "ns_least": min(row.ns),
                       "ns_most": max(row.ns), "fast_path": row.fast_path}
            report["rows"][key] = {name: round(value, 3) for name, value in figures.items()
                                   if value is not None}
        for key, ratio in self.ratios.items():
            report["ratios"][key] = {"value": round(ratio.value, 3), **ratio.aim()}
            if interval := ratio.interval():
                report["ratios"][key]["ci95"] = interval
        report["notes"] += self.notes
