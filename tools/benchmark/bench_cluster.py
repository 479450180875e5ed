#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures startup from a large store, and route replication to a router under load.

    r1 (store of a million agents) --- membership and routes over loopback --- r2 (forwards)

r2 replays frames in a loop from memory to one of its own agents, on a core that no other thread
of either router uses. Its throughput and drops during replication are compared with those before
it. Both control threads and r1's worker share the first core. Needs root for a namespace.
"""
import argparse
import json
import pathlib
import sqlite3
import statistics
import sys
import time
import uuid
from collections.abc import Callable
from typing import Any

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common.options import command_parser
from lab.laboratory import Laboratory, port
from lab.namespaces import wait_until
from lab.replay import Section, replay_sections

NEAR, FAR = "10.9.0.1", "10.9.0.2"
SAMPLE_SECONDS = 0.1
LONGEST_SECONDS = 60.0


def fill_store(path: pathlib.Path, count: int) -> None:
    """Agents as a router would have written them; the file and its life are the router's own."""
    with sqlite3.connect(path) as database:
        database.executemany(
            "INSERT INTO agent(id, port, ip, mac, udp_port, state, lease_ms, name, offers)"
            " VALUES(?, 'edge', ?, ?, 4747, 1, 3600000, '', ?)",
            ((uuid.uuid4().bytes, bytes((10, 1, 0, 2)), bytes((2, 0, 0, 0, 0, 9)), b"")
             for _ in range(count)))
    database.close()


def sections(options: argparse.Namespace, address: str, cores: str,
             *more: Section) -> list[Section]:
    tables = 2 * options.agents + 1_000
    return [
        ("eal", {"cores": cores, "hugepages": options.hugepages}),
        ("dataplane", {"shed": False}),
        ("agents", {"agents_max": tables}),
        ("cluster", {"address": address, "profile": "lan", "claims_max": tables}),
        *more,
    ]


class Pair:
    """Both routers, r1 with its store."""

    def __init__(self, lab: Laboratory, options: argparse.Namespace) -> None:
        self.options = options
        self.space = lab.namespace("box")
        self.space.address("lo", f"{NEAR}/32", f"{FAR}/32")
        self.store = lab.folder / "r1.db"
        first, *rest = options.cores
        self.near = lab.router("r1", sections(
            options, NEAR, first,
            ("port edge", {"device": "net_null0,no-rx=1", "role": "edge",
                           "addresses": "10.1.0.1/24"}),
            port("fabric", "fabric", ["10.0.0.1/24"], device="net_null1,no-rx=1"),
            ("store", {"path": self.store})), self.space)
        self.far = lab.router("r2", sections(
            options, FAR, f"{first},{rest[0]}", *replay_sections(lab.folder),
            port("fabric", "fabric", ["10.0.0.2/24"], device="net_null3,no-rx=1")), self.space)

    def start_near(self) -> float:
        """Seconds until r1 has all agents of its store and forwards."""
        started = time.monotonic()
        self.near.start()
        held = self.near.command("show", "agents", limit=1)["total"]
        if held != self.options.agents:
            raise RuntimeError(f"{held} agents were restored, not {self.options.agents}\n"
                               f"{self.near.log_text()}")
        return time.monotonic() - started

    def forwarded(self) -> tuple[float, int, int]:
        """What r2 has sent to its agent and dropped so far, and when that was."""
        ports = self.far.ports()
        lost = sum(row[reason] for row in ports.values()
                   for reason in ("dropped", "missed", "no_mbuf", "tx_discarded"))
        return time.monotonic(), ports["out"]["transmitted"], lost

    def sample(self, until: Callable[[], bool]) -> tuple[list[float], int]:
        """Frames a second of each sample, and all that was dropped, until `until()` says so."""
        rates = []
        at, sent, dropped = self.forwarded()
        first_dropped = dropped
        deadline = at + LONGEST_SECONDS
        done = False
        while not done:
            if at > deadline:
                raise RuntimeError(f"not done within {LONGEST_SECONDS} s\n{self.far.log_text()}")
            wait_until(lambda due=at + SAMPLE_SECONDS: time.monotonic() >= due, LONGEST_SECONDS)
            done = until()
            now, now_sent, dropped = self.forwarded()
            rates.append((now_sent - sent) / (now - at))
            at, sent = now, now_sent
        return rates, dropped - first_dropped

    def memory(self) -> tuple[int, float]:
        """The heap of r2, and what a place in its route table takes, from the start, in bytes."""
        answer = self.far.command("show", "memory")
        fib = next(row for row in answer["tables"] if row["table"] == "fib")
        return answer["process"]["heap_allocated_bytes"], fib["bytes"] / fib["capacity"]

    def routes_there(self) -> int:
        """Agents that r2 would send to r1."""
        return next((row["routes"] for row in self.far.command("show", "routers")
                     if row["router"] == "r1"), 0)


def measure(options: argparse.Namespace) -> dict[str, Any]:
    with Laboratory(options.build) as lab:
        pair = Pair(lab, options)
        pair.near.start()
        pair.near.stop()
        print(f"cluster: writing a store of {options.agents} agents", file=sys.stderr)
        fill_store(pair.store, options.agents)
        starts = []
        for number in range(options.repeat):
            print(f"cluster: start {number + 1} of {options.repeat}", file=sys.stderr)
            starts.append(pair.start_near())
            if number + 1 < options.repeat:
                pair.near.kill()
        pair.far.start()
        ends = time.monotonic() + options.seconds
        before, _ = pair.sample(lambda: time.monotonic() >= ends)
        heap, place = pair.memory()
        print("cluster: r2 joins", file=sys.stderr)
        joined = time.monotonic()
        pair.far.command("cluster", "join", NEAR)
        during, lost = pair.sample(lambda: pair.routes_there() == options.agents)
        took = time.monotonic() - joined
        grown = (pair.memory()[0] - heap) / options.agents
        usual, then = statistics.median(before), statistics.fmean(during)
        return {"agents": options.agents, "start_s": statistics.median(starts),
                "starts_s": starts, "claims_s": took, "frames_per_s_before": usual,
                "frames_per_s_during": then, "ratio": then / usual, "dropped_during": lost,
                "bytes_per_claim": place + grown}


def main() -> int:
    parser = command_parser("cluster", __doc__, has_json=True)
    parser.add_argument("--agents", type=int, default=1_000_000, help="agents at r1 (%(default)s)")
    parser.add_argument("--repeat", type=int, default=3, help="starts of r1 (%(default)s)")
    parser.add_argument("--seconds", type=float, default=3.0,
                        help="duration of forwarding before r2 joins (%(default)s)")
    parser.add_argument("--cores", type=int, nargs=2, default=(0, 1),
                        help="cores for the control threads and for r2's worker (0 1)")
    parser.add_argument("--hugepages", action="store_true", help="tables in hugepages")
    options = parser.parse_args()
    found = measure(options)
    if options.json:
        print(json.dumps(found))
    else:
        print(f"start from a store of {found['agents']} agents: {found['start_s']:.2f} s, median "
              f"of {options.repeat} ({min(found['starts_s']):.2f} to {max(found['starts_s']):.2f})")
        print(f"{found['agents']} routes at a new router: {found['claims_s']:.2f} s after it joins;"
              f" meanwhile it forwards {found['frames_per_s_during'] / 1e6:.2f} M/s, before "
              f"{found['frames_per_s_before'] / 1e6:.2f}: {found['ratio']:.2f}; "
              f"{found['dropped_during']} frames dropped")
        print(f"each remote agent uses {found['bytes_per_claim']:.0f} bytes")
    return 0


if __name__ == "__main__":
    sys.exit(main())
