#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Runs agents on a site of three routers through seeded faults, and checks the recorded history.

It needs root. tests/history/README.md has the faults and the rules.
"""
from __future__ import annotations

import argparse
import itertools
import os
import pathlib
import shutil
import signal
import sys
import tempfile
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parents[2]
if __name__ == "__main__":
    sys.path[:1] = [str(ROOT / "tests"), str(ROOT / "tools")]
from history.faults import KINDS  # noqa: E402
from history.record import Record  # noqa: E402
from history.report import Report, judge  # noqa: E402
from history.rounds import record_run  # noqa: E402
from history.schedule import SHORT_ROUNDS, Plan, plan_of, plans_of  # noqa: E402

KEPT, VIOLATED, NOT_RUN, UNDECIDED = range(4)
STATUSES = """status: 0 all rules are kept, 1 violations, 2 it cannot run, 3 no violation but
lateness that stalls of the machine excuse"""


def parse_arguments() -> tuple[argparse.Namespace, Iterable[Plan]]:
    parser = argparse.ArgumentParser(prog="tests/history/run.py", description=__doc__,
                                     epilog=STATUSES)
    parser.add_argument("--seconds", type=float, default=3600.0,
                        help="no round begins after this time (%(default).0f)")
    parser.add_argument("--seed", type=int, default=1, help="of the faults (%(default)s)")
    parser.add_argument("--fault", action="append", metavar="NAME",
                        help="run only this fault, or a pair as 'ONE + OTHER'; may be repeated")
    parser.add_argument("--round", type=int, metavar="N",
                        help="run only this round of the seed; with --fault, use its timing")
    parser.add_argument("--rack", action="store_true",
                        help="give each router a bond and two fabrics, and add their faults")
    parser.add_argument("--sockets", action="store_true",
                        help="give routers 1 and 2 socket ports; the site has no shared address")
    parser.add_argument("--list", action="store_true", help="print the names of the faults")
    parser.add_argument("--short", action="store_true",
                        help="for a busy machine: only the first rounds, about three minutes; gaps "
                        "are not judged, and the status is 0 in place of 3")
    parser.add_argument("--build", type=pathlib.Path,
                        default=os.environ.get("POSTHASTE_BUILD", ROOT / "build-test"),
                        help="the build folder (default: $POSTHASTE_BUILD, or build-test)")
    parser.add_argument("--keep", type=pathlib.Path, metavar="FOLDER",
                        help="a new folder for the record and the logs; by default they are kept "
                        "in the build folder's log/, and only after a violation")
    parser.add_argument("--check", type=pathlib.Path, metavar="FOLDER",
                        help="only judge a record that was kept")
    options = parser.parse_args()
    if options.round is not None and options.round < 1:
        parser.error("rounds count from 1")
    if options.keep and options.keep.exists():
        parser.error(f"{options.keep} exists already")
    if options.check and not (options.check / "run.events").exists():
        parser.error(f"{options.check} has no record")
    if options.fault:
        try:
            plans = [plan_of(name, number, options.seed)
                     for number, name in enumerate(options.fault, options.round or 1)]
        except ValueError as error:
            parser.error(f"{error}; see --list")
        options.rack |= any(kind.only_in_rack for plan in plans for kind in plan.kinds)
    if options.rack and options.sockets:
        parser.error("--sockets does not go with --rack or its faults: a socket port is no bond")
    if options.fault:
        return options, plans
    first = options.round - 1 if options.round else 0
    last = options.round or (SHORT_ROUNDS if options.short else None)
    return options, itertools.islice(plans_of(options.seed, options.rack), first, last)


def check(folder: pathlib.Path, goals: bool) -> int:
    record = Record(folder).read_all()
    report = Report(record, judge(record, goals))
    (folder / "violations.txt").write_text("".join(f"{line}\n" for line in report.details(None)))
    print(*report.details(), report.faults_table(), "", sep="\n")
    if goals:
        print(report.goals_table(), end="\n\n")
    print(*report.excuses(), report.pubsub_coverage(), report.lists_coverage(),
          report.summary(), sep="\n")
    if not all(found.stalled for found in report.violations):
        return VIOLATED
    return UNDECIDED if report.violations and goals else KEPT


def new_folder(options: argparse.Namespace) -> pathlib.Path:
    if options.keep:
        options.keep.mkdir(parents=True)
        return pathlib.Path(options.keep).resolve()
    (options.build / "log").mkdir(exist_ok=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="history-", dir=options.build / "log"))
    folder.chmod(0o755)
    return folder.resolve()


def main() -> int:
    options, plans = parse_arguments()
    if options.list:
        print(*KINDS, sep="\n")
        return KEPT
    if options.check:
        return check(options.check, not options.short)
    if os.geteuid() != 0:
        print("history: network namespaces need root", file=sys.stderr)
        return NOT_RUN
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        folder = new_folder(options)
        record_run(options.build, folder, options.seed, plans, options.seconds, options.rack,
                   options.sockets)
    except FileNotFoundError as error:
        print(f"history: {error}", file=sys.stderr)
        return NOT_RUN
    except KeyboardInterrupt:
        print(f"history: interrupted; to judge the rounds so far, use --check {folder}")
        return 130
    status = check(folder, not options.short)
    if status == KEPT and not options.keep:
        shutil.rmtree(folder)
    else:
        print(f"the record, the routers' logs and all violations are in {folder}")
    return status


if __name__ == "__main__":
    sys.exit(main())
