# SPDX-License-Identifier: BSD-3-Clause
"""The socket of an agent. The program's own threads serve it while they wait for something. While
they compute, a guard thread does, so that the registration lasts and messages arrive."""
from __future__ import annotations

import logging
import select
import socket
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

from posthaste_client import MESSAGE, PORT, Malformed

from .core import Core
from .errors import PosthasteError
from .receiving import Arrival

RECEIVE_MAX = 64  # datagrams taken before reports and replies leave
DATAGRAM_MAX = 65_535
TYPE_AT = 3  # of the frame's type, in its header
SOCKET_BYTES = 4 * 2**20  # asked for; the system may grant less
GUARD_SECONDS = 0.05  # between two looks whether the program serves its socket
IP_UDP_BYTES = {socket.AF_INET: 28, socket.AF_INET6: 48}
log = logging.getLogger("posthaste")


def find_routers(routers: Sequence[str], port: int) -> tuple[socket.AddressFamily, list[Any]]:
    """The address family of the first router that has an address, and the addresses of all in this
    family. Raises OSError if there is none."""
    family, addresses = socket.AF_UNSPEC, []
    failure: OSError | None = None
    for router in routers:
        try:
            found = socket.getaddrinfo(router, port or PORT, family, socket.SOCK_DGRAM)[0]
        except OSError as error:
            log.warning("the router %s is left out: %s", router, error)
            failure = error
            continue
        family = found[0]
        addresses.append(found[4])
    if not addresses:
        raise failure or OSError("no router")
    return family, addresses


class Line:
    """Owns the Core, its lock and the socket. `changed` and `accept` may be called by any thread;
    they must return at once."""

    def __init__(self, agent: bytes, routers: Sequence[str], port: int, mtu: int,
                 changed: Callable[[str, PosthasteError | None], None],
                 accept: Callable[[Arrival], None], refusal: Callable[[bytes, str], int]) -> None:
        family, self.addresses = find_routers(routers, port)
        self.router = self.addresses[0]
        self.socket = socket.socket(family, socket.SOCK_DGRAM)
        for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
            self.socket.setsockopt(socket.SOL_SOCKET, option, SOCKET_BYTES)
        self.socket.bind(("", 0))
        self.socket.setblocking(False)
        self.malformed = 0  # datagrams that were no Posthaste frames
        self.due: float | None = None  # when serve() has something to do without a datagram
        self.plan: Callable[[float | None], None] = lambda due: None  # is told of `due`
        self._core = Core(agent, mtu - IP_UDP_BYTES[family], len(self.addresses), changed,
                          self._move, accept, refusal)
        self._lock = threading.RLock()
        self._served = 0  # counts calls of serve()
        self._closing = threading.Event()
        self._guard = threading.Thread(target=self._watch, name="posthaste guard", daemon=True)
        self._guard.start()

    def _move(self, router: int) -> None:
        self.router = self.addresses[router]

    def __enter__(self) -> tuple[Core, float]:
        """The Core and the time, for one thread at a time. What it sends leaves at the end."""
        self._lock.acquire()
        return self._core, time.monotonic()

    def __exit__(self, *_: object) -> None:
        try:
            self._settle(time.monotonic())
        finally:
            self._lock.release()

    def _settle(self, now: float) -> None:
        due = self._core.due(now)
        registration = self._core.registration
        for datagram in self._core.outbox:
            if datagram[TYPE_AT] == MESSAGE:
                self._send(registration.tag(datagram), self.router)
            else:
                self._send(datagram, self.addresses[registration.router])
        self._core.outbox.clear()
        if due != self.due:
            self.due = due
            self.plan(due)

    def _send(self, datagram: bytes, router: Any) -> None:
        while True:
            try:
                self.socket.sendto(datagram, router)
                return
            except BlockingIOError:
                select.select([], [self.socket], [], 0.1)
            except OSError:
                return  # no route now: what matters is sent again

    def serve(self) -> None:
        """Takes the datagrams at hand, and does what is due. Does not wait."""
        with self._lock:
            self._served += 1
            if self._closing.is_set():
                return
            now = time.monotonic()
            for _ in range(RECEIVE_MAX):
                try:
                    self._core.datagram(self.socket.recv(DATAGRAM_MAX), now)
                except BlockingIOError:
                    break
                except Malformed:
                    self.malformed += 1
                except OSError:
                    pass  # an ICMP error for an earlier datagram
            self._settle(now)

    def _watch(self) -> None:
        """The guard: serves the socket while nobody else does."""
        poll = select.poll()
        poll.register(self.socket, select.POLLIN)
        while not self._closing.wait(GUARD_SECONDS):
            served = self._served
            while poll.poll(0) or (self.due is not None and time.monotonic() > self.due):
                if self._served != served or self._closing.is_set():
                    break
                self.serve()
                served += 1
                poll.poll(GUARD_SECONDS * 1000)

    def close(self) -> None:
        """Ends the guard and closes the socket."""
        with self._lock:
            self._closing.set()
        self._guard.join()
        self.socket.close()
