#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures the outage for acknowledged messages when one of two routed uplinks fails.

Two routers with default timers have a /31 link to each of two switches. An agent of the Python
package sends in 16 conversations. The outage is the longest time in which one of them gets no
message. Needs root.
"""
import functools
import pathlib
import statistics
import sys

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common.options import command_parser
from lab.laboratory import Laboratory
from lab.routed import RoutedRack, stream_through

GOAL_SECONDS = 1.0


def main() -> int:
    parser = command_parser("uplinks", __doc__)
    parser.add_argument("--repeat", type=int, default=6, help="runs per fault (%(default)s)")
    options = parser.parse_args()
    is_met = True
    with Laboratory(options.build, idle_sleep_us=1000) as lab:
        rack = RoutedRack(lab).start()
        sender, receiver = rack.library_agent(1), rack.library_agent(2)
        rack.await_route(receiver.id, 2)
        faults = {
            "the sender's router loses a link": (lambda plane: rack.set_link(1, plane, "down"),
                                                 lambda plane: rack.set_link(1, plane, "up")),
            "the receiver's router loses a link": (lambda plane: rack.set_link(2, plane, "down"),
                                                   lambda plane: rack.set_link(2, plane, "up")),
            "a switch stops forwarding": (lambda plane: rack.drop(plane, ""), rack.mend)}
        for title, (fault, mend) in faults.items():
            streams = []
            for run in range(options.repeat):
                rack.await_in_use(1, 2, (0, 0), (1, 1))
                rack.await_in_use(2, 1, (0, 0), (1, 1))
                streams.append(
                    stream_through(sender, receiver, functools.partial(fault, run % 2), 1.5))
                mend(run % 2)
            gaps = [stream.gap for stream in streams]
            is_whole = all(stream.is_whole for stream in streams)
            is_met = is_met and is_whole and max(gaps) <= GOAL_SECONDS
            print(f"{title:36} outage: median {statistics.median(gaps):.2f} s, longest "
                  f"{max(gaps):.2f} s, goal {GOAL_SECONDS:.0f} s; "
                  + ("all delivered once and in order" if is_whole else "MESSAGES WERE LOST"))
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
