# SPDX-License-Identifier: BSD-3-Clause
"""Pairs of posthaste-link that run through all rounds, and the echoes that pass through them."""
from __future__ import annotations

import pathlib
import random
import socket
import threading

from lab import clock
from lab.link import Link
from lab.site import Site

from .agents import LINKS, Agent, Processes
from .record import write_event

PAUSE_SECONDS = 0.2
ECHO_BYTES_MAX = 8_000
ECHO_SECONDS_MAX = 70.0  # longer than any fault
NEW_STREAM_EVERY = 5  # echoes


def echo(stream: socket.socket) -> None:
    data = random.randbytes(random.randint(1, ECHO_BYTES_MAX))
    stream.sendall(data)
    while data:
        part = stream.recv(ECHO_BYTES_MAX)
        if not part or not data.startswith(part):
            raise ValueError("other bytes came back" if part else "it ended without a reset")
        data = data[len(part):]


class LinkPair:
    """`expose` runs cat. A thread keeps one stream to it open, and opens further ones."""

    def __init__(self, name: str, site: Site, agents: Processes, folder: pathlib.Path) -> None:
        def start(agent: Agent, *words: object) -> Link:
            return Link(site.lab, "--router", agents.routers_of(agent),
                        "--secret-file", site.secret_files[agent.tenant], *words,
                        space=agents.space_of(agent.host))
        caller, provider = LINKS[name]
        self._name, self._events = name, folder / f"{caller.name}.events"
        self._space = agents.space_of(caller.host)
        self._provider = start(provider, "expose", name, "--allow-anyone", "--", "cat").offering()
        # Only the provider's tenant may offer the name.
        self._caller = start(caller, "connect", name, "--trust-anyone", "--listen", 0).listening()
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Waits for the echo that is on its way, and ends both programs."""
        self._stop.set()
        self._thread.join()
        self._caller.kill()
        self._provider.kill()

    def _dial(self) -> socket.socket:
        with self._space.entered():
            return socket.create_connection(("127.0.0.1", self._caller.port), ECHO_SECONDS_MAX)

    def _run(self) -> None:
        while not self._stop.wait(PAUSE_SECONDS):
            begin = clock.now()
            try:
                with self._dial() as lasting:
                    while not self._stop.wait(PAUSE_SECONDS):
                        begin = clock.now()
                        echo(lasting)
                        if random.randrange(NEW_STREAM_EVERY) == 0:
                            with self._dial() as brief:
                                echo(brief)
                        write_event(self._events, "echo", begin, self._name, "ok", "")
            except ValueError as error:
                write_event(self._events, "echo", begin, self._name, "damaged", str(error))
            except OSError as error:
                write_event(self._events, "echo", begin, self._name, "failed",
                            f"{error}; last line: {self._caller.lines()[-1]}")
