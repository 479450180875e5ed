# SPDX-License-Identifier: BSD-3-Clause
"""Two agents that see whether a router forwards."""
from __future__ import annotations

import contextlib
import os
import signal

from lab import clock
from lab.laboratory import Laboratory, client
from lab.namespaces import Namespace, run, wait_until


def await_forwarding(hosts: Namespace, address: str, router: str, seconds: float) -> float:
    """Returns the monotonic time at which a message between two new agents has arrived."""
    # The kernel would wait a second between two ARP requests.
    hosts.ip("ntable", "change", "name", "arp_cache", "dev", "edge", "retrans", 20)
    hosts.ip("neighbour", "flush", "all")
    with contextlib.ExitStack() as stack:
        sender, receiver = (stack.enter_context(contextlib.closing(
            client.Agent(router, sock=hosts.udp(address)))) for _ in range(2))

        def arrives() -> bool:
            try:
                sender.register(timeout=0.1)
                receiver.register(timeout=0.1)
                sender.send(receiver.id, b"forwarded")
                message = receiver.receive(0.5)
            except (OSError, client.Refused):
                return False
            return message is not None and message.payload == b"forwarded"
        wait_until(arrives, seconds, "a forwarded message")
        return clock.now()


def await_hello(lab: Laboratory, shell: list[str], block: str) -> None:
    """Runs a block of the manual: a provider in the background, and a request."""
    serve, request = block.split("&\n")
    provider = lab.spawn([*shell, serve], None)

    def answered() -> bool:
        done = run(*shell, request, check=False, timeout=60)
        print(done.stderr, end="")
        return bool(done.stdout.strip() == "HELLO")
    try:
        wait_until(answered, 60, request, pause=0.5)
    finally:
        os.killpg(provider.pid, signal.SIGTERM)
