#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures peak forwarding throughput, alternately with and without monitoring.

Monitoring means ten metrics scrapes and 100 traced frames per second, and an open status page.
The monitoring clients share the core of the control thread. Needs root for a namespace.
"""
import os
import pathlib
import statistics
import sys
import time

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common.options import command_parser
from lab.laboratory import Laboratory, program
from lab.namespaces import run, wait_until
from lab.replay import replay_sections
from lab.router import Router

SCRAPES = 10
PAGE = ("/check", *(f"/show/{what}" for what in (
    "version", "ports", "rates", "rate-history", "routers", "drops", "top", "log", "agents",
    "capabilities")))


def fetch(router: Router, path: str) -> None:
    status, body = router.http(path)
    if status != 200:
        raise RuntimeError(f"{path}: {status} {body}")


def rate_of_a_second(router: Router, build: pathlib.Path, watched: bool) -> float:
    first, began = router.ports()["out"]["transmitted"], time.monotonic()
    if watched:
        run(program(build, "posthastectl"), "--socket", router.socket, "trace", "--count", 100)
        for path in PAGE:
            fetch(router, path)
    for scrape in range(1, SCRAPES + 1):
        if watched:
            fetch(router, "/metrics")
        wait_until(lambda due=began + scrape / SCRAPES: time.monotonic() >= due)
    return (router.ports()["out"]["transmitted"] - first) / (time.monotonic() - began)


def main() -> int:
    parser = command_parser("watched", __doc__)
    parser.add_argument("--repeat", type=int, default=30, help="pairs of 1 s runs (%(default)s)")
    parser.add_argument("--cores", type=int, nargs=2, default=(0, 1),
                        help="cores for the control thread and the worker (0 1)")
    options = parser.parse_args()
    with Laboratory(options.build) as lab:
        router = lab.router("r", [("eal", {"cores": options.cores}),
                                  *replay_sections(lab.folder)], lab.namespace("r")).start()
        os.sched_setaffinity(0, options.cores[:1])
        pairs = [[rate_of_a_second(router, options.build, watched) for watched in (False, True)]
                 for _ in range(options.repeat)]
    ratios = [watched / alone for alone, watched in pairs]
    print(f"unmonitored: {statistics.median(pair[0] for pair in pairs) / 1e6:.2f} M frames/s; "
          f"monitored: {statistics.median(ratios):.3f} of that, median of {len(ratios)} "
          f"({min(ratios):.3f} to {max(ratios):.3f})")
    return 0


if __name__ == "__main__":
    sys.exit(main())
