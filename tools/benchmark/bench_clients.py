#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures the client libraries through a router: on long, lossy and narrow paths, with many
agents, at a provider's death, and beside the earlier release. Needs root for the namespaces."""
import argparse
import functools
import json
import os
import pathlib
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.clients import figures, local_rows, long_rows, path_rows, small_rows  # noqa: E402
from benchmark.clients.figures import Figure  # noqa: E402
from benchmark.clients.network import Network  # noqa: E402
from benchmark.clients.plan import QUICK, Plan  # noqa: E402
from benchmark.clients.programs import Libraries  # noqa: E402
from lab.laboratory import ROOT, Laboratory  # noqa: E402
from lab.router import AdminError  # noqa: E402
from testing import earlier_release  # noqa: E402

EARLIER = earlier_release.RELEASE[:7]
FAILURES = (RuntimeError, OSError, AssertionError, AdminError, earlier_release.MissingCommit,
            earlier_release.BuildFailure)


class Row(NamedTuple):
    title: str
    measure: Callable[[Network, Plan], Iterator[Figure]]


def rows(earlier: pathlib.Path | None = None) -> dict[str, Row]:
    def beside_earlier(row: Callable[[Network, Plan, Libraries], Iterator[Figure]],
                       network: Network, plan: Plan) -> Iterator[Figure]:
        with tempfile.TemporaryDirectory(prefix="posthaste-clients-") as folder:
            checkout = earlier or earlier_release.clients_of(pathlib.Path(folder))
            yield from row(network, plan, Libraries.of(checkout))

    return {
        "long": Row("10 MiB at a round trip of 100 ms, time to TCP's", path_rows.long_request),
        "overhead": Row("bytes sent for a byte of payload, on a path that drops nothing",
                        path_rows.overhead),
        "loss": Row("10 MB at 40 ms with 1 % loss, rate to that without loss", path_rows.loss),
        "narrow": Row("share of 20 Mbit/s that a TCP flow with cubic keeps beside an agent",
                      path_rows.narrow_link),
        "senders": Row("100 senders of 1 MiB to one Python agent, answered",
                       local_rows.many_senders),
        "killed": Row("seconds from the kill of a provider to the end of its request",
                      local_rows.killed_provider),
        "age": Row("Python request after 150 000 requests, time to a new agent's",
                   small_rows.ageing),
        "idle": Row("1 000 idle Python agents in a process, share of a core",
                    local_rows.idle_agents),
        "small": Row(f"requests of 100 bytes on a local network, time to {earlier or EARLIER}",
                     functools.partial(beside_earlier, small_rows.small_requests)),
        "megabyte": Row(f"Python, 1 MB each way on a local network, time to {earlier or EARLIER}",
                        functools.partial(beside_earlier, long_rows.megabyte)),
    }


def parse() -> argparse.Namespace:
    listed = "".join(f"  {name:<9} {row.title}\n" for name, row in rows().items())
    parser = argparse.ArgumentParser(
        prog="tools/bench clients", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog=f"rows:\n{listed}\nstatus: 0 measured, also if goals are missed; 1 a row failed")
    parser.add_argument("--build", default="build-release", type=pathlib.Path,
                        help="build folder (%(default)s)")
    parser.add_argument("--only", action="extend", type=lambda text: text.split(","),
                        metavar="ROW,...", help="these rows instead of all")
    parser.add_argument("--turns", type=int, default=1, metavar="N",
                        help="measure N times, and show the median (%(default)s)")
    parser.add_argument("--clients", type=pathlib.Path, metavar="CHECKOUT",
                        help="measure its Python package, and the C library in its build-release")
    parser.add_argument("--earlier", type=pathlib.Path, metavar="CHECKOUT",
                        help=f"compare with its clients instead of those of {EARLIER}")
    parser.add_argument("--quick", action="store_true",
                        help="tiny sizes, to test this command; the figures mean nothing")
    parser.add_argument("--json", action="store_true", help="one JSON object")
    options = parser.parse_args()
    if unknown := set(options.only or ()) - set(rows()):
        parser.error(f"no row {', '.join(sorted(unknown))}; the rows are {', '.join(rows())}")
    if options.turns < 1:
        parser.error("--turns is at least 1")
    return options


def measure(row: Row, options: argparse.Namespace) -> dict[str, list[Figure]]:
    """The turns of each case. Each turn has a new router and new hosts."""
    libraries = (Libraries.of(options.clients) if options.clients else
                 Libraries.of(ROOT, options.build))
    cases: dict[str, list[Figure]] = {}
    for turn in range(1, options.turns + 1):
        with Laboratory(options.build) as lab:
            network = Network(lab, libraries, seed=turn)
            for figure in row.measure(network, QUICK if options.quick else Plan()):
                cases.setdefault(figure.case, []).append(figure)
    return cases


def main() -> int:
    options = parse()
    if os.geteuid() != 0:
        print("clients: network namespaces need root", file=sys.stderr)
        return 1
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # laboratories are taken down
    report, status = {}, 0
    for name, row in rows(options.earlier).items():
        if options.only and name not in options.only:
            continue
        if not options.json:
            print(f"{name}: {row.title}{' (quick: tiny sizes)' * options.quick}", flush=True)
        try:
            cases = measure(row, options)
        except FAILURES as error:
            print(f"clients: {name}: {error}", file=sys.stderr)
            status = 1
            continue
        except KeyboardInterrupt:
            return 130
        report[name] = {case: figures.for_json(turns) for case, turns in cases.items()}
        if not options.json:
            print("\n".join(map(figures.table_line, cases.values())), flush=True)
    if options.json:
        print(json.dumps(report, indent=2))
    return status


if __name__ == "__main__":
    sys.exit(main())
