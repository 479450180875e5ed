#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures the outage for agents behind an anycast address when a router stops or is killed, or
an uplink loses its link. BIRD runs with the files of configs/bird/."""
import contextlib
import itertools
import os
import pathlib
import statistics
import sys
import time

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common.options import command_parser
from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from lab.routed_site import SECONDS, SERVICE, SERVICE6, RoutedSite, answers_timed

GOAL_SECONDS = {"stop": 1.0, "kill": 3.0, "uplink": 1.0}
WATCH_SECONDS = 3.0  # after the fault
NAMES = (f"echo/{number}" for number in itertools.count())


def await_answers(answers: list[list[float]], after: float) -> None:
    wait_until(lambda: all(times and times[-1] > after for times in answers), SECONDS,
               "a reply for each caller")


def longest_gap(site: RoutedSite, fault: str, address: str) -> float:
    """Of an asker at the other router, and of one at the same router as its provider."""
    first = site.routers[1]
    with contextlib.ExitStack() as stack:
        answers = []
        for asker_at in site.routers:
            name = next(NAMES)
            provider, asker = site.agent_at(1, address), site.agent_at(asker_at, address)
            provider.echo().serve(name, provider.take)
            stack.callback(provider.abandon)
            stack.callback(asker.abandon)
            answers.append(stack.enter_context(answers_timed(asker, name)))
        await_answers(answers, time.monotonic() + 0.5)
        begin = time.monotonic()
        if fault == "uplink":
            site.switch.ip("link", "set", "dev", "r1up0", "down")
        elif fault == "stop":
            first.stop()
        else:
            first.kill()
        await_answers(answers, begin + WATCH_SECONDS)
    if fault == "uplink":
        site.switch.set_up("r1up0")
    else:
        first.start()
    site.await_routes(1, 2)
    return max(later - earlier for times in answers
               for earlier, later in itertools.pairwise(times) if later > begin)


def main() -> int:
    parser = command_parser("site-address", __doc__)
    parser.add_argument("--rounds", type=int, default=6,
                        help="runs per fault, alternating IPv4 and IPv6 (default: 6)")
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("network namespaces need root")
    met = True
    with Laboratory(options.build, idle_sleep_us=1_000) as lab:
        site = RoutedSite(lab).start()
        print(f"{'fault':8}{'median s':>10}{'longest s':>11}{'goal s':>8}")
        for fault, goal in GOAL_SECONDS.items():
            gaps = [longest_gap(site, fault, SERVICE6 if turn % 2 else SERVICE)
                    for turn in range(options.rounds)]
            print(f"{fault:8}{statistics.median(gaps):10.2f}{max(gaps):11.2f}{goal:8.0f}",
                  flush=True)
            met = met and max(gaps) <= goal
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
