# SPDX-License-Identifier: BSD-3-Clause
"""Trains: datagrams of one length that pass the kernel as one (UDP GSO and GRO).

A veth pair keeps a train whole, and routers of earlier releases drop it there without an error. So
a heartbeat tries the way first: it leaves twice, as one train."""
from __future__ import annotations

import contextlib
import errno
import itertools
import socket
import struct
import sys

from posthaste_client import HEARTBEAT, MESSAGE

from .frame import PROBE
from .registration import Registration
from .routers import Address

UDP_SEGMENT, UDP_GRO = 103, 104  # udp(7); the module socket lacks them
SEGMENT_SIZE, GRO_SIZE = struct.Struct("H"), struct.Struct("i")
GRO_ROOM = socket.CMSG_SPACE(GRO_SIZE.size)
TRAIN_DATAGRAMS, TRAIN_BYTES = 64, 65_000
WORTH_A_PROBE = 8  # datagrams that could have joined a train
AFTER_SUCCESS = 0.1  # seconds until the next probe
PAUSE_FIRST, PAUSE_MAX = 0.25, 60.0
TYPE_AT, FLAGS_AT, PROBE_BIT = 3, 8, PROBE >> 8  # in a frame's header
# The kernel has no GSO, the device no checksum offload, or the path takes only shorter datagrams.
REFUSALS = (errno.EIO, errno.EINVAL, errno.EMSGSIZE, errno.ENOPROTOOPT, errno.EOPNOTSUPP)


def form_trains(datagrams: list[bytes]) -> list[list[bytes]]:
    """Keeps their order. The last datagram of a train may be shorter.

    A link drops a train as a whole if its datagrams are too long. So the probes for sizes leave
    alone, and so do the frames for the router."""
    sizes = [len(each) if each[TYPE_AT] == MESSAGE and not each[FLAGS_AT] & PROBE_BIT else 0
             for each in datagrams]
    trains: list[list[bytes]] = []
    at = open_size = 0  # of the last train, if it has room
    for size, alike in itertools.groupby(sizes):
        end = at + len([*alike])
        if 0 < size < open_size:
            trains[-1].append(datagrams[at])
            at += 1
        most = min(TRAIN_DATAGRAMS, TRAIN_BYTES // size) if size else 1
        trains += [datagrams[first:min(end, first + most)] for first in range(at, end, most)]
        at, open_size = end, size if (end - at) % most else 0
    return trains


def take_trains(through: socket.socket) -> None:
    """A kernel without GRO refuses that, and delivers each datagram by itself."""
    if sys.platform == "linux":
        with contextlib.suppress(OSError):
            through.setsockopt(socket.IPPROTO_UDP, UDP_GRO, 1)


def cut_train(data: bytes, ancillary: list[tuple[int, int, bytes]]) -> list[bytes]:
    """The datagrams of what recvmsg() has returned."""
    for level, kind, value in ancillary:
        if (level, kind, len(value)) == (socket.IPPROTO_UDP, UDP_GRO, GRO_SIZE.size):
            each = GRO_SIZE.unpack(value)[0]
            return [data[at:at + each] for at in range(0, len(data), each)]
    return [data]


class Trains:
    """Whether trains reach the router."""

    def __init__(self, through: socket.socket, registration: Registration) -> None:
        self.socket = through
        self.registration = registration
        self.timeouts = 0  # of all paths
        self.joined_at = registration.joined_at
        self.reset()

    def reset(self) -> None:
        """The agent has joined a router."""
        self.passing = False
        self.used = False  # since the last heartbeat
        self.missed = 0  # datagrams that could have joined a train since then
        self.probe = 0  # the message id of the heartbeat that tries the way
        self.pause = 0.0
        self.probe_at = 0.0 if sys.platform == "linux" else float("inf")

    def _failed(self, now: float) -> None:
        self.passing, self.used, self.probe = False, False, 0
        self.pause = min(max(PAUSE_FIRST, 2 * self.pause), PAUSE_MAX)
        self.probe_at = now + self.pause

    def follow(self, timeouts: int, now: float) -> None:
        """Notes what has become of the registration, of the paths, and of the probe."""
        registration = self.registration
        if registration.joined_at != self.joined_at:
            self.joined_at = registration.joined_at
            self.reset()
        if timeouts != self.timeouts:
            self.timeouts = timeouts
            self.passing &= not self.used
        if registration.message != self.probe:
            self.probe = 0
        elif registration.tries > 1:
            self._failed(now)
        elif self.probe and not registration.request:
            self.passing, self.probe, self.pause = True, 0, 0.0
            self.probe_at = now + AFTER_SUCCESS

    def want_probe(self, datagrams: list[bytes], now: float) -> bool:
        registration = self.registration
        if len(datagrams) < 2 or self.passing or now < self.probe_at or registration.request or \
                registration.router != registration.joined:
            return False
        self.missed += len(datagrams) - len(form_trains(datagrams))
        return self.missed >= WORTH_A_PROBE

    def send(self, train: list[bytes], to: Address, now: float) -> bool:
        """False: it has not left, and its datagrams must leave singly."""
        try:
            self.socket.sendmsg([b"".join(train)], [
                (socket.IPPROTO_UDP, UDP_SEGMENT, SEGMENT_SIZE.pack(len(train[0])))], 0, to)
        except OSError as error:
            if error.errno in REFUSALS:
                self._failed(now)
            return False
        self.used = True
        return True

    def send_probe(self, request: bytes, to: Address, now: float) -> bool:
        """Takes a frame for the router. False: it must leave alone."""
        if request[TYPE_AT] != HEARTBEAT or self.registration.tries != 1:
            return False
        self.passing &= self.used  # the router may be replaced while nothing tries the way
        if sent := self.used and self.send([request, request], to, now):
            self.probe = self.registration.message
        self.used, self.missed = False, 0
        return sent
