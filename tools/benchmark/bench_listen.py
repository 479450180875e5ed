#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures the startup time, memory usage and idle CPU usage of `posthaste --listen`.

It needs no root. The agents are those of the Python client, with its defaults. Status 1: a goal is
missed.
"""
import argparse
import contextlib
import pathlib
import statistics
import sys
import time

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common import usage
from benchmark.common.options import command_parser
from lab.clock import REAL_CLOCK
from lab.laboratory import Laboratory, program
from lab.listening import ListeningRouter
import posthaste.blocking

READY_SECONDS_MAX = 0.5
RESIDENT_MB_MAX = 64.0 + 16.0  # the second term is for buffers with the loopback MTU of 9,000 bytes
IDLE_PERCENT_MAX = 1.0
SETTLE_SECONDS = 1.0


def peak_resident_mb(router: ListeningRouter) -> float:
    return usage.peak_resident_bytes(router.launched().pid) / 1e6


def idle_percent(router: ListeningRouter, seconds: float) -> float:
    REAL_CLOCK.let_pass(SETTLE_SECONDS)
    used, began = usage.cpu_ns(router.launched().pid), time.monotonic()
    REAL_CLOCK.let_pass(seconds)
    return 100 * (usage.cpu_ns(router.launched().pid) - used) / 1e9 / (time.monotonic() - began)


def measure(lab: Laboratory, options: argparse.Namespace) -> list[tuple[str, float, float]]:
    """Rows of a title, the figure and its goal."""
    router = ListeningRouter(program(lab.build, "posthaste"), "router", lab.folder)
    lab.routers.append(router)
    starts = []
    for _ in range(options.repeat):
        if router.running:
            router.stop()
        began = time.monotonic()
        router.start("--listen", f"127.0.0.1:{router.port}")
        starts.append(time.monotonic() - began)
    rows = [(f"until ready, median of {len(starts)}, s", statistics.median(starts),
             READY_SECONDS_MAX),
            ("idle, % of a core", idle_percent(router, options.seconds), IDLE_PERCENT_MAX),
            ("resident memory, MB", peak_resident_mb(router), RESIDENT_MB_MAX)]
    with contextlib.ExitStack() as stack:
        agents = [stack.enter_context(posthaste.blocking.Agent(f"127.0.0.1:{router.port}"))
                  for _ in range(options.agents)]
        for sender, receiver in zip(agents, agents[1:]):
            sender.send(receiver.id, bytes(100_000), acknowledge=True)
            receiver.receive(timeout=10.0)
        rows += [(f"idle with {len(agents)} agents, % of a core",
                  idle_percent(router, options.seconds), IDLE_PERCENT_MAX),
                 ("peak resident memory with agents, MB", peak_resident_mb(router),
                  RESIDENT_MB_MAX)]
    router.stop()
    return rows


def main() -> int:
    parser = command_parser("listen", __doc__)
    parser.add_argument("--repeat", type=int, default=9, help="starts (%(default)s)")
    parser.add_argument("--agents", type=int, default=5, help="idle agents (%(default)s)")
    parser.add_argument("--seconds", type=float, default=10.0,
                        help="duration of each idle measurement (%(default)s)")
    options = parser.parse_args()
    if options.repeat < 1 or options.seconds <= 0:
        parser.error("--repeat and --seconds must be positive")
    with Laboratory(options.build) as lab:
        rows = measure(lab, options)
    print(f"{'posthaste --listen':42}{'measured':>10}{'goal':>8}")
    for title, figure, goal in rows:
        print(f"{title:42}{figure:10.2f}{goal:8g}{'' if figure <= goal else '  MISSED'}")
    return 0 if all(figure <= goal for _, figure, goal in rows) else 1


if __name__ == "__main__":
    sys.exit(main())
