#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Compares what programs get from the client libraries with NATS, between two hosts.

Messages in one direction, with the C library; and requests of Python programs that use asyncio.
The NATS clients are small programs that do the same, and buffer as much as the official ones. Hosts
and servers are those of bench_requests.py. Needs root for the namespaces.
"""
import argparse
import json
import os
import pathlib
import statistics
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.bench_requests import (connect_to_nats, make_hosts, nats_is_there,  # noqa: E402
                                      start_nats)
from lab.laboratory import Laboratory, port  # noqa: E402
from lab.namespaces import Namespace  # noqa: E402

TOOLS = pathlib.Path(__file__).resolve().parents[1]
ROUTERS = ("10.7.1.1", "10.7.2.1")  # as the hosts see the router
NATS = ("10.8.1.1", "10.8.2.1")
WAIT_SECONDS = 60


def start(host: Namespace, *command: object, pass_fds: tuple[int, ...] = ()
          ) -> subprocess.Popen[str]:
    return subprocess.Popen(
        host.command(*command), stdout=subprocess.PIPE, text=True, pass_fds=pass_fds,
        env={**os.environ, "PYTHONPATH": str(TOOLS / "client")})


def rate(receiver: subprocess.Popen[str], sender: subprocess.Popen[str], count: int) -> float:
    """Messages a second."""
    output, _ = receiver.communicate(timeout=WAIT_SECONDS)
    if receiver.returncode or sender.wait(WAIT_SECONDS):
        raise RuntimeError("messages were lost")
    return count * 1e9 / int(output)


def stream_posthaste(program: pathlib.Path, hosts: list[Namespace], count: int,
                     size: int) -> float:
    receiver = start(hosts[1], program, "posthaste-receive", ROUTERS[1], count)
    assert receiver.stdout is not None
    agent = receiver.stdout.readline().strip()
    return rate(receiver, start(hosts[0], program, "posthaste-send", ROUTERS[0], agent, count,
                                size), count)


def stream_nats(program: pathlib.Path, hosts: list[Namespace], count: int, size: int) -> float:
    with connect_to_nats(hosts[1], NATS[1], "stream") as there, \
            connect_to_nats(hosts[0], NATS[0], "nothing") as here:
        receiver = start(hosts[1], program, "nats-receive", there.fileno(), count,
                         pass_fds=(there.fileno(),))
        return rate(receiver, start(hosts[0], program, "nats-send", here.fileno(), count, size,
                                    pass_fds=(here.fileno(),)), count)


def ask(hosts: list[Namespace], way: str, addresses: tuple[str, str], requests: int) -> float:
    """The median of the microseconds that a request takes."""
    answerer = start(hosts[1], sys.executable, TOOLS / "benchmark/asyncio_requests.py", way,
                     "answer", addresses[1])
    try:
        assert answerer.stdout is not None
        answerer.stdout.readline()
        asker = start(hosts[0], sys.executable, TOOLS / "benchmark/asyncio_requests.py", way, "ask",
                      addresses[0], requests)
        return float(asker.communicate(timeout=WAIT_SECONDS)[0])
    finally:
        answerer.terminate()
        answerer.wait()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", default="build-release", help="build folder (%(default)s)")
    parser.add_argument("--repeat", type=int, default=5, help="turns of each (%(default)s)")
    parser.add_argument("--messages", type=int, default=2_000_000, help="in a turn (%(default)s)")
    parser.add_argument("--bytes", type=int, default=100, help="of a message (%(default)s)")
    parser.add_argument("--requests", type=int, default=3_000, help="in a turn (%(default)s)")
    parser.add_argument("--alone", action="store_true", help="without nats-server")
    parser.add_argument("--json", action="store_true", help="one JSON object")
    options = parser.parse_args()
    if not (options.alone or nats_is_there()):
        return 1
    program = (pathlib.Path(options.build) / "tools/benchmark/message-stream").resolve()
    with Laboratory(options.build) as lab:
        servers, hosts = make_hosts(lab)
        lab.router("posthaste", [port(f"edge{net}", "edge", [f"10.7.{net}.1/24"])
                                 for net in (1, 2)], servers).start()
        cases = {
            "messages_per_second": {
                "posthaste": lambda: stream_posthaste(program, hosts, options.messages,
                                                      options.bytes)},
            "request_us": {
                "posthaste": lambda: ask(hosts, "posthaste", ROUTERS, options.requests)},
        }
        if not options.alone:
            start_nats(lab, servers)
            cases["messages_per_second"]["nats-server"] = lambda: stream_nats(
                program, hosts, options.messages, options.bytes)
            cases["request_us"]["nats-server"] = lambda: ask(hosts, "nats", NATS, options.requests)
        figures: dict[str, dict[str, list[float]]] = {
            case: {name: [] for name in ways} for case, ways in cases.items()}
        for _ in range(options.repeat):
            for case, measures in cases.items():
                for name, measure in measures.items():
                    figures[case][name].append(measure())
    medians = {case: {name: statistics.median(values) for name, values in ways.items()}
               for case, ways in figures.items()}
    if options.json:
        print(json.dumps(medians))
        return 0
    for case, ways in medians.items():
        shown = ", ".join(f"{name} {value:.0f}" for name, value in ways.items())
        ratio = f", ratio {ways['posthaste'] / ways['nats-server']:.2f}" if len(ways) > 1 else ""
        print(f"{case.replace('_', ' ')}: {shown}{ratio}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
