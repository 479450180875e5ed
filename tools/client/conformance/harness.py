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

from fields import (
    ACCEPTS_PADDING, ACK, ACKNOWLEDGE, ATTEMPT, CONFLICT, COOKIE, ERROR, EXTENDED, FRAGMENT,
    HEARTBEAT, MESSAGE, OFFERS_SHARING, REGISTER, REPORT, TAKEN, TLV_ADDS, TLV_DEPARTURE, TLV_LEASE,
    TLV_OUTAGES, TRACED_BATCHES, ack_entry, taken_details, with_attempt)
from frames import ANSWERS_OFFER, CONFIRMS_PADDING, PACKED, Frame, read_records, read_tlvs

NAMESPACE = uuid.UUID("971377db-e540-595a-9565-2be427ee1e9c")
ROUTER = uuid.UUID("0defc982-00ec-5fb1-a4de-2d3136f46670").bytes
ECHO = uuid.uuid5(NAMESPACE, "conformance/echo").bytes
PEER = uuid.UUID("10000000-0000-4000-8000-000000000001").bytes
PATIENCE = 5.0  # seconds for what must happen
INCARNATION = 9
ACK_FLAGS = EXTENDED | REPORT | PACKED | TRACED_BATCHES  # of every ACK frame
UPTIME_MS = 1_000  # of a router, when the client's session began


def router_ack(request: Frame, lease_ms: int = 3_000, told: bytes = b"") -> Frame:
    """A router's `ack` frame. `told`: the TLVs for any request but a register."""
    if request.type == REGISTER:
        told = struct.pack("!BBI", TLV_LEASE, 4, lease_ms)
        if TLV_ADDS in dict(read_tlvs(request.data)):
            told += bytes((TLV_ADDS, 0))
        told += struct.pack("!BBBBI", TLV_DEPARTURE, 0, TLV_OUTAGES, 4, UPTIME_MS)
    marks = ANSWERS_OFFER | (CONFIRMS_PADDING if request.flags & ACCEPTS_PADDING else 0)
    return Frame(ACK, request.type, 0, 0, request.source, ROUTER, *request.ids, data=told,
                 marks=marks if request.flags & OFFERS_SHARING else 0)


def router_error(frame: Frame, code: int, flags: int = 0, data: bytes = b"") -> Frame:
    echoed = 0 if code == CONFLICT else frame.flags & (EXTENDED | ATTEMPT)
    return Frame(ERROR, code, 0, echoed | flags, frame.source, ROUTER, *frame.ids, data=data)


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
        self.send(router_ack(request, lease_ms, told))

    def refuse(self, frame: Frame, code: int, reason: str = "") -> None:
        text = bytes((code,)) + reason.encode()
        self.send(router_error(frame, code, data=bytes((5, len(text))) + text if reason else b""))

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
        frame = Frame(MESSAGE, 0, 0, EXTENDED | flags, self.agent, PEER, 77, self.message,
                      data=data)._replace(**fields)
        if flags & ACKNOWLEDGE:
            frame = with_attempt(frame, 1)
        self.send(frame)
        return frame

    def report(self, frame: Frame, state: int = TAKEN, details: bytes = b"",
               by: bytes = PEER) -> None:
        """The other agent's ACK, if the frame asks for one."""
        if frame.flags & (ACKNOWLEDGE | FRAGMENT):
            entry = ack_entry(frame, state, taken_details(frame) if state == TAKEN else details)
            self.send(Frame(MESSAGE, 0, 0, ACK_FLAGS, frame.source, by, INCARNATION, data=entry))
