#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures failover time when a bond member loses its link under load, using Open vSwitch."""
import pathlib
import statistics
import sys
import time

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common.options import command_parser
from lab.bonded import ENDS, BondedRouter, await_progress, traffic
from lab.laboratory import Laboratory

FLOWS = 6
GOAL_SECONDS = 1.0


def measure(build: pathlib.Path, mode: str, losses: int) -> bool:
    """Prints a row. Returns whether all messages arrived."""
    at_loss: list[float] = []
    at_return: list[float] = []
    with Laboratory(build) as lab:
        net = BondedRouter(lab, mode)
        net.router.start()
        net.await_whole()
        with traffic(net, FLOWS) as flows:
            for number in range(losses):
                active = [name for name, row in net.members().items() if row["state"] == "active"]
                end = ENDS[active[number % len(active)]]
                for up, gaps in ((False, at_loss), (True, at_return)):
                    since = time.monotonic()
                    net.switch.set_link(end, up)
                    if up:
                        net.await_whole()
                    await_progress(flows, 100)
                    gaps.append(max(flow.longest_gap(since) for flow in flows))
        complete = all(flow.is_complete() for flow in flows)
    print(f"{mode:14} {statistics.median(at_loss):8.2f} {max(at_loss):8.2f} {max(at_return):10.2f} "
          f"{sum(len(flow.acknowledged) for flow in flows):9} {'yes' if complete else 'NO':>12}")
    return complete


def main() -> int:
    parser = command_parser("bonds", __doc__)
    parser.add_argument("--losses", type=int, default=6, choices=range(1, 101), metavar="1..100",
                        help="link failures per bond mode")
    options = parser.parse_args()
    print(f"Longest outage among {FLOWS} flows of acknowledged messages, in seconds; "
          f"goal: {GOAL_SECONDS}")
    print(f"{'bond':14} {'median':>8} {'longest':>8} {'failback':>10} {'messages':>9} "
          f"{'all arrived':>12}")
    results = [measure(options.build, mode, options.losses) for mode in ("lacp", "active-backup")]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
