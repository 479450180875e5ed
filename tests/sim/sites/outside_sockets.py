# SPDX-License-Identifier: BSD-3-Clause
"""UDP sockets of simulated hosts, for agents in this process; see simulator/outside_sockets.h."""
from __future__ import annotations

import collections
import socket
import struct
from collections.abc import Callable

from .simulator import Simulator

HEAD = struct.Struct("<Q4sHHII")
POLL_SECONDS = 0.000_1  # that a look at a socket takes, so that a loop lets time pass

Endpoint = tuple[str, int]
Receiver = Callable[[float, bytes, Endpoint], None]


class OutsideSockets:
    def __init__(self, simulator: Simulator) -> None:
        self.simulator = simulator
        self._receivers: dict[int, Receiver] = {}
        self._unsent: list[bytes] = []

    def open(self, host: str, own: Endpoint, receiver: Receiver) -> tuple[int, Endpoint]:
        number, port = self.simulator.do("open_socket", host=host, port=own[1],
                                         ip=int.from_bytes(socket.inet_aton(own[0]), "big"))
        self._receivers[number] = receiver
        return number, (own[0], port)

    def send(self, number: int, data: bytes, peer: Endpoint, at: float = 0.0,
             is_refused: bool = False) -> None:
        """The datagram leaves in the next exchange()."""
        self._unsent += HEAD.pack(round(at * 1e9), socket.inet_aton(peer[0])[::-1], peer[1], number,
                                  len(data), is_refused), data

    def exchange(self, end: float = 0.0, lookahead: float = 0.0) -> None:
        arrived, offset = self.simulator.exchange(b"".join(self._unsent), end, lookahead), 0
        self._unsent.clear()
        while offset < len(arrived):
            at, address, port, number, size, _ = HEAD.unpack_from(arrived, offset)
            offset += HEAD.size + size
            self._receivers[number](at / 1e9, arrived[offset - size:offset],
                                    (socket.inet_ntoa(address[::-1]), port))


class VirtualSocket:
    """It has the methods that posthaste_client.py uses."""

    def __init__(self, sockets: OutsideSockets, host: str, own: Endpoint) -> None:
        self._sockets, self._simulator = sockets, sockets.simulator
        self._unread: collections.deque[tuple[bytes, Endpoint]] = collections.deque()
        self._number, self._name = sockets.open(
            host, own, lambda _, data, peer: self._unread.append((data, peer)))

    def getsockname(self) -> Endpoint:
        return self._name

    def setblocking(self, blocks: bool) -> None:
        assert not blocks, "use has_datagram()"

    def close(self) -> None:
        self._simulator.do("close_socket", socket=self._number)

    def sendto(self, data: bytes, to: Endpoint) -> None:
        self._sockets.send(self._number, data, to)
        self._sockets.exchange()

    def has_datagram(self, timeout: float) -> bool:
        end = self._simulator.now() + max(timeout, POLL_SECONDS)
        while not self._unread and self._simulator.now() < end - 1e-7:
            self._sockets.exchange(end)
        return bool(self._unread)

    def recvfrom(self, _most: int) -> tuple[bytes, Endpoint]:
        return self._unread.popleft()
