# SPDX-License-Identifier: BSD-3-Clause
"""Two hosts for programs that use the client libraries."""
from __future__ import annotations

import os
import pathlib
import subprocess
import sys
from typing import Any

from lab.laboratory import Laboratory, port
from lab.namespaces import Namespace, link, wait_until
from lab.timing import HANG_SECONDS

CLIENT = pathlib.Path(__file__).resolve().parents[2] / "tools/client"


class TwoHosts:
    """Two hosts, a and b, at a router, and the programs that run there."""

    def __init__(self, lab: Laboratory, build: pathlib.Path) -> None:
        self.lab = lab
        self.library = build / "tools/client/c"
        self.hosts: dict[str, Namespace] = {}
        space = lab.namespace("r")
        space.disable_ipv6()
        for number, name in enumerate(("a", "b")):
            host = self.hosts[name] = lab.namespace(name)
            link(host, "eth0", space, f"edge{number}")
            host.address("eth0", f"10.61.{number}.2/24")
        self.router = lab.router("r", [port(f"edge{number}", "edge", [f"10.61.{number}.1/24"])
                                       for number in (0, 1)], space).start()
        self.addresses = {"a": "10.61.0.1", "b": "10.61.1.1"}  # of the router, by host

    def start(self, host: str, *command: object, **options: Any) -> subprocess.Popen[str]:
        """A program; the word ROUTER becomes the router's address."""
        words = [self.addresses[host] if word == "ROUTER" else str(word) for word in command]
        process = subprocess.Popen(
            self.hosts[host].command(*words), stdout=subprocess.PIPE, text=True,
            env={**os.environ, "PYTHONPATH": str(CLIENT), "LD_LIBRARY_PATH": str(self.library),
                 "POSTHASTE_LIBRARY": str(self.library / "libposthaste.so")},
            start_new_session=True, **options)
        self.lab.processes.append(process)
        return process

    def run(self, host: str, *command: object, text: str = "",
            timeout: float = HANG_SECONDS) -> str:
        """Its output; status 0 is expected."""
        process = self.start(host, *command, stdin=subprocess.PIPE)
        output, _ = process.communicate(text, timeout)
        assert process.returncode == 0, f"{command}: status {process.returncode}, {output}"
        return output

    def script(self, host: str, source: str, *words: object) -> subprocess.Popen[str]:
        """Starts a Python program that says "ready" when it is."""
        process = self.start(host, sys.executable, "-c", source, "ROUTER", *words)
        assert process.stdout is not None and process.stdout.readline() == "ready\n"
        return process

    def await_capability(self, name: str) -> None:
        """Waits until a capability is offered, and workers know it."""
        def offered() -> bool:
            shown = self.router.command("show", "capabilities")
            return name in str(shown["capabilities"]) and shown["waiting"] == 0
        wait_until(offered, what=f"{name} is offered")
