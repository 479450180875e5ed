#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Compares Posthaste with nats-server, Valkey and ZeroMQ on loopback, each with its C library.

The router has one socket port, and it and its clients have default settings. messages/rows.py has
the loads. Only the rows veth... need root. A run waits until the router has settled.

The systems alternate. Each run starts a receiver process and a sender process, with a thread for
each client. Throughput is timed from a sender's first call, or the end of the warm-up, until the
last message has reached a receiving program. A cell has the median and the range, and the speed
ratio is that of the medians of Posthaste and NATS. A goal with a unit is for Posthaste's figure.
Overlapping ranges are a tie, which counts as a ratio of 1 unless the ratio is below 0.9.

At a fixed rate, a message's time counts from when it was planned, so a stall delays all that were
due in it. Such requests, and several in flight, come from one event loop: ph_sockets for Posthaste.
CPU time covers all processes, including the load generator. These rows have special methods:

  slow-workers...  Each worker handles one request at a time. Both systems get the same Poisson
              arrivals and log-normal service times. The wait is latency minus service time.
              NATS uses JetStream: a work queue in memory, from which each worker pulls one message
              at a time. Callers do not wait for JetStream's confirmation.
  veth...     Senders and receivers each have a link to the server, with an MTU of 1,500 bytes,
              software segmentation and GRO.
  cluster...  The caller is at the first of three servers, and the provider at the last.
  paused      One subscriber is a process of its own, and gets SIGSTOP after the warm-up. It must
              get all messages too.
  overload    A run first measures peak throughput, with 1,024 requests in flight. Throughput under
              overload is timed until the last reply.
  idle        The agents settle for 10 s, and are measured for 10 s, which covers their heartbeats.
              They are in event loops. There is one run. libnats needs 20,000 threads.

In the rows gate... and ...-killed, caller and provider use TLS and verify the server: wss:// to a
posthaste-gate in front of the router, and tls:// to nats-server. CPU time covers gate and
router. The gate asks for socket buffers of 4 MiB, whatever --buffers says.

  gate-idle   As idle, with a connection for each agent. Its figures are of the gate alone. Memory
              is the growth of the resident set, without the kernel's memory for sockets.
  ...-killed  The gate or the router gets SIGKILL after the warm-up, and is started again at once.
              Requests go on at their rate, and each may take 20 s. NATS has no such rows.
              A request that may have arrived waits until the router has run for 2.5 s.

Each message has a number, and a length and contents that depend on it. Receivers compare every
byte. A cell lists lost, duplicate and damaged messages and failed calls, summed over its runs. Any
of them on Posthaste's side makes the row `missed`. A damaged message also gives exit status 1.

In NATS, a subject stands for an agent, a queue group for a capability, and a subject with several
subscriptions for pub/sub. Requests, replies and messages at a fixed rate use SendAsap.
Streams are buffered, and end with a flush. Subscriptions have no pending limits. The first two
runs try several libnats configurations. The remaining runs use the best one for each line.
All rows in C also run a minimal single-threaded NATS client. The ratio is against the better of
the two clients, and the last columns show both.

Valkey or Redis (publish and subscribe, with hiredis) and ZeroMQ (through zmq_proxy) get a column
each where they are installed. They have no rows for Python, TLS, veth, clusters, slow workers
and idle agents.

The rows asyncio... compare the Python package with nats.py. Debian has no nats.py, so --nats-py
names the folder of its source, a clone of nats-io/nats.py. Without it they use a small stand-in,
say so, and have no goal. The rows node... compare the package for JavaScript by UDP with nats.js,
which npm installs. They warm up until Node.js has compiled both.

With --earlier, the clients of an earlier release take the place of NATS, through the same router.
Each goal for a ratio is then 1. The row idle and those with TLS have only the present clients.
Plain send() is compared with the earlier release's acknowledged messages: post(), or
PH_ACKNOWLEDGE in C.
--own-router compares whole releases: the earlier clients use their own router, which is compiled
once. That includes the row idle, and those with TLS if the CHECKOUT has a gate in build-release.

POSTHASTE_SOCKET_BUFFER sets the buffers of the router and its clients. TCP sizes its buffers
itself, so both tables share the runs of the other systems. Rows at a fixed rate or with TLS,
and idle, are only in the first table. If net.core.rmem_max or wmem_max is below 4 MiB, the heading
has the size that the machine allows.

In JSON, `tables` has each line with its runs, losses, CPU times and the NATS configuration. `goal`
is for the ratio, and `bound` for Posthaste's figure. `versions` has those of the other systems.
`clients` has a line's result for each NATS client, and `nats_libraries` their versions.
`messages_per_second` and `request_us` have the medians of agent and asyncio in the first table.
"""
from __future__ import annotations

import argparse
import collections
import contextlib
import itertools
import json
import os
import pathlib
import resource
import signal
import subprocess
import sys
from collections.abc import Iterator
from typing import Any, NamedTuple

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.clients.programs import Libraries, earlier_libraries
from benchmark.common.options import command_parser, names_of
from benchmark.messages import rivals, rows, servers, table, veth
from benchmark.messages.table import size_text
from benchmark.messages.turns import Runner, Turn
from lab.laboratory import ROOT, Laboratory
from lab.namespaces import Namespace, why_no_namespaces
from testing import earlier_release

NAMES = [row.name for row in rows.ROWS]
SUMMARY = {"agent": "messages_per_second", "asyncio": "request_us"}  # keys of JSON, by their rows
TURNS_OF_ALL_WAYS = 2
Tables = dict[int, list[table.Result]]  # by the bytes of socket buffers
ROUTER, GATE = "controlplane/posthaste", "tools/gate/posthaste-gate"


class Earlier(NamedTuple):
    libraries: Libraries
    build: pathlib.Path | None  # with its own router; None: it shares the present one

    def runs(self, row: rows.Row) -> bool:
        if self.build is None:
            return not (row.idle or row.tls)
        return not row.tls or (self.build / GATE).is_file()


def say(text: str) -> None:
    print(f"bench_messages: {text}", file=sys.stderr)


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


def nats_package(text: str) -> pathlib.Path:
    """The folder from which the package `nats` is imported."""
    for folder in (pathlib.Path(text, "nats/src"), pathlib.Path(text)):
        if (folder / "nats/aio/client.py").is_file():
            return folder.resolve()
    raise argparse.ArgumentTypeError(f"{text} does not have the source of nats.py")


def parse() -> argparse.Namespace:
    parser = command_parser("messages", __doc__, has_json=True)
    add = parser.add_argument
    add("--only", type=names_of("row", NAMES), action="extend", metavar="ROW,...",
        help=f"run only these rows: {', '.join(NAMES)}")
    add("--libraries", dest="only", action="store_const", const=[*rows.LIBRARIES],
        help="run only plain send() and requests of three sizes, in C, Python and Node.js")
    add("--beside", type=names_of("system", rivals.NAMES), action="extend", metavar="SYSTEM,...",
        help=f"systems to compare with: {', '.join(rivals.NAMES)} (all installed)")
    add("--nats-server", metavar="PROGRAM", help="NATS server binary (nats-server in PATH)")
    add("--valkey-server", metavar="PROGRAM",
        help="Valkey server binary (valkey-server or redis-server in PATH)")
    add("--buffers", choices=("large", "default", "both"), default="both",
        help="socket buffers of 4 MiB, the Linux default, or both (%(default)s)")
    add("--repeat", "--turns", type=positive, help="runs per row and system (5)")
    add("--quick", action="store_true", help="one run with tiny counts, to test the command")
    add("--messages", type=positive, help="messages per run of a stream (enough for 0.4 s)")
    add("--bytes", type=positive, help="message size in the rows agent and capability (100)")
    add("--requests", type=positive, help="requests per run and client (enough for 0.4 s)")
    add("--patience", type=positive, default=2, metavar="SECONDS",
        help="idle time after which missing messages count as lost (%(default)s)")
    rival = parser.add_mutually_exclusive_group().add_argument
    rival("--alone", action="store_true", help="measure only Posthaste")
    rival("--nats-py", type=nats_package, metavar="FOLDER", help="a clone of nats-io/nats.py")
    rival("--earlier", metavar="RELEASE|CHECKOUT",
          help=f"compare with the clients of {earlier_release.VERSION} or a checkout, not NATS")
    add("--own-router", action="store_true", help="with --earlier: also use its router")
    add("--verbose", action="store_true", help="print each run and its CPU times to stderr")
    add("--router", type=pathlib.Path, metavar="PROGRAM", help="alternative posthaste binary")
    add("--library", type=pathlib.Path, metavar="FOLDER",
        help="directory with an alternative libposthaste.so")
    add("--load", type=pathlib.Path, metavar="PROGRAM", help="alternative message-load binary")
    options = parser.parse_args()
    if options.beside and (options.alone or options.earlier):
        parser.error("--beside is not allowed with --alone or --earlier")
    if options.own_router and not options.earlier:
        parser.error("--own-router needs --earlier")
    options.repeat = options.repeat or (1 if options.quick else 5)
    options.router = (options.router or options.build / ROUTER).resolve()
    options.library = (options.library or options.build / "tools/client/c").resolve()
    options.load = (options.load or options.build / "tools/benchmark/messages/message-load"
                    ).resolve()
    for path in (options.router, options.library / "libposthaste.so", options.load):
        if not path.is_file():
            parser.error(f"{path} is missing; tools/bench messages builds it")
    return options


def heading(buffer: int) -> str:
    default = " (Linux's default)" if buffer == servers.DEFAULT_BUFFER else ""
    return f"Socket buffers of {size_text(buffer)}{default}"


def buffers_of(choice: str, limit: int) -> list[int]:
    """The sizes to measure with. Says so if the machine does not allow one."""
    wanted = {"large": [servers.LARGE_BUFFER], "default": [servers.DEFAULT_BUFFER],
              "both": [servers.LARGE_BUFFER, servers.DEFAULT_BUFFER]}[choice]
    if limit < wanted[0]:
        say(f"this machine limits socket buffers to {size_text(limit)}, so there is no table for "
            f"{size_text(wanted[0])}. To raise the limit: sudo sysctl -w "
            f"net.core.rmem_max={servers.LARGE_BUFFER} net.core.wmem_max={servers.LARGE_BUFFER}")
    return list(dict.fromkeys(min(size, limit) for size in wanted))


def rivals_of(options: argparse.Namespace) -> dict[str, rivals.Rival]:
    """Leaves out a missing system, unless it is NATS or an option has asked for it."""
    programs = {"nats": options.nats_server, "valkey": options.valkey_server}
    found = {}
    for name in [] if options.alone or options.earlier else options.beside or rivals.NAMES:
        try:
            found[name] = rivals.find(name, programs.get(name), options.load)
        except rivals.Missing as missing:
            if name == "nats" or options.beside or programs.get(name):
                raise
            say(f"{name} is skipped: {missing}")
    return found


@contextlib.contextmanager
def earlier_of(options: argparse.Namespace) -> Iterator[Earlier | None]:
    if not options.earlier:
        yield None
        return
    build = None
    if options.own_router:
        build = (earlier_release.build_of() if options.earlier == earlier_release.VERSION else
                 pathlib.Path(options.earlier, "build-release").resolve())
    with earlier_libraries(options.earlier) as libraries:
        yield Earlier(libraries, build)


@contextlib.contextmanager
def on_cores(only_one: bool) -> Iterator[None]:
    """Servers and clients that start meanwhile inherit them."""
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)} if only_one else cores)
    try:
        yield
    finally:
        os.sched_setaffinity(0, cores)


def measure_row(options: argparse.Namespace, row: rows.Row, routers: dict[int, servers.Server],
                others: dict[str, tuple[pathlib.Path, servers.Server]],
                earlier: dict[int, tuple[Libraries, servers.Server]],
                namespaces: dict[str, Namespace]) -> Tables:
    """others: the clients' program and the server of each other system."""
    present = Libraries(ROOT / "tools/client", options.library)

    def turn(who: str, load: pathlib.Path, server: servers.Server, words: tuple[str, ...] = (),
             libraries: Libraries = present) -> Turn:
        runner = Runner(load, libraries, 1000 * options.patience, server, words, namespaces)
        done = runner.turn(row if libraries is present else row.for_earlier())
        if options.verbose:
            print(f"{row.name}, {who}: {done.text()}", file=sys.stderr)
        return done

    ways = row.nats_ways(options.nats_py) if "nats" in others else {}
    ours: dict[int, list[Turn]] = collections.defaultdict(list)
    of_earlier: dict[int, list[Turn]] = collections.defaultdict(list)
    of_nats: dict[str, list[Turn]] = {way: [] for way in ways}
    of_others: dict[str, list[Turn]] = {name: [] for name in others if name != "nats"}
    for number in range(1 if row.idle else options.repeat):
        if number == TURNS_OF_ALL_WAYS:
            of_nats = {side.way: side.turns for line in row.lines
                       for side in table.best_of_each_client(line.figure, of_nats).values()}
        for buffer, router in routers.items():
            ours[buffer].append(turn(f"posthaste, {size_text(buffer)}", options.load, router))
            if earlier:
                libraries, its_router = earlier[buffer]
                of_earlier[buffer].append(turn(f"earlier, {size_text(buffer)}", options.load,
                                               its_router, libraries=libraries))
        for way, turns in of_nats.items():
            load, server = others["nats"]
            if way == rows.SINGLE_THREADED:
                server = server._replace(library="nats-single")
            turns.append(turn(f"nats-server, {way}", load, server, ways[way]))
        for name, turns in of_others.items():
            turns.append(turn(name, *others[name]))
    return {buffer: table.results(row, turns, {"": of_earlier[buffer]} if earlier else of_nats,
                                  of_others) for buffer, turns in ours.items()}


def chosen_rows(options: argparse.Namespace) -> Iterator[rows.Row]:
    for usual in rows.ROWS:
        if options.only and usual.name not in options.only:
            continue
        if usual.veth and not options.only and (why := why_no_namespaces()):
            say(f"{usual.name} is skipped: {why}")
            continue
        row = rows.resized(rows.quick(usual) if options.quick else usual, options.messages,
                           options.requests, options.bytes)
        if options.earlier or row.python and not options.nats_py:
            row = row.with_goal(1 if options.earlier else None)
        yield row


def entry_points(lab: Laboratory, routers: dict[int, servers.Server],
                 row: rows.Row) -> dict[int, servers.Server]:
    """The routers, or the gate, to which the clients of a row connect."""
    buffer, first = next(iter(routers.items()))
    if row.tls:
        return {buffer: servers.start_gate(lab, first, row)}
    return {buffer: first} if row.rate else routers


def measure_group(options: argparse.Namespace, group: list[rows.Row], buffers: list[int],
                  systems: dict[str, rivals.Rival], earlier: Earlier | None) -> Iterator[Tables]:
    """Routers take long to start, so rows with the same setup share them."""
    first = group[0]
    earlier_build = earlier.build if earlier else None
    with (on_cores(first.one_core), Laboratory(options.build) as lab,
          veth.network(lab, first) as namespaces):
        def start(binary: pathlib.Path) -> dict[int, servers.Server]:
            return {buffer: servers.start_routers(lab, binary, buffer, first,
                                                  0 if options.quick else servers.SETTLE_SECONDS)
                    for buffer in buffers[:1 if first.idle or first.tls else None]}

        routers = start(options.router)
        earlier_routers = start(earlier_build / ROUTER) if earlier_build else routers
        for row in group:
            with (Laboratory(options.build) as of_row,
                  Laboratory(earlier_build or options.build) as of_earlier):
                others = {name: (system.load, system.start(of_row, row))
                          for name, system in systems.items() if row.applies_to(name)}
                theirs = {buffer: (earlier.libraries, server) for buffer, server in
                          entry_points(of_earlier, earlier_routers, row).items()} if earlier else {}
                lines = measure_row(options, row, entry_points(of_row, routers, row), others,
                                    theirs, namespaces)
            yield lines


def measure(options: argparse.Namespace, systems: dict[str, rivals.Rival],
            earlier: Earlier | None) -> Tables:
    buffers = buffers_of(options.buffers, servers.buffer_limit())
    tables: Tables = collections.defaultdict(list)
    for _, alike in itertools.groupby(chosen_rows(options), lambda row: (
            row.servers, row.one_core, row.idle, row.tls, row.veth, row.mbits)):
        group = list(alike)
        for lines in measure_group(options, group, buffers, systems,
                                   earlier if earlier and earlier.runs(group[0]) else None):
            for buffer in lines:
                tables[buffer] += lines[buffer]
    return tables


def for_json(tables: Tables, systems: dict[str, rivals.Rival], rival: str) -> dict[str, Any]:
    shown: dict[str, Any] = {
        "nats_server": systems["nats"].version if "nats" in systems else None,
        "versions": {system.title: system.version for system in systems.values()},
        "tables": [{"socket_buffer": buffer, "lines": [line.for_json(rival) for line in lines]}
                   for buffer, lines in tables.items()]}
    for line in next(iter(tables.values())):
        if line.row in SUMMARY:
            sides = {"posthaste": line.ours, rival: line.theirs}
            shown[SUMMARY[line.row]] = {name: side.median() for name, side in sides.items() if side}
    return shown


def main() -> int:
    options = parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))  # for 400 clients in one process
    try:
        systems = rivals_of(options)
        with earlier_of(options) as earlier:
            tables = measure(options, systems, earlier)
    except (AssertionError, OSError, RuntimeError, subprocess.SubprocessError,
            earlier_release.MissingCommit, earlier_release.BuildFailure) as error:
        say(str(error))
        return 1
    libraries = rivals.nats_library_versions(options.nats_py) if "nats" in systems else {}
    if options.json:
        print(json.dumps(for_json(tables, systems, "earlier" if options.earlier else "nats-server")
                         | {"nats_libraries": libraries}))
    else:
        columns = {name: f"{system.title} {system.version}" for name, system in systems.items()}
        rival = options.earlier or columns.pop("nats", "nats-server")
        if libraries:
            columns |= {table.LIBRARY: ", ".join(map(" ".join, libraries.items())),
                        rows.SINGLE_THREADED: "single-threaded NATS client"}
        print("\n\n".join(table.markdown(heading(buffer), rival, columns, lines)
                          for buffer, lines in tables.items()))
    if any(line.ours.total("damaged") for lines in tables.values() for line in lines):
        say("messages arrived with wrong contents")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
