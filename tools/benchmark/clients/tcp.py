# SPDX-License-Identifier: BSD-3-Clause
"""TCP over an emulated path, from its host to its gateway."""
from __future__ import annotations

import contextlib
import pathlib
import socket
import threading
import time
from collections.abc import Iterator

from lab.emulated_path import EmulatedPath

AVAILABLE = pathlib.Path("/proc/sys/net/ipv4/tcp_available_congestion_control")
CHUNK_BYTES = 1 << 18
TIMEOUT = 60.0
TCP_CONGESTION = 13


def best_algorithm() -> str:
    return "bbr" if "bbr" in AVAILABLE.read_text(encoding="ascii").split() else "cubic"


class Receiver:
    """Counts the bytes of one connection, and answers its end with one byte."""

    def __init__(self, path: EmulatedPath) -> None:
        self.bytes = 0
        self._server = path.gateway.socket()
        self._server.settimeout(TIMEOUT)
        self._server.bind((path.gateway_address, 0))
        self._server.listen()
        self.address = self._server.getsockname()
        threading.Thread(target=self._receive, daemon=True).start()

    def _receive(self) -> None:
        buffer = bytearray(CHUNK_BYTES)
        with contextlib.suppress(OSError), self._server, self._server.accept()[0] as connection:
            connection.settimeout(TIMEOUT)
            while count := connection.recv_into(buffer):
                self.bytes += count
            connection.sendall(b".")


def sender(path: EmulatedPath, algorithm: str) -> socket.socket:
    made: socket.socket = path.host.socket()
    made.settimeout(TIMEOUT)
    made.setsockopt(socket.IPPROTO_TCP, TCP_CONGESTION, algorithm.encode())
    return made


def transfer_seconds(path: EmulatedPath, size: int, algorithm: str) -> float:
    """From connect() until the sender knows that the receiver has the last byte."""
    receiver, data = Receiver(path), bytes(size)
    with sender(path, algorithm) as connection:
        start = time.perf_counter()
        connection.connect(receiver.address)
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        if not connection.recv(1):
            raise RuntimeError(f"TCP delivered {receiver.bytes} of {size} bytes")
        return time.perf_counter() - start


@contextlib.contextmanager
def flow(path: EmulatedPath, algorithm: str) -> Iterator[Receiver]:
    """Within it, one connection sends as fast as it may."""
    def send() -> None:
        data = bytes(CHUNK_BYTES)
        with contextlib.suppress(OSError):  # shutdown() ends it
            while True:
                connection.sendall(data)

    receiver = Receiver(path)
    with sender(path, algorithm) as connection:
        connection.connect(receiver.address)
        thread = threading.Thread(target=send, daemon=True)
        thread.start()
        try:
            yield receiver
        finally:
            connection.shutdown(socket.SHUT_RDWR)
            thread.join()
