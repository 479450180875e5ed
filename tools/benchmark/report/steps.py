# SPDX-License-Identifier: BSD-3-Clause
"""Divides a run into benchmark commands, and runs those that have no stored result."""
from __future__ import annotations

import argparse
import datetime
import functools
import hashlib
import itertools
import json
import math
import pathlib
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import NamedTuple

from benchmark.forward.findings import SLICE_SECONDS
from benchmark.messages.rivals import nats_library_versions
from benchmark.report.forward_tables import SECURITY_FEATURES, SWEEP
from benchmark.report.message_tables import ROWS
from benchmark.report.results import Json, ReportError, Results, this_machine
from benchmark.report.summary import FEW_AGENTS

SCRIPTS = pathlib.Path(__file__).resolve().parents[1]
ROUTER = "controlplane/posthaste"
PROGRAMS = {"forward": ("tools/benchmark/posthaste-bench", ROUTER),
            "messages": (ROUTER, "tools/gate/posthaste-gate", "tools/client/c/libposthaste.so.2",
                         "tools/benchmark/messages/message-load")}
ROWS_PER_STEP = 6  # they share a router, which takes long to start
ROUNDS_MIN = 50  # slices of each forwarding row


class Step(NamedTuple):
    name: str
    benchmark: str
    arguments: list[str]


def flags(**values: object) -> list[str]:
    return [f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}")
            for name, value in values.items() if value is not None and value is not False]


def forward_steps(options: argparse.Namespace) -> Iterator[Step]:
    common = flags(traffic="requests", counted_frames=0, hugepages=not options.small_pages,
                   agents=options.agents[-1], repeat=options.runs)
    shortest = math.ceil(ROUNDS_MIN / options.runs) * SLICE_SECONDS
    alone = flags(nic_model="off", testpmd="off")
    if not options.small_pages:
        yield Step("memif", "forward", common + alone + flags(
            seconds=max(options.seconds, shortest), ports="memif_l3fwd"))
    common += flags(no_replay=True, reference=options.reference)
    main = common + flags(seconds=max(options.seconds, shortest), checksums="nic")
    yield Step("forward", "forward", main + flags(
        sizes=",".join(map(str, options.agents[:-1])) or None, nic_model="full",
        variants="hash_alone"))
    few = FEW_AGENTS if options.agents[-1] > FEW_AGENTS else None
    headlines = "no_source_check,secured,cold,cold_no_source_check" + f",cold_{few}" * bool(few)
    for launch in range(1, options.launches + 1):
        yield Step(f"launch-{launch}", "forward",
                   main + alone + flags(variants=headlines, sizes=few))
    alone += flags(seconds=max(options.variant_seconds, shortest), l3fwd="off")
    for name, variants in (("security", SECURITY_FEATURES), ("sweep", SWEEP)):
        yield Step(name, "forward",
                   common + alone + flags(checksums="nic", variants=",".join(variants)))
    if options.variants:
        yield Step("variants", "forward", common + alone + flags(variants=options.variants))


def message_steps(options: argparse.Namespace) -> Iterator[Step]:
    """A row's step does not depend on which rows are chosen, so other steps stay valid."""
    common = flags(repeat=options.runs, buffers=options.buffers, nats_server=options.nats_server,
                   valkey_server=options.valkey_server, nats_py=options.nats_py,
                   beside=",".join(options.beside))
    chosen = set(options.only) - set(options.skip)
    for _, group in itertools.groupby(ROWS.values(),
                                      lambda row: (row.servers, row.tls, row.node, row.veth)):
        while names := [row.name for row in itertools.islice(group, ROWS_PER_STEP)]:
            if only := ",".join(name for name in names if name in chosen):
                yield Step(f"messages-{names[0]}", "messages", common + flags(only=only))


@functools.cache
def digest(program: pathlib.Path) -> str:
    if not program.is_file():
        raise ReportError(f"{program} is missing; tools/bench report builds it")
    with program.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def inputs_of(step: Step, build: pathlib.Path) -> Json:
    return {"arguments": step.arguments,
            "programs": {name: digest(build / name) for name in PROGRAMS[step.benchmark]}}


def versions_of(options: argparse.Namespace) -> dict[str, str]:
    """Those that the benchmarks do not report themselves."""
    commands = {"Posthaste": [options.build / ROUTER, "--version"],
                "DPDK": ["pkg-config", "--modversion", "libdpdk"]}
    versions = {name: subprocess.check_output(command, text=True).removeprefix("posthaste").strip()
                for name, command in commands.items()}
    return versions | nats_library_versions(options.nats_py)


def run_step(step: Step, build: pathlib.Path) -> Json:
    command = [sys.executable, str(SCRIPTS / f"bench_{step.benchmark}.py"),
               *flags(build=build, json=True), *step.arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            text = process.communicate()[0]
        except KeyboardInterrupt:
            process.terminate()  # after SIGKILL, its servers would keep running
            process.wait()
            raise
    if process.returncode != 0:
        raise ReportError(f"step {step.name} failed: {shlex.join(command)}")
    output: Json = json.loads(text)
    l3fwd = "memif_huge_l3fwd" if step.name == "memif" else "l3fwd_exact"
    if step.name.startswith(("forward", "launch-", "memif")) and l3fwd not in output["rows"]:
        raise ReportError("\n".join([f"step {step.name} has no result for l3fwd",
                                     *(note for note in output["notes"] if "l3fwd" in note)]))
    return output


def measure(options: argparse.Namespace, results: Results) -> None:
    messages = () if options.forwarding_only else message_steps(options)
    steps = {step.name: step for step in (*forward_steps(options), *messages)}
    inputs = {name: inputs_of(step, options.build) for name, step in steps.items()}
    machine = this_machine()
    missing = results.begin(machine, versions_of(options), inputs)
    print(f"report: {len(missing)} of {len(steps)} steps to measure", file=sys.stderr)
    for name in missing:
        began = time.monotonic()
        output = run_step(steps[name], options.build)
        results.write(name, {"machine": machine, "inputs": inputs[name],
                             "date": datetime.date.today().isoformat(), "output": output})
        print(f"report: {name} took {time.monotonic() - began:.0f} s", file=sys.stderr)
