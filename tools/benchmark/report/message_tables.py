# SPDX-License-Identifier: BSD-3-Clause
"""The tables that compare Posthaste with NATS, from the JSON of `tools/bench messages`."""
from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from benchmark.messages import rows
from benchmark.messages.table import HIGHER_IS_BETTER, NATS_CLIENTS, size_text, unit_of
from benchmark.messages.turns import FAULTS
from benchmark.report.markdown import counted, factor, number, paragraph, table
from benchmark.report.results import Json, Run

NATS = "nats-server"
ROWS = {row.name: row for row in rows.ROWS if not row.idle}  # idle agents take many minutes
PUBLISHED = ["request", "64k", "1m", "all", "mixed-150", "mixed-1300", "mixed-4k", "8k",
             "names-2", "window-32", "rate-1000", "rate-10000", "many-warm", "slow-workers",
             "slow-workers-16", "veth-request", "veth-1300", "veth-8k", "cluster", "paused", "gate",
             "asyncio", "node-1m"]
WORKLOADS = {
    "request": "Back-to-back requests",
    "many": "{row.senders} clients",
    "many-warm": "{row.senders} clients after a {warm:g} s warm-up",
    **dict.fromkeys(("agent", "agent-1300"), "One-way to an agent, {size}"),
    **dict.fromkeys(("capability", "mixed-150", "mixed-1300", "mixed-4k", "8k"),
                    "One-way, {size}"),
    **dict.fromkeys(("names-2", "names-50"), "One-way to {row.names} names in turn, {size}"),
    **dict.fromkeys(("64k", "1m"), "{size} each way"),
    "all": "Pub/sub: burst of {row.messages:,} messages to {row.receivers} subscribers, copies "
           "delivered",
    **dict.fromkeys(("window-32", "window-1024"), "{row.in_flight:,} requests in flight, {size}"),
    "one-way": "One-way latency at {row.rate:,} messages/s",
    **dict.fromkeys(("rate-1000", "rate-10000"), "{row.rate:,} requests/s"),
    "slow-workers": "{row.receivers} slow workers, one caller",
    "slow-workers-16": "{row.receivers} slow workers, {row.senders} callers",
    "veth-request": "MTU 1,500, back to back",
    **dict.fromkeys(("veth-1300", "veth-8k"), "MTU 1,500, one-way, {size}"),
    "veth-100mbit": "MTU 1,500 at {row.mbits} Mbit/s, one-way, {size}",
    "cluster": "Three-node cluster, back to back",
    "cluster-10000": "Three-node cluster, {row.rate:,} requests/s",
    "one-core": "All processes on one core, {row.rate:,} requests/s",
    "paused": "Pub/sub: the other subscribers while one of {row.receivers} pauses for {pause:g} s",
    "overload": "Replies at an offered load of {row.overload}× the system's peak, as a percentage "
                "of that peak",
    "gate": "TLS, C, back to back",
    "gate-1m": "TLS, C, {size} each way",
    "gate-asyncio": "TLS, Python, back to back",
    "gate-asyncio-1m": "TLS, Python, {size} each way",
    **dict.fromkeys(("gate-killed", "router-killed"),
                    "TLS, {row.kills} killed at {row.rate:,} requests/s"),
    "asyncio": "Python, back to back",
    "asyncio-32": "Python, {row.in_flight} requests in flight",
    "asyncio-stream": "Python, one-way without ACKs, {size}",
    "asyncio-send": "Python, one-way, {size}",
    **dict.fromkeys(("asyncio-64k", "asyncio-1m"), "Python, {size} each way"),
    "node": "Node.js, back to back",
    "node-send": "Node.js, one-way, {size}",
    **dict.fromkeys(("node-64k", "node-1m"), "Node.js, {size} each way"),
}
SUFFIXES = {"p99_us": ", p99", "longest_us": ", maximum latency",
            "processor_us": ", total CPU time per request",
            "server_us": ", server CPU time per request"}
SYSTEMS = {NATS: NATS, "valkey": "valkey", "redis": "valkey", "zeromq": "zeromq"}  # title to key


def workload(row: rows.Row) -> str:
    size = (f"{row.least_size:,}–{row.size:,} bytes" if row.least_size else
            f"{row.size:,} bytes" if row.size % rows.KIB else size_text(row.size))
    return WORKLOADS[row.name].format(row=row, size=size, warm=row.warm_ms / 1000,
                                      pause=row.pause_ms / 1000)


class Line(NamedTuple):
    """One figure of one workload, for all systems."""
    data: Json
    second: Json | None  # with the second size of socket buffers

    def title(self) -> str:
        return workload(ROWS[self.data["row"]]) + SUFFIXES.get(self.data["figure"], "")

    def block(self) -> str:
        if ROWS[self.data["row"]].work_ms:
            return "pools"
        return "throughput" if self.data["figure"] in HIGHER_IS_BETTER else "latency"

    def speedup(self) -> str:
        return "tie" if self.data["tie"] else factor(self.data["ratio"])

    def winner(self) -> str:
        ratio = self.data["ratio"]
        return ("" if ratio is None else "tie" if self.data["tie"] else
                "Posthaste" if ratio >= 1 else "NATS")

    def cell(self, system: str, *, with_range: bool = False) -> str:
        if not (side := self.data.get(system) or self.data["clients"].get(system)):
            return ""
        scale, unit = unit_of(self.data["figure"], side["median"])
        text = number(side["median"] / scale) + {" us": " µs", " %": "%"}.get(unit, unit)
        if with_range and len(side["turns"]) > 1:
            text += f" ({number(min(side['turns']) / scale)}–{number(max(side['turns']) / scale)})"
        return text + remarks(side)

    def second_speedup(self) -> str:
        second = self.second
        return Line(second, None).speedup() + remarks(second["posthaste"]) if second else ""


def remarks(side: Json) -> str:
    faults = "".join(f"; {side[name]:,} {name}" for name in FAULTS if side[name])
    return faults + ("; substitute client" if side.get("way") == rows.STAND_IN else "")


def lines_of(run: Run) -> dict[tuple[str, str], Line]:
    """By row and figure."""
    lines: dict[tuple[str, str], Line] = {}
    for output in run.of_kind("messages"):
        first, *others = ({(line["row"], line["figure"]): line for line in each["lines"]}
                          for each in output["tables"])
        lines |= {key: Line(line, others[0].get(key) if others else None)
                  for key, line in first.items()}
    return lines


def systems_of(run: Run) -> dict[str, str]:
    """Names with versions, by the key that a line has for the system."""
    return {SYSTEMS[title.lower()]: f"{title} {version}" for output in run.of_kind("messages")
            for title, version in output["versions"].items()}


def comparison(lines: Iterable[Line], systems: dict[str, str]) -> str:
    others = [key for key in systems if key != NATS]
    return table(["Workload", "Posthaste", "NATS, library", "NATS, single-threaded", "Speedup",
                  "Speedup, default buffers", *(systems[key] for key in others)],
                 ([line.title(),
                   *(line.cell(side, with_range=True) for side in ("posthaste", *NATS_CLIENTS)),
                   line.speedup(), line.second_speedup(), *map(line.cell, others)]
                  for line in lines))


def method(run: Run, lines: list[Line]) -> str:
    first, *second = sorted({each["socket_buffer"] for output in run.of_kind("messages")
                             for each in output["tables"]}, reverse=True)
    runs = len(lines[0].data["posthaste"]["turns"])
    text = (f"Each cell is the median of {runs} runs, with the range in parentheses. "
            if runs > 1 else "Each cell is from a single run. ")
    text += (f"Posthaste uses {size_text(first)} "
             "[socket buffers](cluster.md#socket-ports).")
    if second:
        text += f" The second speedup column uses the Linux default of {size_text(second[0])}."
    measured = {line.data["row"] for line in lines}
    if skipped := [workload(ROWS[name]) for name in PUBLISHED if name not in measured]:
        text += f" Not measured in this run: {'; '.join(skipped)}."
    return paragraph(text)


def score(lines: list[Line]) -> str:
    winners = [line.winner() for line in lines if line.winner()]
    return (f"**Of {counted(len(winners), 'comparison')}, Posthaste wins "
            f"{winners.count('Posthaste')} and NATS wins {winners.count('NATS')}, with "
            f"{counted(winners.count('tie'), 'tie')}.**")


def blocks(run: Run) -> dict[str, str]:
    lines, systems = list(lines_of(run).values()), systems_of(run)
    compared = [line for line in lines if line.block() != "pools"]
    return {"nats": f"{method(run, lines)}\n\n{score(compared)}",
            **{block: comparison((line for line in lines if line.block() == block), systems)
               for block in ("latency", "throughput")}}
