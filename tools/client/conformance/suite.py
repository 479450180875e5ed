#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Checks whether a client keeps to routing/wire-format.md and routing/agent-protocol.md.

The suite plays the routers and other agents, on loopback sockets. The client is a program, the
adapter, which is started as

    PROGRAM ARGUMENTS... 127.0.0.1,127.0.0.2 PORT

Some scenarios name only the first router. The adapter registers with the capability
conformance/echo and a lease of 3 s, at the first router that answers. It answers each request to
this capability with the same data. Messages to its id are orders, which README.md lists.

The scenarios named "identity ..." check routing/identity-protocol.md, and need the command openssl.
For them the adapter has a key, the id of that key, and the secret in the file that the environment
variable SECRET_FILE names. Check a client that has no key with --skip identity.

The scenarios named "pool ..." check the moves of queued requests. Check a client that does not move
requests with --skip pool.
"""
from __future__ import annotations

import argparse
import functools
import importlib
import struct
import sys
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor

from registry import ALONE, ON_BENCH, SCENARIOS, WITH_ONE_ROUTER, WITH_ONE_SLOT
from stage import Stage

THREADS = 6  # the scenarios mostly wait for the client's timers

for topic in ("registration", "identity", "sending", "errors", "providers", "calling", "answering",
              "receiving", "congestion", "waits", "reports", "limits", "routers", "moves",
              "raw_frames", "packs", "policies", "pool_caller", "pool_provider",
              "at_most_once", "subscriptions"):
    importlib.import_module(f"scenarios.{topic}")


def run_scenario(command: list[str], cache: str, name: str) -> str:
    """The reason of the failure; empty if the scenario passed."""
    check = SCENARIOS[name]
    # Without a cache, an adapter in Python spends most of its time on compiling its modules.
    environment = {"PYTHONPYCACHEPREFIX": cache, "PYTHONDONTWRITEBYTECODE": "",
                   "ONE_SLOT": "1" if check in WITH_ONE_SLOT else ""}
    stage = Stage(command, environment, 1 if check in WITH_ONE_ROUTER else 2)
    try:
        if check not in ON_BENCH:
            stage.start()
        check(stage)
        return ""
    except (AssertionError, KeyError, ValueError, struct.error) as error:  # or a field is missing
        places = [f"{place.name}:{place.lineno}"
                  for place in traceback.extract_tb(error.__traceback__)[1:3]]
        return f"{error} ({', '.join(places)})".lstrip()
    finally:
        stage.bench.close()


def run(command: list[str], only: str = "", skip: str = "") -> dict[str, str]:
    """Runs the scenarios; the reason of each failure, empty where it passed, by name."""
    names = [name for name in SCENARIOS
             if only in name and not any(word and word in name for word in skip.split(","))]
    with tempfile.TemporaryDirectory() as cache, ThreadPoolExecutor(THREADS) as pool:
        run_one = functools.partial(run_scenario, command, cache)
        serial = {name: run_one(name) for name in names  # the first one fills the cache
                  if name == names[0] or SCENARIOS[name] in ALONE}
        return dict(zip(names, pool.map(
            lambda name: serial[name] if name in serial else run_one(name), names)))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", metavar="WORD",
                        help="scenarios with this in their name")
    parser.add_argument("--skip", default="", metavar="WORD[,WORD...]",
                        help="leave out scenarios with any of these in their name")
    parser.add_argument("program", nargs="+", help="the adapter and its arguments")
    options = parser.parse_args()
    results = run(options.program, options.only, options.skip)
    for name, reason in results.items():
        print(f"{'failed' if reason else 'passed'}  {name.replace('_', ' ')}"
              f"{': ' if reason else ''}{reason}")
    return 1 if any(results.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
