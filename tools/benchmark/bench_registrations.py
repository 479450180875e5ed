#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures new registrations per second on one control thread, for each `[port] identity`.

A router gets real frames over a veth pair. Python is slower than the router, so it sends batches
while the control thread waits for their common core. Throughput is based on the thread's CPU
time, for cookie and register together. Needs root.
"""
import contextlib
import os
import pathlib
import socket
import statistics
import sys
import uuid

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.common import usage
from benchmark.common.options import command_parser
from lab.keyed import HELLO, Prover, write_secrets
from lab.laboratory import Laboratory, client, port
from lab.namespaces import link

MODES = ("open", "token", "key")
BATCH = 200  # fits the rings of the port, and the socket
BATCHES = 10  # of one repetition
SECRET = os.urandom(32).hex()


class Bench:
    """A router with a port for each mode, and a socket behind each port."""

    def __init__(self, lab: Laboratory, cores: list[int]) -> None:
        space, host = lab.namespace("r"), lab.namespace("host")
        space.disable_ipv6()
        self.sockets: dict[str, socket.socket] = {}
        for net, mode in enumerate(MODES):
            link(host, f"eth{net}", space, mode)
            host.address(f"eth{net}", f"10.1.{net}.2/24")
            made = self.sockets[mode] = host.udp(f"10.1.{net}.2")
            lab.closing.append(made)
            made.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2**20)
            made.connect((f"10.1.{net}.1", client.PORT))
            made.settimeout(10.0)
        self.router = lab.router("r", [
            ("eal", {"cores": cores}), ("dataplane", {"punt_ring": 2048}),
            ("agents", {"agents_max": 1_000_000, "lease_default_ms": 3_600_000}),
            *(port(mode, "edge", [f"10.1.{net}.1/24"], identity=mode)
              for net, mode in enumerate(MODES)),
            ("tenant t", {"secret_file": write_secrets(lab.folder / "secret", SECRET)}),
        ], space).start()
        self.busy_ns = 0

    def exchange(self, mode: str, datagrams: list[bytes]) -> list[client.Message]:
        before = usage.thread_cpu_ns(self.router.launched().pid)
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
        for datagram in datagrams:
            self.sockets[mode].send(datagram)
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
        answers = [self.sockets[mode].recv(2048) for _ in datagrams]
        self.busy_ns += usage.thread_cpu_ns(self.router.launched().pid) - before
        return [client.Message.decode(answer) for answer in answers]

    def register(self, mode: str) -> int:
        """One batch. Returns how many agents were accepted."""
        provers = [Prover(SECRET if mode == "token" else "") for _ in range(BATCH)]
        ids = [prover.key_id if mode == "key" else uuid.uuid4() for prover in provers]
        requests = [client.Message(client.ROUTER_ID, each, type=client.REGISTER) for each in ids]
        if mode == "open":
            datagrams = [request.encode() for request in requests]
        else:
            cookies = self.exchange(mode, [
                client.Message(client.ROUTER_ID, each, bytes(60), HELLO).encode() for each in ids])
            datagrams = [prover.prove(request, client.decode_tlvs(cookie.payload)[0][1])
                         for prover, request, cookie in zip(provers, requests, cookies)]
        return sum(answer.type == client.ACK for answer in self.exchange(mode, datagrams))

    def rate(self, mode: str) -> float:
        self.busy_ns = 0
        return sum(self.register(mode) for _ in range(BATCHES)) / self.busy_ns * 1e9


def main() -> int:
    parser = command_parser("registrations", __doc__)
    parser.add_argument("--repeat", type=int, default=9, help="runs per mode (%(default)s)")
    parser.add_argument("--cores", type=int, nargs=2, default=[0, 1],
                        help="cores for the control thread and the worker (0 1)")
    parser.add_argument("--against", type=pathlib.Path, metavar="BUILD",
                        help="also measure the router of this build directory, in alternation")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        benches = [Bench(stack.enter_context(Laboratory(build)), options.cores)
                   for build in (options.build, options.against) if build]
        os.sched_setaffinity(0, options.cores[:1])
        runs = [{mode: [bench.rate(mode) for bench in benches] for mode in MODES}
                for _ in range(options.repeat)]
    medians = {mode: statistics.median(run[mode][0] for run in runs) for mode in MODES}
    for mode, rate in medians.items():
        share = rate / medians["open"]
        line = f"{mode:6}{rate:9.0f}/s, {share:.3f} of the throughput without a key"
        if options.against:
            ratios = [run[mode][0] / run[mode][1] for run in runs]
            line += (f"; {statistics.median(ratios):.3f} of the other build's"
                     f" ({min(ratios):.3f} to {max(ratios):.3f})")
        print(line)
    return 0


if __name__ == "__main__":
    sys.exit(main())
