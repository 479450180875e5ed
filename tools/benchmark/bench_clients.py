#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures the client libraries through a router: on high-latency, lossy and slow paths, with many
agents, when a provider crashes, and compared with the last release. Needs root for namespaces.

The router has af_packet ports (clients/network.py). Caller and provider use the same library, with
its public interface and default settings. A figure is `-` if its request failed or timed out.

methods:
  long      The first request of a new agent, with an empty reply, at 200 Mbit/s and with a queue
            of 100 ms. TCP uses BBR if the kernel has it, else cubic. Its time runs from connect()
            until the reply to the last byte arrives.
  overhead  The caller's IP bytes for that request, with a queue of 256 MiB.
  loss      200 Mbit/s, a queue of 40 ms, and loss in each direction.
  narrow    No delay, and a queue of 50 ms. TCP begins first. An agent then keeps 16 requests of
            200 kB in flight for 15 s.
  senders   The agents of one process send at the same time, with a timeout of 30 s.
  killed    The provider has had the request for 2 s. Measured with a single provider, and
            with a second one available and repeat="if-gone".
  idle      The CPU time of the process over 10 s.
  idle-costs
            The same, with resident memory, descriptors and threads, while a process with the
            earlier package runs concurrently.
  age, small, megabyte
            Two pairs of a caller and a provider alternate. The figure is the median of the ratios
            of neighbouring rounds. It shows no difference if its quartiles enclose 1.

The output warns if the emulated path missed packets, or was more than 10 ms late.
"""
import argparse
import functools
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import NamedTuple

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.clients import local_rows, long_rows, path_rows, small_rows
from benchmark.clients.figures import Figure
from benchmark.clients.network import Network
from benchmark.clients.plan import QUICK, Plan
from benchmark.clients.programs import Libraries, earlier_libraries
from benchmark.common import row_command
from lab.laboratory import ROOT, Laboratory
from lab.router import AdminError
from testing import earlier_release

FAILURES = (RuntimeError, OSError, AssertionError, AdminError, earlier_release.MissingCommit,
            earlier_release.BuildFailure)


class Row(NamedTuple):
    title: str
    measure: Callable[[Network, Plan], Iterator[Figure]]


def rows(earlier: str) -> dict[str, Row]:
    def beside_earlier(row: Callable[[Network, Plan, Libraries], Iterator[Figure]],
                       network: Network, plan: Plan) -> Iterator[Figure]:
        with earlier_libraries(earlier) as libraries:
            yield from row(network, plan, libraries)

    return {
        "long": Row("10 MiB at 100 ms RTT, time relative to TCP", path_rows.long_request),
        "overhead": Row("bytes sent per payload byte, on a lossless path",
                        path_rows.overhead),
        "loss": Row("10 MB at 40 ms with 1% loss, throughput relative to no loss", path_rows.loss),
        "narrow": Row("share of 20 Mbit/s that a TCP flow with cubic keeps against an agent",
                      path_rows.narrow_link),
        "senders": Row("100 senders of 1 MiB to one Python agent, answered",
                       local_rows.many_senders),
        "killed": Row("seconds from killing a provider until its request completes or fails",
                      local_rows.killed_provider),
        "age": Row("Python request after 150,000 requests, latency relative to a new agent",
                   small_rows.ageing),
        "idle": Row("1,000 idle Python agents in a process, CPU usage in cores",
                    local_rows.idle_agents),
        "idle-costs": Row(f"1,000 idle Python agents in a process, cost relative to {earlier}",
                          functools.partial(beside_earlier, local_rows.idle_costs)),
        "small": Row(f"requests of 100 bytes on a local network, latency relative to {earlier}",
                     functools.partial(beside_earlier, small_rows.small_requests)),
        "megabyte": Row(f"Python, 1 MB each way on a local network, latency relative to {earlier}",
                        functools.partial(beside_earlier, long_rows.megabyte)),
    }


def titles(earlier: str = earlier_release.VERSION) -> dict[str, str]:
    return {name: row.title for name, row in rows(earlier).items()}


def measure(name: str, options: argparse.Namespace, turn: int) -> Iterator[Figure]:
    """Each turn has a new router and new hosts."""
    libraries = (Libraries.of(options.clients) if options.clients else
                 Libraries.of(ROOT, options.build))
    with Laboratory(options.build) as lab:
        yield from rows(options.earlier)[name].measure(Network(lab, libraries, seed=turn),
                                                       QUICK if options.quick else Plan())


def main() -> int:
    parser = row_command.parser_of("clients", __doc__, titles())
    parser.add_argument("--clients", type=pathlib.Path, metavar="CHECKOUT",
                        help="source tree whose Python package and built C library to measure")
    parser.add_argument("--earlier", default=earlier_release.VERSION, metavar="RELEASE|CHECKOUT",
                        help="release whose clients are the baseline (%(default)s)")
    options = row_command.parse(parser)
    return row_command.run("clients", titles(options.earlier), options, measure, FAILURES)


if __name__ == "__main__":
    sys.exit(main())
