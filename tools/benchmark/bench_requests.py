#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures request/reply latency between two hosts, alternating Posthaste and nats-server.

    asker -- veth --  posthaste, af_packet ports  -- veth -- answerer
          -- veth -- nats-server, kernel addresses -- veth --

Both servers run in one namespace. The clients are one program with kernel sockets
(messages/request_timer.cpp); only the bytes they send differ. Needs root for the namespaces.
The router has the keys of configs/af_packet.ini, and small tables.
"""
import argparse
import json
import math
import os
import pathlib
import shutil
import socket
import statistics
import subprocess
import sys
import uuid
from typing import NamedTuple

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common.options import command_parser
from benchmark.messages.servers import start_nats
from lab.laboratory import Laboratory, client, port
from lab.namespaces import Namespace, link

HOSTS = ("asker", "answerer")  # on networks 10.7.1 and 10.7.2; to nats-server 10.8.1 and 10.8.2
NATS_PORT = 4222
NUMBER = b"########"  # the payload: request-timer writes a number over it


class Ends(NamedTuple):
    """A connected socket of each host, and the messages as the clients send and receive them."""
    asker: socket.socket
    answerer: socket.socket
    request_sent: bytes
    request_received: bytes
    reply_sent: bytes
    reply_received: bytes


def digits(message: bytes) -> str:
    """In hexadecimal digits, with the mark that stands for the number."""
    before, after = message.split(NUMBER)
    return before.hex() + 2 * NUMBER.decode() + after.hex()


def make_hosts(lab: Laboratory) -> tuple[Namespace, list[Namespace]]:
    """The namespace of the servers, and the hosts with a link to each server."""
    servers = lab.namespace("servers")
    servers.disable_ipv6()
    hosts = []
    for net, name in enumerate(HOSTS, 1):
        host = lab.namespace(name)
        link(host, "eth0", servers, f"edge{net}")
        link(host, "eth1", servers, f"nats{net}")
        host.address("eth0", f"10.7.{net}.2/24")
        host.address("eth1", f"10.8.{net}.2/24")
        servers.address(f"nats{net}", f"10.8.{net}.1/24")
        hosts.append(host)
    return servers, hosts


def through_posthaste(lab: Laboratory, servers: Namespace, hosts: list[Namespace],
                      idle_sleep_us: int) -> Ends:
    """Starts the router and registers an agent on each host."""
    lab.router("posthaste", [port(f"edge{net}", "edge", [f"10.7.{net}.1/24"])
                             for net in (1, 2)], servers,
               idle_sleep_us=idle_sleep_us).start()
    agents = []
    for net, host in enumerate(hosts, 1):
        agent = lab.agent(host, f"10.7.{net}.2", f"10.7.{net}.1", uuid.uuid4())
        agent.register(lease_ms=3_600_000)
        agent.socket.connect(agent.router)
        agent.socket.setblocking(True)
        agents.append(agent)
    asker, answerer = agents
    request = client.Message(answerer.id, asker.id, NUMBER).encode()
    reply = client.Message(asker.id, answerer.id, NUMBER).encode()
    return Ends(asker.socket, answerer.socket, request, request, reply, reply)


def connect_to_nats(host: Namespace, address: str, subject: str) -> socket.socket:
    """A connection that has subscribed to a subject."""
    connection = host.socket(socket.AF_INET, socket.SOCK_STREAM)
    connection.settimeout(10.0)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection.connect((address, NATS_PORT))
    connection.sendall(f'CONNECT {{"verbose":false}}\r\nSUB {subject} 1\r\nPING\r\n'.encode())
    received = b""
    while not received.endswith(b"PONG\r\n"):
        more = connection.recv(65_536)
        if not more or b"-ERR" in received:
            raise RuntimeError(f"nats-server refused a client: {received.decode()}")
        received += more
    connection.settimeout(None)
    return connection


def nats_is_there() -> bool:
    """Says what to do if it is not."""
    there = shutil.which("nats-server") is not None
    if not there:
        print(f"{pathlib.Path(sys.argv[0]).stem}: no nats-server: install it with tools/bootstrap "
              "--requests, or measure the router with --alone", file=sys.stderr)
    return there


def through_nats(lab: Laboratory, servers: Namespace, hosts: list[Namespace]) -> Ends:
    """Starts nats-server and connects a client on each host."""
    start_nats(lab, servers.command("nats-server", "--port", NATS_PORT))
    asker, answerer = (connect_to_nats(host, f"10.8.{net}.1", subject)
                       for net, host, subject in zip((1, 2), hosts, ("reply", "request")))
    size = len(NUMBER)
    return Ends(asker, answerer,
                b"PUB request reply %d\r\n%s\r\n" % (size, NUMBER),
                b"MSG request 1 reply %d\r\n%s\r\n" % (size, NUMBER),
                b"PUB reply %d\r\n%s\r\n" % (size, NUMBER),
                b"MSG reply 1 %d\r\n%s\r\n" % (size, NUMBER))


def ask(timer: pathlib.Path, ways: list[Ends], turns: int, requests: int,
        pause_ms: int) -> list[list[float]]:
    """Microseconds of each request, for each way; infinite where no reply came."""
    command = [str(timer), "ask", str(turns), str(requests), str(pause_ms)]
    for ends in ways:
        command += [str(ends.asker.fileno()), digits(ends.request_sent),
                    digits(ends.reply_received)]
    done = subprocess.run(command, capture_output=True, text=True, check=True,
                          pass_fds=[ends.asker.fileno() for ends in ways])
    times: list[list[float]] = [[] for _ in ways]
    for line in done.stdout.splitlines():
        way, nanoseconds = map(int, line.split())
        times[way].append(nanoseconds / 1e3 if nanoseconds >= 0 else math.inf)
    return times


def summary(times: list[float]) -> dict[str, float]:
    ordered = sorted(times)
    return {"median_us": statistics.median(ordered),
            "p99_us": ordered[math.ceil(len(ordered) * 0.99) - 1],
            "requests": len(ordered), "lost": ordered.count(math.inf)}


def show(case: str, figures: dict[str, dict[str, float]]) -> None:
    print(f"{case}:")
    for name, row in figures.items():
        lost = f", {row['lost']} lost" if row["lost"] else ""
        print(f"  {name:<12} median {row['median_us']:7.1f} us   99 % within "
              f"{row['p99_us']:7.1f} us   ({row['requests']} requests{lost})")
    if len(figures) == 2:
        ours, theirs = figures.values()
        print(f"  posthaste / nats-server: median {ours['median_us'] / theirs['median_us']:.2f}, "
              f"99 % {ours['p99_us'] / theirs['p99_us']:.2f}")


def parse() -> argparse.Namespace:
    parser = command_parser("requests", __doc__, has_json=True)
    parser.add_argument("--turns", type=int, default=20,
                        help="runs of back-to-back requests per server (%(default)s)")
    parser.add_argument("--requests", type=int, default=2_000,
                        help="requests per run (%(default)s)")
    parser.add_argument("--silences", type=int, default=30,
                        help="requests to each server after an idle period (%(default)s)")
    parser.add_argument("--silence-ms", type=int, default=1_000,
                        help="length of an idle period (%(default)s)")
    parser.add_argument("--idle-sleep-us", type=int, default=50,
                        help="the router's idle_sleep_us; 0 means busy polling (%(default)s)")
    parser.add_argument("--alone", action="store_true", help="measure only Posthaste")
    parser.add_argument("--realtime", action="store_true",
                        help="run servers and clients at a higher priority than other programs")
    return parser.parse_args()


def main() -> int:
    options = parse()
    if not (options.alone or nats_is_there()):
        return 1
    if options.realtime:
        os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))  # and all processes it starts
    timer = options.build / "tools/benchmark/request-timer"
    with Laboratory(options.build) as lab:
        servers, hosts = make_hosts(lab)
        ways = {"posthaste": through_posthaste(lab, servers, hosts, options.idle_sleep_us)}
        if not options.alone:
            ways["nats-server"] = through_nats(lab, servers, hosts)
        for ends in ways.values():
            lab.spawn([timer, "answer", ends.answerer.fileno(), digits(ends.request_received),
                       digits(ends.reply_sent)], None, pass_fds=[ends.answerer.fileno()])
        cases = {
            "one after the other": (options.turns, options.requests, 0),
            f"after {options.silence_ms} ms of silence": (options.silences, 1, options.silence_ms),
        }
        figures = {case: dict(zip(ways, map(summary, ask(timer, list(ways.values()), *plan))))
                   for case, plan in cases.items()}
    if options.json:
        print(json.dumps(figures))
    else:
        for case, rows in figures.items():
            show(case, rows)
    return 0


if __name__ == "__main__":
    sys.exit(main())
