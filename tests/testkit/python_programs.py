# SPDX-License-Identifier: BSD-3-Clause
"""Programs that use the Python package, for the tests test_python_client_*.py."""
from __future__ import annotations

import select
import subprocess
import sys
import textwrap
from typing import Any

import pytest

from lab.timing import HANG_SECONDS
from testkit.hosts import TwoHosts

BOTH_AGENTS = pytest.mark.parametrize("blocking", [False, True], ids=["asyncio", "blocking"])
PATIENCE = HANG_SECONDS  # seconds for what must happen
HEAD = f"""
import asyncio, os, signal, sys, threading, time, posthaste
ROUTER, MIB, PATIENCE = sys.argv[1], 2**20, {PATIENCE}
def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\\n").encode())
def outcome(call, *arguments, **options):
    try:
        return call(*arguments, **options)
    except posthaste.PosthasteError as error:
        return type(error).__name__
def socket_of(agent):
    import socket
    return socket.socket(fileno=os.dup(agent._connection.descriptor))
def frame(to, source, data, message=0):
    import posthaste_client
    return posthaste_client.Message(to, source, data, message=message).encode()
"""
PROVIDER = """
def registered(*_):
    agent.on_state = None
    say(agent.id)
agent.on_state = registered
agent.serve("job", handle)
"""


class Program:
    """Python source that runs on a host."""

    def __init__(self, hosts: TwoHosts, host: str, source: str, *words: object,
                 **options: Any) -> None:
        self.process = hosts.start(host, sys.executable, "-Bc", HEAD + textwrap.dedent(source),
                                   "ROUTER", *words, stdin=subprocess.PIPE, **options)

    def line(self, seconds: float = PATIENCE) -> str:
        """The next line that it says."""
        assert self.process.stdout is not None
        said = b""
        while not said.endswith(b"\n"):
            assert select.select([self.process.stdout], [], [], seconds)[0], "it says nothing"
            byte = self.process.stdout.buffer.raw.read(1)  # type: ignore[attr-defined]
            assert byte, "it has ended"
            said += byte
        return said.decode().strip()

    def go_on(self) -> None:
        """Lets its input() return."""
        assert self.process.stdin is not None
        self.process.stdin.write("\n")
        self.process.stdin.flush()

    def lines(self) -> list[str]:
        """All that it says until it ends, with status 0."""
        output, _ = self.process.communicate(timeout=2 * PATIENCE)
        assert self.process.returncode == 0, output
        return output.splitlines()


class Provider(Program):
    """Runs an agent on the host b. The source defines handle(), which serves "job"."""

    def __init__(self, hosts: TwoHosts, source: str, blocking: bool = False, options: str = "",
                 **more: Any) -> None:
        super().__init__(hosts, "b", "\n".join((
            f"agent = posthaste.{'blocking.' * blocking}Agent(ROUTER, {options})",
            textwrap.dedent(source), PROVIDER,
            "agent.run()" if blocking else "asyncio.run(agent.run())")), **more)
        self.id = self.line()
        hosts.await_capability("job")


def with_agent(hosts: TwoHosts, blocking: bool, source: str, *words: object) -> list[str]:
    """What a program says that has an open `agent` of either kind. It is written for asyncio."""
    if blocking:
        source = "with posthaste.blocking.Agent(ROUTER) as agent:" + source.replace("await ", "")
    else:
        source = f"async def main():\n  async with posthaste.Agent(ROUTER) as agent:{source}\n" \
            "asyncio.run(main())"
    return Program(hosts, "a", source, *words).lines()
