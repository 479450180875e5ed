#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Takes a router with many active agents through fill, reload, crash, upgrade, join and other
events. Needs root for a namespace. tools/benchmark/crowd/README.md has the method."""
import argparse
import dataclasses
import itertools
import json
import os
import pathlib
import signal
import sys
from collections.abc import Callable, Iterator
from typing import NamedTuple

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.clients import figures
from benchmark.clients.figures import Figure, at_most
from benchmark.common.options import command_parser, names_of
from benchmark.crowd import cluster_rows, restart_rows, running_rows
from benchmark.crowd.event import CYCLE, TIME
from benchmark.crowd.plan import Plan
from benchmark.crowd.scene import Kind, Scene
from lab.crowd import RING_BITS
from lab.laboratory import Laboratory
from lab.router import AdminError

FAILURES = (RuntimeError, OSError, EOFError, AssertionError, AdminError)
PROVIDERS = 100_000

STORED = Kind("different lists, a store", "different", store=True)
FEW_LISTS = Kind("1000 lists, no store", "thousand")
PLAIN = Kind("no capabilities, no store", "none")
ONE_NAME = Kind("one name, no store", "one-name")
KEYED = Kind("key ids and tags, a store", "different", store=True, key_ids=True)
AT_PEER = Kind("1000 lists, at a mock router", "thousand")
LISTS_AT_PEER = Kind("different lists, at a mock router", "different")


class Step(NamedTuple):
    row: str
    kind: Kind
    measure: Callable[[Scene], Iterator[Figure]]


# Neighbours of one kind share a router.
STEPS = (
    Step("fill", STORED, running_rows.fill),
    Step("idle", STORED, running_rows.idle),
    Step("memory", STORED, cluster_rows.local_memory),
    Step("commands", STORED, running_rows.commands),
    Step("reload", STORED, running_rows.reload),
    Step("tenant", STORED, running_rows.tenant),
    Step("churn", STORED, running_rows.churn),
    Step("replace", STORED, restart_rows.replace),
    Step("stop", STORED, restart_rows.stop),
    Step("start", STORED, restart_rows.start),
    Step("crash", STORED, restart_rows.crash),
    Step("join", STORED, cluster_rows.join),
    Step("memory", STORED, cluster_rows.remote_memory),
    Step("leave", STORED, cluster_rows.leave),
    Step("leases", STORED, restart_rows.leases),
    Step("join", PLAIN, cluster_rows.join),
    Step("memory", FEW_LISTS, cluster_rows.local_memory),
    Step("replace", FEW_LISTS, restart_rows.replace),
    Step("memory", FEW_LISTS, cluster_rows.remote_memory),
    Step("stop", FEW_LISTS, restart_rows.stop),
    Step("providers", ONE_NAME, running_rows.providers),
    Step("crash-keys", KEYED, restart_rows.crash),
    Step("remote", AT_PEER, cluster_rows.remote),
    Step("remote-lists", LISTS_AT_PEER, cluster_rows.remote),
)
ROWS = list(dict.fromkeys(step.row for step in STEPS))
BY_NAME = ("remote", "remote-lists")
AT_ONE_SIZE = ("idle", "memory", "providers", "crash-keys", *BY_NAME)


class Case(NamedTuple):
    row: str
    kind: Kind
    agents: int

    def __str__(self) -> str:
        return f"{self.row}: {self.agents} agents, {self.kind.title}"


class Report:
    """Prints each figure at once, unless JSON is wanted."""

    def __init__(self, as_json: bool) -> None:
        self.as_json = as_json
        self.found: dict[Case | str, dict[str, Figure]] = {}
        self.failures: dict[str, str] = {}

    def say(self, line: str) -> None:
        print(line, file=sys.stderr if self.as_json else sys.stdout, flush=True)

    def say_settings(self, plan: Plan) -> None:
        self.say(f"settings that differ from the defaults, for {plan.agents} agents")
        for section, keys in plan.settings().items():
            self.say(f"  [{section}] {', '.join(f'{key} = {keys[key]}' for key in keys)}")

    def begin(self, case: Case | str) -> None:
        self.say(str(case))
        self.found.setdefault(case, {})

    def add(self, case: Case | str, figure: Figure) -> None:
        self.found[case][figure.case] = figure
        self.say(figures.table_line([figure]))

    def fail(self, case: Case, why: str, log: str) -> None:
        self.failures[str(case)] = why
        self.say(f"  failed: {why}")
        print(log, file=sys.stderr)

    def value(self, case: Case, name: str) -> float | None:
        figure = self.found.get(case, {}).get(name)
        return figure.value if figure else None

    def add_ratio(self, title: str, name: str, cases: tuple[Case, Case], goal: float) -> None:
        above, below = (self.value(case, TIME) for case in cases)
        self.add(title, Figure(name, above / below if above and below else None, at_most(goal),
                               f"{figures.number(above)} s vs {figures.number(below)} s"))

    def summarise(self, agents: int) -> None:
        cases = [case for case in self.found if isinstance(case, Case)]
        pairs = [(case, case._replace(agents=agents // 10)) for case in cases
                 if case.agents == agents and case._replace(agents=agents // 10) in cases]
        if pairs:
            self.begin(title := "time with ten times the agents")
            for pair in pairs:
                name = pair[0].row if pair[0].kind == STORED else (
                    f"{pair[0].row}, {pair[0].kind.title.partition(',')[0]}")
                self.add_ratio(title, name, pair, 12)
        self.begin(title := "all rows")
        joins = Case("join", STORED, agents), Case("join", PLAIN, agents)
        if joins[0] in cases:
            self.add_ratio(title, "join, to that without capabilities", joins, 3)
        if cycles := [(self.found[case][CYCLE], case) for case in cases
                      if CYCLE in self.found[case]]:
            figure, case = max(cycles, key=lambda each: each[0].badness())
            self.add(title, figure._replace(details=f"{case}; {figure.details}"))
        for failed in self.failures:
            self.say(f"  failed, and not counted here: {failed}")

    def for_json(self) -> dict[str, object]:
        return {"failures": self.failures, "rows": {
            str(case): {name: figures.for_json([figure]) for name, figure in found.items()}
            for case, found in self.found.items()}}


def run_steps(plan: Plan, kind: Kind, steps: list[Step], report: Report) -> None:
    """After a failure, the remaining steps get a new router."""
    while steps:
        with Laboratory(plan.build) as lab:
            scene = None
            try:
                while steps:
                    step = steps.pop(0)
                    report.begin(case := Case(step.row, kind, plan.agents))
                    scene = scene or Scene(lab, plan, kind)
                    for figure in step.measure(scene):
                        report.add(case, figure)
            except FAILURES as error:
                report.fail(case, str(error), scene.log_ends() if scene else "")


def run(plan: Plan, options: argparse.Namespace, report: Report) -> None:
    rows = options.only or [row for row in ROWS if row not in BY_NAME]
    chosen = [step for step in STEPS if step.row in rows
              and (step.kind.store or step.row not in ("replace", "stop") or not options.stored)]
    sizes = {ONE_NAME: min(plan.agents, PROVIDERS) * 101 // 100,
             KEYED: plan.agents if options.only else plan.agents // 10,
             AT_PEER: 10 * plan.agents, LISTS_AT_PEER: 6 * plan.agents}
    for kind, steps in itertools.groupby(chosen, lambda step: step.kind):
        sized = plan.with_agents(sizes.get(kind, plan.agents))
        if sized.agents > 2 * plan.agents:
            sized = dataclasses.replace(sized, patience=5 * plan.patience, tight=True)
            report.say_settings(sized)
        run_steps(sized, kind, list(steps), report)
    smaller = [step for step in chosen if step.row not in AT_ONE_SIZE and not options.one_size]
    for kind, steps in itertools.groupby(smaller, lambda step: step.kind):
        run_steps(plan.with_agents(plan.agents // 10), kind, list(steps), report)


def setting(text: str) -> tuple[str, str, str]:
    name, equals, value = text.partition("=")
    section, _, key = name.strip().rpartition(".")
    if not (equals and section and key):
        raise argparse.ArgumentTypeError(f"{text!r} is not SECTION.KEY=VALUE")
    return section, key, value.strip()


def parse_arguments() -> argparse.Namespace:
    cpus = sorted(os.sched_getaffinity(0))
    parser = command_parser("crowd", __doc__, has_json=True)
    parser.add_argument("--agents", type=int, default=1_000_000, help="(%(default)s)")
    parser.add_argument("--only", type=names_of("row", ROWS), metavar="ROW,...",
                        help=", ".join(ROWS))
    parser.add_argument("--one-size", action="store_true",
                        help="do not repeat the events with a tenth of the agents")
    parser.add_argument("--stored", action="store_true",
                        help="replace and stop only the router that has a store")
    parser.add_argument("--seconds", type=float, default=4.0,
                        help="duration of the idle and churn rows (%(default)s)")
    parser.add_argument("--patience", type=float, default=300.0,
                        help="seconds after which a wait fails its row (%(default)s)")
    parser.add_argument("--cores", type=int, nargs=2, default=[cpus[0], cpus[1 % len(cpus)]],
                        help="cores for the control thread and the worker (%(default)s)")
    parser.add_argument("--small-table", action="store_true",
                        help="table = no, with a route cache for a tenth of the routes")
    parser.add_argument("--set", type=setting, action="append", default=[],
                        metavar="SECTION.KEY=VALUE", help="additional router setting")
    options = parser.parse_args()
    if not 1_000 <= options.agents <= 12_000_000:
        parser.error("--agents must be from 1000 to 12000000")
    if options.seconds <= 0 or options.patience <= 0:
        parser.error("--seconds and --patience must be positive")
    return options


def main() -> int:
    options = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # takes the laboratory down
    plan = Plan(options.build, options.agents, (options.cores[0], options.cores[1]),
                options.seconds, options.patience, tuple(options.set),
                small_table=options.small_table)
    report = Report(options.json)
    report.say_settings(plan)
    report.say(f"  a cluster with a keyring; a tenant; identity = token on a memif port with rings "
               f"of {2**RING_BITS} frames")
    run(plan, options, report)
    report.summarise(plan.agents)
    if options.json:
        print(json.dumps({"settings": plan.settings(), **report.for_json()}))
    return 1 if report.failures else 0


if __name__ == "__main__":
    sys.exit(main())
