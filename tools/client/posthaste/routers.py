# SPDX-License-Identifier: BSD-3-Clause
"""The addresses of an agent's routers. Names are looked up in threads of their own, because a name
server may take longer than a timeout or a lease."""
from __future__ import annotations

import logging
import os
import socket
import threading
import time
from collections.abc import Sequence
from typing import Any

from posthaste_client import PORT, split_port

from .errors import NoAnswer

FRESH_SECONDS = 1.0  # agents that have lost a router share a lookup that is younger
MAPPED = "::ffff:"  # before an IPv4 address, on an IPv6 socket
log = logging.getLogger("posthaste")

Address = tuple[Any, ...]  # as sockets take it


class Lookup:
    """One question for the addresses of a name."""

    def __init__(self, name: str, port: int) -> None:
        self.name, self.port = name, port
        self.addresses: list[Address] = []
        self.error: OSError | None = None
        self.started_at = time.monotonic()
        self.done = threading.Event()

    def run(self, flags: int = 0) -> None:
        try:
            found = socket.getaddrinfo(self.name, self.port, socket.AF_UNSPEC, socket.SOCK_DGRAM, 0,
                                       flags)
            self.addresses = [each[4] for each in found]
        except OSError as error:
            self.error = error
        finally:
            self.done.set()


LOOKUPS: dict[tuple[str, int], Lookup] = {}  # the last one of each name
os.register_at_fork(after_in_child=LOOKUPS.clear)


def look_up(name: str, port: int, age_max: float) -> Lookup:
    """Begins a lookup, unless one runs or is young enough."""
    lookup = LOOKUPS.get((name, port))
    if lookup is None or lookup.done.is_set() and time.monotonic() - lookup.started_at >= age_max:
        lookup = Lookup(name, port)
        threading.Thread(target=lookup.run, name="posthaste lookup", daemon=True).start()
        LOOKUPS[name, port] = lookup
    return lookup


class Routers:
    """The routers as the program has named them, and their addresses in this order."""

    def __init__(self, routers: Sequence[str], port: int) -> None:
        self._known: dict[tuple[str, int], list[Address]] = {}
        self._lookups: list[Lookup] = []
        for router in (split_port(each, port or PORT) for each in routers):
            numeric = Lookup(*router)
            numeric.run(socket.AI_NUMERICHOST)
            self._known[router] = numeric.addresses
            if not numeric.addresses:
                self._lookups.append(look_up(*router, 0.0))
        self.named = bool(self._lookups)
        self._family = socket.AF_UNSPEC

    def wait(self, timeout: float) -> None:
        """Waits for the names; only for half the time if other routers are known. Raises OSError
        if no router has an address."""
        start = time.monotonic()
        for share in (0.5, 1.0):
            for lookup in self._lookups:
                lookup.done.wait(max(0.0, start + share * timeout - time.monotonic()))
            self._take_results()
            if any(self._known.values()):
                break
        failure: OSError | None = None
        for lookup in self._lookups:
            if not lookup.addresses:
                failure = lookup.error or NoAnswer(f"no address of {lookup.name} in {timeout} s")
                log.warning("the router %s is left out: %s", lookup.name, failure)
        if not any(self._known.values()):
            raise failure or OSError("no router")

    def _take_results(self) -> None:
        """A name keeps its addresses while the name server fails."""
        for lookup in self._lookups:
            if lookup.addresses:
                self._known[lookup.name, lookup.port] = lookup.addresses

    def look_up_again(self) -> None:
        """Takes the results of the last lookups, and begins new ones. Does not wait."""
        self._take_results()
        self._lookups = [look_up(each.name, each.port, FRESH_SECONDS) if each.done.is_set() else
                         each for each in self._lookups]

    def open_socket(self) -> socket.socket:
        """A socket for all addresses, also those that a name may get later. Raises OSError."""
        known = [address for addresses in self._known.values() for address in addresses]
        if self.named or any(len(address) > 2 for address in known):
            try:
                made = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
                made.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
                self._family = socket.AF_INET6
                return made
            except OSError:  # the system has no IPv6
                if all(len(address) > 2 for address in known):
                    raise
        self._family = socket.AF_INET
        return socket.socket(socket.AF_INET, socket.SOCK_DGRAM)

    def addresses(self) -> list[Address]:
        """Each one once, in the form that the socket takes and gives."""
        known = [address for addresses in self._known.values() for address in addresses]
        if self._family == socket.AF_INET:
            return [*dict.fromkeys(address for address in known if len(address) == 2)]
        return [*dict.fromkeys(address if len(address) > 2 else
                               (MAPPED + address[0], address[1], 0, 0) for address in known)]


def ip_udp_bytes(address: Address) -> int:
    """The length of the headers before a datagram to this address."""
    return 28 if len(address) == 2 or address[0].startswith(MAPPED) else 48
