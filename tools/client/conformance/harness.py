# SPDX-License-Identifier: BSD-3-Clause
"""Starts a client, and plays its routers and another agent on loopback sockets."""
from __future__ import annotations

import os
import pathlib
import select
import socket
import struct
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable
from typing import Any

from frames import REPORT_HEAD, Frame, read_records, read_tlvs

NAMESPACE = uuid.UUID("971377db-e540-595a-9565-2be427ee1e9c")
ROUTER = uuid.UUID("0defc982-00ec-5fb1-a4de-2d3136f46670").bytes
MESSAGE, REGISTER, HEARTBEAT, DEREGISTER, ACK, ERROR, COOKIE = 1, 16, 17, 18, 21, 22, 24
WANT_ERROR, FRAGMENT, ACKNOWLEDGE, REPORT = 1, 16, 64, 128
INFORM, REQUEST = 0x08, 0x13
ECHO = uuid.uuid5(NAMESPACE, "conformance/echo").bytes
PEER = uuid.UUID("10000000-0000-4000-8000-000000000001").bytes
PATIENCE = 5.0  # seconds for what must happen


class Bench:
    """A client under test, its two routers and the agent that talks to it."""

    def __init__(self, command: list[str], stdout: int | None = None,
                 environment: dict[str, str] | None = None, routers: int = 2) -> None:
        self.sockets = [socket.socket(socket.AF_INET, socket.SOCK_DGRAM) for _ in range(2)]
        self.sockets[0].bind(("127.0.0.1", 0))
        port = self.sockets[0].getsockname()[1]
        self.sockets[1].bind(("127.0.0.2", port))
        self.router = self.sockets[0]
        self.client = ("127.0.0.1", 0)
        self.agent = b""
        self.quiet = False  # does not answer heartbeats
        self.reports = False  # all messages at once
        self.message = 1_000
        self.secret_file = tempfile.NamedTemporaryFile()
        self.change_secret()
        addresses = ",".join(each.getsockname()[0] for each in self.sockets[:routers])
        self.process = subprocess.Popen([*command, addresses, str(port)], stdout=stdout,
                                        env={**os.environ, **(environment or {}),
                                             "SECRET_FILE": self.secret_file.name})

    def change_secret(self) -> None:
        self.secret = os.urandom(16).hex().encode()
        pathlib.Path(self.secret_file.name).write_bytes(self.secret + b"\n")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        if self.process.stdout is not None:
            self.process.stdout.close()
        self.secret_file.close()
        for each in self.sockets:
            each.close()

    # What the client sends.

    def receive(self, timeout: float = PATIENCE) -> Frame | None:
        """The next frame, but for heartbeats, which are answered."""
        until = time.monotonic() + timeout
        while True:
            ready = select.select(self.sockets, [], [], max(0.0, until - time.monotonic()))[0]
            if not ready:
                return None
            datagram, self.client = ready[0].recvfrom(65_535)
            self.router = ready[0]
            frame = Frame.decode(datagram)
            self.agent = frame.source
            if frame.type == MESSAGE and self.reports and not frame.flags & REPORT:
                self.report(frame)
            if frame.type != HEARTBEAT or self.quiet:
                return frame
            self.acknowledge(frame)

    def expect(self, what: str, wanted: Callable[[Frame], bool],
               timeout: float = PATIENCE) -> Frame:
        """The next frame for which wanted() is true; others are left out."""
        until = time.monotonic() + timeout
        while (frame := self.receive(max(0.0, until - time.monotonic()))) is not None:
            if wanted(frame):
                return frame
        raise AssertionError(f"{what}: not within {timeout} s")

    def message_with(self, data: bytes) -> Frame:
        """A message with this data. It is reported, and so are those before it."""
        while True:
            frame = self.expect(f"the message {data!r}", lambda frame: frame.type == MESSAGE and
                                not frame.flags & REPORT)
            self.report(frame)
            if data in read_records(frame):
                return frame

    # What the client receives.

    def send(self, frame: Frame) -> None:
        self.router.sendto(frame.encode(), self.client)

    def acknowledge(self, request: Frame, lease_ms: int = 3_000, told: bytes = b"") -> None:
        """As a router answers a request. `told`: the TLVs for any but a register."""
        data = struct.pack("!BBI", 33, 4, lease_ms) if request.type == REGISTER else told
        self.send(Frame(ACK, request.type, destination=request.source, source=ROUTER,
                        conversation=request.conversation, message=request.message, data=data))

    def refuse(self, frame: Frame, code: int, reason: str = "") -> None:
        text = bytes((code,)) + reason.encode()
        self.send(Frame(ERROR, code, destination=frame.source, source=ROUTER,
                        conversation=frame.conversation, message=frame.message,
                        data=bytes((5, len(text))) + text if reason else b""))

    def register(self) -> Bench:
        self.acknowledge(self.expect("a registration", lambda frame: frame.type == REGISTER))
        return self

    def send_cookie(self, request: Frame, exchange_key: bytes = b"") -> bytes:
        cookie = os.urandom(24)
        exchange = bytes((45, len(exchange_key))) + exchange_key if exchange_key else b""
        self.send(Frame(COOKIE, 0, 0, 0, request.source, ROUTER, *request.ids,
                        data=bytes((44, 24)) + cookie + exchange))
        return cookie

    def challenge(self, kind: int = REGISTER, exchange_key: bytes = b"") -> Frame:
        """Answers the next request with a cookie. Returns the request that has this cookie."""
        first = self.expect("a request to the router", lambda frame: frame.type == kind)
        assert 43 in dict(read_tlvs(first.data)), "the request has no key"
        assert len(first.data) >= 60, "the request has no room for a cookie"
        cookie = self.send_cookie(first, exchange_key)
        second = self.expect("the request with the cookie", lambda frame: cookie in frame.data)
        assert second.type == kind and second.message != first.message
        return second

    def admit(self, exchange_key: bytes = b"") -> Frame:
        """Registers the client after a cookie. Returns the acknowledged register."""
        register = self.challenge(REGISTER, exchange_key)
        self.acknowledge(register)
        return register

    def heartbeat(self, after: Frame, timeout: float = PATIENCE) -> Frame:
        """The next heartbeat with a higher message id. It is not answered."""
        self.quiet = True
        frame = self.expect("a new heartbeat", lambda frame: frame.type == HEARTBEAT and
                            frame.message > after.message, timeout)
        self.quiet = False
        return frame

    def tell(self, data: bytes, flags: int = 0, **fields: Any) -> Frame:
        """A message of the other agent."""
        self.message += 1
        frame = Frame(MESSAGE, flags=flags, data=data, source=PEER, destination=self.agent,
                      conversation=77, message=self.message)._replace(**fields)
        self.send(frame)
        return frame

    def report(self, frame: Frame, received: int = 1, granted: int = 1, missing: int = -1,
               code: int = 0) -> None:
        """Tells how far a message has arrived, or why it is not accepted."""
        if frame.flags & (ACKNOWLEDGE | FRAGMENT):
            gaps = struct.pack("!HH", missing, 1) if missing >= 0 else b""
            self.tell(REPORT_HEAD.pack(*frame.ids, received, granted, code, len(gaps) // 4) + gaps,
                      REPORT)

    def collect(self, first: Frame) -> bytes:
        """The whole of a message whose first frame has come; grants and reports it."""
        if not first.flags & FRAGMENT:
            self.report(first)
            return first.data
        parts, frame = {}, first
        while True:
            index, count = struct.unpack("!HH", dict(frame.tlvs)[2])
            parts[index] = frame.data
            received = next((i for i in range(count) if i not in parts), count)
            self.report(frame, received, min(count, received + 32))
            if received == count:
                return b"".join(parts[i] for i in range(count))
            frame = self.expect("the next fragment", lambda other: other.ids == first.ids)
