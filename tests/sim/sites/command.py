# SPDX-License-Identifier: BSD-3-Clause
"""Runs 1 to 7 real routers and their agents through seeded faults in virtual time, and checks the
history. It needs no root. tests/sim/sites/README.md has the faults and the rules."""
from __future__ import annotations

import argparse
import contextlib
import math
import os
import pathlib
import signal
import subprocess
import sys
from functools import partial

from history.schedule import plan_of
from runner.builds import OPTIMIZED
from runner.report import ROOT, Report
from testing.jobs import TEST_JOBS

from .conditions import Conditions
from .defects import find_all
from .faults import kinds_for
from .run import SECONDS, run, shortest
from .scenario import Scenario
from .search import search, try_seed
from .simulator import PROGRAM
from .speed import print_speeds

KEPT, VIOLATED, NOT_RUN = range(3)
SECONDS_MAX = 14_400  # the record of a run is in memory
EPILOG = """The last line of a single run is the digest of its history.
Exit status: 0 all rules hold, 1 violations, 2 it cannot run."""


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/simulate", description=__doc__, epilog=EPILOG)
    add = parser.add_argument
    add("--seed", type=int, default=1, help="seed for the site, traffic and faults; the first "
        "one of a search (%(default)s)")
    add("--seconds", type=float, default=SECONDS,
        help=f"simulated time limit for starting rounds (%(default).0f; at most {SECONDS_MAX})")
    add("--fault", action="append", metavar="NAME",
        help="inject this fault, or the pair 'ONE + OTHER', not the seeded ones; may be repeated")
    add("--keep", type=pathlib.Path, metavar="FOLDER",
        help="write history.txt and frames.pcap there, and do not minimize a failure")
    add("--list", action="store_true", help="print the faults that the seed's site can have")
    add("--hours", type=float, default=math.inf, help="search seeds for this much simulated time")
    add("--minutes", type=float, default=math.inf, help="search seeds for this much real time")
    add("--jobs", type=int, default=TEST_JOBS, help="parallel jobs in a search (%(default)s)")
    add("--speed", action="store_true", help="measure simulated time per CPU second")
    add("--defects", action="store_true", help="inject bugs into a copy, and search for each")
    add("--build", type=pathlib.Path, default=os.environ.get("POSTHASTE_BUILD"),
        help="use this build folder as it is (default: $POSTHASTE_BUILD, or compile in build-test)")
    options = parser.parse_args()
    options.searches = min(options.hours, options.minutes) < math.inf
    if not 0 <= options.seed < 2**63:
        parser.error("--seed must be from 0 to 2**63 - 1")
    if not 0 < options.seconds <= SECONDS_MAX:
        parser.error(f"--seconds must be over 0 and at most {SECONDS_MAX}; for more, use --hours")
    if not (options.hours > 0 and options.minutes > 0 and options.jobs > 0):
        parser.error("--hours, --minutes and --jobs must be over 0")
    if options.keep and options.searches:
        parser.error("--keep is for one seed, not for a search")
    kinds = kinds_for(Scenario(rack=True, listings=True, conditions=Conditions())
                      if options.searches else Scenario.of(options.seed))
    try:
        for name in options.fault or ():
            plan_of(name, 0, 0, kinds)
    except ValueError as error:
        parser.error(f"{error}; see --seed {options.seed} --list")
    return options


def compile_simulator() -> bool:
    """Its messages go to standard error, so that two runs of a seed print the same."""
    bootstrap = [str(ROOT / "tools/bootstrap"), "--test", "--quiet"]
    with contextlib.redirect_stdout(sys.stderr):
        return (subprocess.call(bootstrap, stdout=sys.stderr) == 0
                and OPTIMIZED.compile(Report(), files=[PROGRAM], quiet=True))


def run_one(build: pathlib.Path, options: argparse.Namespace) -> bool:
    print(f"seed {options.seed}: {Scenario.of(options.seed)}\n", flush=True)
    if keep := options.keep:
        keep.mkdir(parents=True, exist_ok=True)
        (keep / "frames.pcap").touch()
    result = run(build, options.seed, options.fault, options.seconds,
                 keep and keep.resolve() / "frames.pcap")
    if keep:
        (keep / "history.txt").write_text(result.history)
    if result.violations:
        short = result if keep else shortest(result, partial(run, build, options.seed))
        if not keep:
            print("the shortest list of faults that still fails:", *short.faults, "", sep="\n  ")
        print(*short.details(), sep="\n")
    calls = result.record.calls.values()
    print(result.goals_table(), "", result.pubsub_coverage(), result.lists_coverage(),
          f"seed {options.seed}: {result.seconds:.0f} s, {len(result.faults)} rounds, {len(calls)} "
          f"calls, {sum(call.outcome in ('ok', 'sent') for call in calls)} succeeded; "
          f"{len(result.violations)} violations", result.digest, sep="\n")
    return not result.violations


def main() -> int:
    options = parse_arguments()
    if options.list:
        print(*kinds_for(Scenario.of(options.seed)), sep="\n")
        return KEPT
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    build = (options.build or OPTIMIZED.folder).resolve()
    try:
        if options.defects:
            return KEPT if find_all(options.seed, options.jobs) else VIOLATED
        if not options.build and not compile_simulator():
            return NOT_RUN
        if options.speed:
            print_speeds(build)
            return KEPT
        job = partial(try_seed, build, options.fault, options.seconds)
        held = (search(job, options.seed, options.hours, options.minutes, options.jobs)
                if options.searches else run_one(build, options))
        return KEPT if held else VIOLATED
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"simulate: {error}", file=sys.stderr)
        return NOT_RUN
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
