#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Shows where requests wait in the 400-client case of `tools/bench messages`; run that first.

request_trace.c is preloaded into the clients. It logs when each frame is sent, reaches a socket and
is read, and how long the thread has waited for a core. The router's stages include its socket.
"""
from __future__ import annotations

import argparse
import bisect
import collections
import pathlib
import resource
import statistics
import struct
import sys
from typing import NamedTuple

if __name__ == "__main__":
    sys.path[0] = str(pathlib.Path(__file__).resolve().parents[2])
from benchmark.clients.programs import Libraries
from benchmark.messages import rows, servers
from benchmark.messages.turns import Runner
from lab.laboratory import ROOT, Laboratory

COUNT, EVENT = struct.Struct("Q"), struct.Struct("QQQQIHH")
CAPACITY = 2_000_000  # events
REQUEST, REPLY, ACK_FLAG = 0x13, 0x08, 128


class Event(NamedTuple):
    """See request_trace.c."""
    at: int
    arrived_at: int
    run_queue: int
    message: int
    thread: int
    flags: int
    performative: int


def requests_of(events: list[Event], warm_us: int) -> list[dict[str, float]]:
    """The figures of each answered request after the warm-up, from the fastest to the slowest."""
    threads = collections.defaultdict(list)
    copies = collections.defaultdict(list)
    for event in events:
        threads[event.thread].append(event)
        if not event.flags & ACK_FLAG:
            copies[event.message, event.performative, event.arrived_at != 0].append(event)

    def core_wait(since: int, end: Event) -> int:
        """An upper bound: the counter is known only at the thread's events."""
        own = threads[end.thread]
        before = bisect.bisect(own, (since + 1,))
        return min(end.run_queue - (own[before - 1].run_queue if before else 0), end.at - since)

    requests = []
    for message in {key[0] for key in copies}:
        steps = [copies[message, kind, read] for kind in (REQUEST, REPLY) for read in (False, True)]
        if not all(steps) or steps[0][0].at < events[0].at + warm_us:
            continue
        sent, taken, replied, done = (step[0] for step in steps)
        times = {"total": done.at - sent.at,
                 "request in the router": taken.arrived_at - sent.at,
                 "in the provider's socket": taken.at - taken.arrived_at,
                 "in the provider": replied.at - taken.at,
                 "reply in the router": done.arrived_at - replied.at,
                 "in the caller's socket": done.at - done.arrived_at,
                 "provider waits for a core": core_wait(taken.arrived_at, replied),
                 "caller waits for a core": core_wait(done.arrived_at, done)}
        requests.append({f"{name}, ms": time / 1000 for name, time in times.items()} | {
            "retransmitted frames": sum(copy.at <= done.at for copy in steps[0] + steps[2]) - 2,
            "lost frames": len(steps[0]) - len(steps[1]) + len(steps[2]) - len(steps[3])})
    return sorted(requests, key=lambda request: request["total, ms"])


def record(build: pathlib.Path, library: pathlib.Path, row: rows.Row) -> list[Event]:
    programs = build / "tools/benchmark/messages"
    with Laboratory(build) as lab:
        shim, log = programs / "librequest-trace.so", lab.folder / "events"
        log.write_bytes(bytes(COUNT.size + CAPACITY * EVENT.size))
        router = servers.start_routers(lab, build / "controlplane/posthaste",
                                       servers.LARGE_BUFFER, 1)
        traced = router.environment | {"LD_PRELOAD": str(shim), "REQUEST_TRACE": str(log)}
        print(Runner(programs / "message-load", Libraries(ROOT / "tools/client", library), 2000,
                     router._replace(environment=traced)).turn(row).text())
        with log.open("rb") as file:
            count, = COUNT.unpack(file.read(COUNT.size))
            return sorted(map(Event._make, EVENT.iter_unpack(file.read(count * EVENT.size))))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build-release")
    parser.add_argument("--library", type=pathlib.Path, metavar="FOLDER",
                        help="has the libposthaste.so.1 to use instead of the build's")
    parser.add_argument("--row", choices=("many", "many-warm"), default="many")
    parser.add_argument("--quick", action="store_true", help="tiny counts, to test the command")
    options = parser.parse_args()
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    row = next(row for row in rows.ROWS if row.name == options.row)
    row = rows.quick(row) if options.quick else row
    build = options.build.resolve()
    events = record(build, (options.library or build / "tools/client/c").resolve(), row)
    requests = requests_of(events, 1000 * row.warm_ms)
    groups = requests, requests[len(requests) * 99 // 100:]
    print(f"{f'Mean of {len(requests)} requests':32}{'all':>12}{'slowest 1%':>12}")
    for name in requests[0]:
        means = (statistics.fmean(request[name] for request in group) for group in groups)
        print(f"{name:32}" + "".join(f"{mean:12.2f}" for mean in means))


if __name__ == "__main__":
    main()
