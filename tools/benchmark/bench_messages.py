#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Compares Posthaste with nats-server on loopback, each with its own C library.

The router has one socket port, and it and its clients have default settings. messages/rows.py has
the loads. Needs no root.

A turn starts one process of receivers and one of senders, with a thread for each client. A rate is
timed from the first call of a sender until the last message has reached a receiving program. The
servers take turns. A cell has the median and the range, and the speed ratio is that of the medians.

Each message has a number, and contents that depend on it. Receivers compare every byte. A cell
names lost, repeated and damaged messages and failed calls, summed over its turns. Any of them on
Posthaste's side makes the row `missed`. A damaged message also gives exit status 1.

In NATS, a subject stands for an agent, a queue group for a capability, and a subject with 16
subscriptions for messages to all. Requests and replies use SendAsap. Streams are buffered, and end
with a flush. Subscriptions have no pending limits. Each turn measures several ways to use libnats,
and a line shows the way with the best median.

The rows asyncio... compare the Python package with nats.py. Debian has no nats.py, so --nats-py
names the folder of its source, a clone of nats-io/nats.py. Without it they use a small stand-in,
say so, and have no goal.

With --earlier, the clients of an earlier release take the place of NATS, through the same router.
Each goal is then 1.

POSTHASTE_SOCKET_BUFFER sets the buffers of the router and its clients. TCP sizes its buffers
itself, so both tables have the same turns of NATS. If net.core.rmem_max or wmem_max is below 4 MiB,
the heading has the size that the machine allows.

In JSON, `tables` has each line with its turns, losses, processor times and the way of NATS.
`messages_per_second` and `request_us` have the medians of agent and asyncio in the first table.
"""
from __future__ import annotations

import argparse
import collections
import contextlib
import json
import pathlib
import resource
import signal
import subprocess
import sys
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.bench_requests import nats_is_there  # noqa: E402
from benchmark.clients.programs import Libraries, earlier_libraries  # noqa: E402
from benchmark.messages import rows, servers, table  # noqa: E402
from benchmark.messages.turns import Runner, Turn  # noqa: E402
from lab.laboratory import ROOT, Laboratory  # noqa: E402
from testing import earlier_release  # noqa: E402

NAMES = [row.name for row in rows.ROWS]
SUMMARY = {"agent": "messages_per_second", "asyncio": "request_us"}  # keys of JSON, by their rows
Tables = dict[int, list[table.Result]]  # by the bytes of socket buffers


def say(text: str) -> None:
    print(f"bench_messages: {text}", file=sys.stderr)


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is not a whole number above 0")
    return int(text)


def row_names(text: str) -> list[str]:
    names = [name.strip() for name in text.split(",")]
    for name in set(names) - set(NAMES):
        raise argparse.ArgumentTypeError(f"no row {name!r}; the rows are {', '.join(NAMES)}")
    return names


def nats_package(text: str) -> pathlib.Path:
    """The folder from which the package `nats` is imported."""
    for folder in (pathlib.Path(text, "nats/src"), pathlib.Path(text)):
        if (folder / "nats/aio/client.py").is_file():
            return folder.resolve()
    raise argparse.ArgumentTypeError(f"{text} does not have the source of nats.py")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--only", type=row_names, action="extend", metavar="ROW,...",
        help=f"only these of the rows {', '.join(NAMES)}")
    add("--buffers", choices=("large", "default", "both"), default="both",
        help="socket buffers of 4 MiB, those of a default Linux, or both in turn (%(default)s)")
    add("--repeat", "--turns", type=positive, help="turns of each (5)")
    add("--quick", action="store_true", help="one turn with tiny counts, to test the command")
    add("--messages", type=positive, help="in a turn of a stream (as many as go in 0.4 s)")
    add("--bytes", type=positive, help="of a message in the rows agent and capability (100)")
    add("--requests", type=positive, help="in a turn of one client (as many as go in 0.4 s)")
    add("--patience", type=positive, default=2, metavar="SECONDS",
        help="after so long without a message, the missing ones count as lost (%(default)s)")
    rival = parser.add_mutually_exclusive_group().add_argument
    rival("--alone", action="store_true", help="without nats-server")
    rival("--nats-py", type=nats_package, metavar="FOLDER", help="has the source of nats.py")
    rival("--earlier", metavar="RELEASE|CHECKOUT",
          help="beside its clients instead of NATS, for example 0.2.0")
    add("--json", action="store_true", help="one JSON object")
    add("--verbose", action="store_true", help="each turn with processor times, on standard error")
    add("--build", type=pathlib.Path, default="build-release", help="build folder (%(default)s)")
    add("--router", type=pathlib.Path, metavar="PROGRAM", help="instead of the build's posthaste")
    add("--library", type=pathlib.Path, metavar="FOLDER",
        help="has the libposthaste.so.1 to use instead of the build's")
    add("--load", type=pathlib.Path, metavar="PROGRAM", help="instead of the build's message-load")
    options = parser.parse_args()
    options.repeat = options.repeat or (1 if options.quick else 5)
    options.router = (options.router or options.build / "controlplane/posthaste").resolve()
    options.library = (options.library or options.build / "tools/client/c").resolve()
    options.load = (options.load or options.build / "tools/benchmark/messages/message-load"
                    ).resolve()
    for path in (options.router, options.library / "libposthaste.so.1", options.load):
        if not path.is_file():
            parser.error(f"{path} is missing; tools/bench messages builds it")
    return options


def size_text(size: int) -> str:
    return next(f"{size // unit} {name}" for unit, name in ((1 << 20, "MiB"), (1 << 10, "KiB"),
                                                            (1, "bytes")) if size % unit == 0)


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


def measure(lab: Laboratory, options: argparse.Namespace, earlier: Libraries | None) -> Tables:
    routers = {buffer: servers.start_router(lab, options.router, buffer)
               for buffer in buffers_of(options.buffers, servers.buffer_limit())}
    nats = None if options.alone or earlier else servers.start_nats_server(lab)
    current = Libraries(ROOT / "tools/client", options.library)
    tables: Tables = {buffer: [] for buffer in routers}

    def turn(row: rows.Row, who: str, server: servers.Server, *words: str,
             libraries: Libraries = current) -> Turn:
        done = Runner(options.load, libraries, 1000 * options.patience).turn(row, server, words)
        if options.verbose:
            print(f"{row.name}, {who}: {done.text()}", file=sys.stderr)
        return done

    for usual in rows.ROWS:
        if options.only and usual.name not in options.only:
            continue
        row = rows.resized(rows.quick(usual) if options.quick else usual, options.messages,
                           options.requests, options.bytes)
        if earlier or row.python and not options.nats_py:
            row = row.with_goal(1 if earlier else None)
        ours: dict[int, list[Turn]] = collections.defaultdict(list)
        theirs: dict[int, dict[str, list[Turn]]] = {
            buffer: collections.defaultdict(list) for buffer in routers}
        for _ in range(options.repeat):
            for buffer, router in routers.items():
                ours[buffer].append(turn(row, f"posthaste, {size_text(buffer)}", router))
                if earlier:
                    theirs[buffer][""].append(turn(row, f"earlier, {size_text(buffer)}", router,
                                                   libraries=earlier))
            if nats is not None:
                for way, words in row.nats_ways(options.nats_py).items():
                    done = turn(row, f"nats-server, {way}", nats, *words)
                    for ways in theirs.values():
                        ways[way].append(done)
        for buffer, lines in tables.items():
            lines += table.results(row, ours[buffer], theirs[buffer])
    return tables


def for_json(tables: Tables, version: str | None, rival: str) -> dict[str, Any]:
    shown: dict[str, Any] = {
        "nats_server": version,
        "tables": [{"socket_buffer": buffer, "lines": [line.for_json(rival) for line in lines]}
                   for buffer, lines in tables.items()]}
    for line in next(iter(tables.values())):
        if line.row in SUMMARY:
            sides = {"posthaste": line.ours, rival: line.theirs}
            shown[SUMMARY[line.row]] = {name: side.median() for name, side in sides.items() if side}
    return shown


def main() -> int:
    options = parse()
    without_nats = options.alone or options.earlier
    if not (without_nats or nats_is_there()):
        return 1
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))  # for 400 clients in one process
    try:
        with Laboratory(options.build) as lab, (earlier_libraries(options.earlier) if
                                                options.earlier else
                                                contextlib.nullcontext()) as earlier:
            tables = measure(lab, options, earlier)
    except (AssertionError, OSError, RuntimeError, subprocess.TimeoutExpired,
            earlier_release.MissingCommit, earlier_release.BuildFailure) as error:
        say(str(error))
        return 1
    version = None if without_nats else servers.nats_version()
    if options.json:
        print(json.dumps(for_json(tables, version,
                                  "earlier" if options.earlier else "nats-server")))
    else:
        rival = options.earlier or f"nats-server {version or ''}".strip()
        print("\n\n".join(table.markdown(heading(buffer), rival, lines)
                          for buffer, lines in tables.items()))
    if any(line.ours.total("damaged") for lines in tables.values() for line in lines):
        say("messages arrived with wrong contents")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
