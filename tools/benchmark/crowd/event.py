# SPDX-License-Identifier: BSD-3-Clause
"""What is measured during every event: cycles, probes, and whether the crowd kept up.

The longest cycle is from `show cycles`; a process that ends is asked until it no longer answers.
A timeout of an agent means that it had no answer to a series of requests, and began anew.
"""
import contextlib
import time
from collections.abc import Iterator

from benchmark.clients.figures import Figure, at_most, details
from benchmark.crowd.scene import Box, Scene

PROBES = 1_000  # a second, to agents and as many to capabilities
CYCLE = "longest cycle, ms"
TIME = "time, s"  # the figure that is compared between sizes
STRAGGLER_SECONDS = 0.5
KINDS = {"": "agents", "capability_": "capabilities"}  # of probes, by the prefix of the counters


def longest_cycle(*boxes: Box) -> Figure:
    cycles = [box.longest for box in boxes if box.longest]
    return Figure(CYCLE, max(cycles).ms if cycles else None, at_most(10),
                  ", ".join(f"{ms:.1f} in {module}" for ms, module in cycles)
                  or "the router has no `show cycles`")


class Event:
    def __init__(self, scene: Scene, probes: bool = True) -> None:
        self.scene = scene
        self.probes = probes
        self.boxes = (scene.home, scene.guest)
        for box in self.boxes:
            box.note_cycles()
            box.longest = None
        self.before = self.after = scene.crowd.tell("mark")
        self.marks: list[dict[str, int]] = []
        if probes:
            scene.crowd.tell("probe", PROBES)
        self.began = time.monotonic()

    def seconds(self) -> float:
        return time.monotonic() - self.began

    def mark(self) -> None:
        """Counts served agents anew."""
        self.marks.append(self.scene.crowd.counts())
        self.scene.crowd.tell("mark")

    def end(self) -> None:
        crowd = self.scene.crowd
        if self.probes:
            crowd.tell("probe", 0)
            with contextlib.suppress(TimeoutError):
                crowd.until(lambda counts: all(
                    counts[f"{kind}probes"] == counts[f"{kind}probes_arrived"] for kind in KINDS),
                    STRAGGLER_SECONDS, "the last probes")
        self.after = crowd.counts()
        self.marks.append(self.after)
        for box in self.boxes:
            box.note_cycles()

    def grown(self, counter: str) -> int:
        return int(self.after[counter] - self.before[counter])

    def lost(self, kind: str) -> int:
        return int(self.after[f"{kind}probes"] - self.after[f"{kind}probes_arrived"])

    def gap(self) -> float:
        """Seconds without forwarding. A router that loses a part of the probes for a long time
        has a gap as long as all lost probes together."""
        return max(max(self.after[f"{kind}gap_us"] / 1e6, self.lost(kind) / PROBES)
                   for kind in KINDS)

    def figures(self) -> Iterator[Figure]:
        yield longest_cycle(*self.boxes)
        if self.probes:
            yield Figure("probes lost", sum(map(self.lost, KINDS)), None, details(*(
                f"to {name} {self.lost(kind)} of {self.after[f'{kind}probes']}, longest outage "
                f"{self.after[f'{kind}gap_us'] / 1e6:.3f} s"
                for kind, name in KINDS.items() if self.after[f"{kind}probes"])))
        if self.grown("silences") or self.grown("delays") or self.grown("ring_drops"):
            yield Figure("timeouts of agents", self.grown("silences"), None,
                         f"{self.grown('requests')} requests for {self.grown('registrations')} "
                         f"registrations; {self.grown('delays')} told to wait; "
                         f"{self.grown('ring_drops')} frames lost at a full ring")
        if behind := sum(counts["behind_us"] for counts in self.marks):
            held = sum(counts["held_us"] for counts in self.marks)
            yield Figure("the crowd was behind, s", behind / 1e6, None,
                         f"by up to {max(counts['lag_us'] for counts in self.marks) / 1e6:.3f} s; "
                         f"{held / 1e6:.3f} s of it waiting for the router's ring")
