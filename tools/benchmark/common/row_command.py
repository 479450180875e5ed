# SPDX-License-Identifier: BSD-3-Clause
"""The command line and the output of a benchmark that has rows of figures, and needs root."""
from __future__ import annotations

import argparse
import json
import os
import signal
import sys
from collections.abc import Callable, Iterator, Mapping

from benchmark.clients import figures
from benchmark.clients.figures import Figure
from benchmark.common.options import command_parser, names_of

Titles = Mapping[str, str]  # by the name of the row
Measure = Callable[[str, argparse.Namespace, int], Iterator[Figure]]  # a row, in a turn from 1 on


def parser_of(command: str, description: str | None, titles: Titles) -> argparse.ArgumentParser:
    width = max(map(len, titles)) + 1
    listed = "".join(f"  {name:<{width}} {title}\n" for name, title in titles.items())
    parser = command_parser(
        command, description, has_json=True,
        epilog=f"rows:\n{listed}\nexit status: 0 done, even if goals are missed; 1 a row failed")
    parser.add_argument("--only", action="extend", type=names_of("row", titles),
                        metavar="ROW,...", help="run only these rows")
    parser.add_argument("--turns", type=int, default=1, metavar="N",
                        help="measure N times, and show the median (%(default)s)")
    parser.add_argument("--quick", action="store_true",
                        help="tiny sizes, to test this command; the results are not meaningful")
    return parser


def parse(parser: argparse.ArgumentParser) -> argparse.Namespace:
    options = parser.parse_args()
    if options.turns < 1:
        parser.error("--turns must be at least 1")
    return options


def run(command: str, titles: Titles, options: argparse.Namespace, measure: Measure,
        failures: tuple[type[Exception], ...]) -> int:
    """The exit status. After one of `failures`, the other rows are still measured."""
    if os.geteuid() != 0:
        print(f"{command}: network namespaces need root", file=sys.stderr)
        return 1
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # laboratories are taken down
    report, status = {}, 0
    for name, title in titles.items():
        if options.only and name not in options.only:
            continue
        if not options.json:
            print(f"{name}: {title}{' (quick: tiny sizes)' * options.quick}", flush=True)
        cases: dict[str, list[Figure]] = {}
        try:
            for turn in range(1, options.turns + 1):
                for figure in measure(name, options, turn):
                    cases.setdefault(figure.case, []).append(figure)
        except failures as error:
            print(f"{command}: {name}: {error}", file=sys.stderr)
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
