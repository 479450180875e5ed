#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Measures third-party programs through posthaste-link, compared with haproxy and direct TCP.
There are two providers, and the one behind NAT serves. Needs root for the namespaces.

haproxy runs on the callers' host, in HTTP mode with one thread. It reaches the server over a veth
pair, as direct connections do.

methods:
  echo    The official MCP client calls server-everything 600 times with 20 bytes, and 60 times with
          1 MB, after a third as many calls to warm up. Each round tests five paths in random order:
          HTTP through the link, through haproxy and direct, and stdio through the link and to a
          local process. The first run installs the npm packages.
  iperf3  One connection for 10 s in each direction. The path has a queue of 40 ms.
  rsync   Sends 100 MB of random bytes to a daemon. The row fails if the copy differs.
  h2load  100,000 requests of HTTP/1.1 on 100 connections, for a page of 1,000 bytes. The row fails
          if a request does.
"""
import argparse
import pathlib
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import NamedTuple

if __name__ == "__main__":
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from benchmark.clients.figures import Figure
from benchmark.common import row_command
from benchmark.link import rows
from lab.laboratory import Laboratory
from lab.link_site import LinkSite
from testing import npm

FAILURES = (RuntimeError, OSError, AssertionError, subprocess.TimeoutExpired, npm.MissingProgram,
            npm.InstallFailure)
PATH = "at 40 ms, 200 Mbit/s and 1% loss, MB/s"


class Row(NamedTuple):
    title: str
    measure: Callable[[LinkSite, rows.Plan], Iterator[Figure]]
    sockets: bool = False


ROWS = {
    "echo": Row("MCP's echo tool, af_packet ports, latency relative to haproxy", rows.echo),
    "echo-listen": Row("MCP's echo tool, posthaste --listen, latency relative to haproxy",
                       rows.echo, sockets=True),
    "iperf3": Row(f"iperf3 {PATH}", rows.iperf3),
    "rsync": Row(f"rsync -c {PATH}", rows.rsync),
    "h2load": Row("h2load with nginx, throughput relative to haproxy", rows.h2load),
}


def measure(name: str, options: argparse.Namespace, _turn: int) -> Iterator[Figure]:
    """Each turn has a new router and new hosts."""
    row = ROWS[name]
    with Laboratory(options.build) as lab:
        yield from row.measure(LinkSite(lab, row.sockets),
                               rows.QUICK if options.quick else rows.Plan())


def main() -> int:
    titles = {name: row.title for name, row in ROWS.items()}
    options = row_command.parse(row_command.parser_of("link", __doc__, titles))
    return row_command.run("link", titles, options, measure, FAILURES)


if __name__ == "__main__":
    sys.exit(main())
