#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures how a greedy caller affects ten well-behaved callers of the same provider. Needs root
for a namespace.

The router has socket ports on loopback. It and the libraries have their default settings. The
provider takes 0.2 ms for each message. A well-behaved caller makes up to 50 calls/s; one in 100 is
a request of up to 2 MiB, or a stream that it reads. The greedy caller is of another tenant.

Each row has three runs: without the greedy caller, with it under a rate limit of 200 messages and
200 kB per second, and with it unlimited. Latency is that of the small requests. Memory is the peak
growth of the provider. The seed fixes the calls, but not their timing.

greedy workloads:
  requests      2,000 at a time, of up to 1 MiB
  acknowledged  the same with acknowledged messages, half of them in one conversation
  bare          up to 100,000 messages/s without acknowledgement
  trickle       16 requests of up to 10 MiB, through a port that limits each id to 200 kB/s
  streams       400 streams that it does not read
  headers       2,000 empty messages at a time, each with 16 kB of headers
  ids           the other kinds come from 32 ids at each port, instead of one
"""
import argparse
import collections
import pathlib
import sys
from collections.abc import Iterator

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.clients.figures import Figure, at_most, details
from benchmark.clients.programs import CLIENTS
from benchmark.common import row_command
from benchmark.shares.callers import KINDS
from benchmark.shares.scene import Calls, Scene
from lab.laboratory import Laboratory

TITLES = {client: f"the provider uses the {client} client" for client in CLIENTS}
RUNS = ("alone", "limited", "unlimited")
SLOWDOWN_MAX = 3
QUICK_SECONDS = 0.3


def slowdown(calls: dict[str, Calls]) -> float | None:
    if any(run not in calls or calls[run].failures or not calls[run].times for run in RUNS[:2]):
        return None
    return calls["limited"].percentile(99) / calls["alone"].percentile(99)


def measure(client: str, options: argparse.Namespace, turn: int) -> Iterator[Figure]:
    calls, grown_mib = {}, {}
    for run in options.runs:
        with Laboratory(options.build) as lab:
            scene = Scene(lab, client, rate_limited=run == "limited")
            calls[run], grown_mib[run] = scene.play(
                options.seed + turn - 1, QUICK_SECONDS if options.quick else options.seconds,
                options.timeout, () if run == "alone" else options.kinds)
    failures = collections.Counter(f"{run}, {failure}" for run, each in calls.items()
                                   for failure in each.failures)
    yield Figure("requests of the ten that fail", failures.total(), at_most(0), details(
        "of " + " + ".join(str(each.total) for each in calls.values()),
        *(f"{failure}: {count}" for failure, count in failures.items())))
    yield Figure("99th percentile, limited to alone", slowdown(calls), at_most(SLOWDOWN_MAX),
                 details(*(f"{run} {each.percentile(99) * 1e3:.1f} ms "
                           f"(median {each.percentile(50) * 1e3:.1f})"
                           for run, each in calls.items() if each.times)))
    yield Figure("provider's memory, to its limits", max(grown_mib.values()) / scene.limits_mib,
                 at_most(1), details(*(f"{run} {mib:.0f} MiB" for run, mib in grown_mib.items()),
                                     f"limits {scene.limits_mib} MiB"))


def main() -> int:
    parser = row_command.parser_of("shares", __doc__, TITLES)
    parser.add_argument("--seed", type=int, default=1, help="seed of the first run (%(default)s)")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS, metavar="KIND",
                        help="run only these greedy workloads")
    parser.add_argument("--runs", nargs="+", choices=RUNS, default=RUNS, metavar="RUN",
                        help=f"runs to include: {', '.join(RUNS)}")
    parser.add_argument("--seconds", type=float, default=10.0, help="run duration (%(default)s)")
    parser.add_argument("--timeout", type=float, default=10.0,
                        help="timeout of well-behaved callers, in seconds (%(default)s)")
    options = row_command.parse(parser)
    if options.seconds <= 0 or options.timeout <= 0:
        parser.error("--seconds and --timeout must be positive")
    return row_command.run("shares", TITLES, options, measure,
                           (RuntimeError, OSError, AssertionError))


if __name__ == "__main__":
    sys.exit(main())
