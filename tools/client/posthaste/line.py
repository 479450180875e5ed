# SPDX-License-Identifier: BSD-3-Clause
"""The socket of an agent. The program's own threads serve it while they wait for something. While
they compute, a guard thread does, so that the registration lasts and messages arrive."""
from __future__ import annotations

import collections
import contextlib
import fcntl
import os
import random
import socket
import struct
import sys
import threading
import time
from collections.abc import Callable

from posthaste_client import ACK, MESSAGE, QUERY, REGISTER

from .congestion import WINDOW_MIN
from .core import Core
from .errors import PosthasteError
from .frame import REQUEST
from .guard import GUARDS
from .receiving import Arrival
from .routers import Address, Routers, ip_udp_bytes
from .trains import GRO_ROOM, TYPE_AT, Trains, cut_train, form_trains, take_trains

RECEIVE_MAX = 64  # datagrams taken before reports and replies leave
DATAGRAM_MAX = 65_535
TYPE, PERFORMATIVE = slice(3, 4), slice(4, 5)  # of a datagram that may be too short for them
IS_ACK, IS_REQUEST = bytes((ACK,)), bytes((REQUEST,))
SOCKET_BYTES = 4 * 2**20  # asked for; the system may grant less
OVERHEAD_ALONE, OVERHEAD_IN_TRAIN = 852, 148  # what the kernel counts besides a datagram's bytes
NEGLECT_SECONDS = 0.001
BACKLOG_FULL = 64  # datagrams; then send() waits with messages that are sent only once
BACKLOG_MAX = 4_096  # further ones are dropped, and their messages are sent again
BACKLOG_SECONDS = 0.001  # until a full socket is tried again
STALE_SECONDS = 0.05  # since the socket was empty; then a request's deadline may be near
PHASE = random.SystemRandom().random()  # with the process id, so that a forked child has another
SIOCGSTAMP, TIMEVAL = 0x8906, struct.Struct("ll")  # socket(7)


def wanted_buffer() -> int:
    text = os.environ.get("POSTHASTE_SOCKET_BUFFER", "").strip()
    return int(text) if text.isdecimal() and 0 < int(text) < SOCKET_BYTES else SOCKET_BYTES


class Backlog:
    """Datagrams that wait for room in the socket. No thread blocks on it, so timeouts hold."""

    def __init__(self) -> None:
        self.datagrams: collections.deque[tuple[bytes, Address]] = collections.deque()
        self.waiting: list[tuple[int, Callable[[], None]]] = []

    def add(self, datagram: bytes, to: Address) -> None:
        if datagram[TYPE_AT] != MESSAGE:
            self.datagrams.appendleft((datagram, to))  # the registration must last
        elif len(self.datagrams) < BACKLOG_MAX:
            self.datagrams.append((datagram, to))

    def when_below(self, count: int, callback: Callable[[], None]) -> None:
        if len(self.datagrams) < count:
            callback()
        else:
            self.waiting.append((count, callback))

    def send(self, through: socket.socket) -> None:
        while self.datagrams:
            try:
                through.sendto(*self.datagrams[0])
            except BlockingIOError:
                break
            except OSError:
                pass  # no route now: what matters is sent again
            self.datagrams.popleft()
        if len(self.datagrams) < BACKLOG_FULL:
            self.tell()

    def tell(self) -> None:
        waiting, self.waiting = self.waiting, []
        for count, callback in waiting:
            self.when_below(count, callback)


class Line:
    """Owns the Core, its lock and the socket. `changed` and `accept` may be called by any thread;
    they must return at once. `disowned` is called in the child of a fork."""

    def __init__(self, agent: bytes, routers: Routers, mtu: int,
                 changed: Callable[[str, PosthasteError | None], None],
                 accept: Callable[[Arrival], None], refusal: Callable[[bytes, str], int],
                 disowned: Callable[[], None]) -> None:
        self.socket = routers.open_socket()
        for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
            self.socket.setsockopt(socket.SOL_SOCKET, option, wanted_buffer())
        take_trains(self.socket)
        self.socket.bind(("", 0))
        self.socket.setblocking(False)
        self.descriptor = self.socket.fileno()
        self.addresses = routers.addresses()
        self.router = self.addresses[0]
        self.backlog = Backlog()
        self.malformed = 0  # datagrams that were no Posthaste frames
        self.foreign = 0  # datagrams that came from no router
        self.due: float | None = None  # when serve() has something to do without a datagram
        self.plan: Callable[[float | None], None] = lambda due: None  # is told of `due`
        self.attended = False
        self.served_at = 0.0
        self.awaited_until = 0.0  # a thread of the program waits for a datagram, and will read it
        self.closed = False
        self._routers, self._mtu, self._disowned = routers, mtu, disowned
        self._core = Core(agent, mtu - ip_udp_bytes(self.router), len(self.addresses), changed,
                          self._move, accept, refusal)
        self.feeds = self._core.feeds
        self.throttle = self._core.deliveries.transmitter.throttle
        self._core.registration.pace.phase = PHASE + os.getpid() * 0.618
        self._transmitter = self._core.deliveries.transmitter
        self.trains = Trains(self.socket, self._core.registration)
        self._buffer_bytes = self.socket.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
        self._limit_bursts(OVERHEAD_ALONE)
        if routers.named:
            self._core.registration.searching = self._renew_addresses
        self._lock = threading.RLock()
        self._empty_at = time.monotonic()
        self._waited(0.0)  # the first call makes the kernel note the times

    def _limit_bursts(self, overhead: int) -> None:
        """The kernel gives back what was read in steps of a quarter of the buffer."""
        each = self._transmitter.sizes.datagram_bytes + overhead
        self._transmitter.bursts.frames = max(WINDOW_MIN, self._buffer_bytes * 3 // 4 // each)

    def _waited(self, longest: float) -> float:
        """For how long the last datagram has been in the socket."""
        if sys.platform == "linux":
            with contextlib.suppress(OSError):
                seconds, micro = TIMEVAL.unpack(
                    fcntl.ioctl(self.descriptor, SIOCGSTAMP, bytes(TIMEVAL.size)))
                return float(max(0.0, min(longest, time.time() - seconds - micro / 1e6)))
        return 0.0

    def guard(self) -> None:
        """Has a guard serve the line from now on."""
        GUARDS.add(self)

    def _move(self, router: int) -> None:
        self.router = self.addresses[router]
        self.trains.reset()
        self._limit_bursts(OVERHEAD_ALONE)
        sizes = self._transmitter.sizes
        sizes.datagram_bytes = min(sizes.datagram_bytes, self._mtu - ip_udp_bytes(self.router))

    def _renew_addresses(self) -> None:
        """The routers in use stay in the list, even if their names have other addresses now."""
        registration = self._core.registration
        asked = self.addresses[registration.router]
        self._routers.look_up_again()
        self.addresses = [*dict.fromkeys((*self._routers.addresses(), self.router, asked))]
        registration.routers = len(self.addresses)
        registration.router = self.addresses.index(asked)
        registration.joined = self.addresses.index(self.router)

    def __enter__(self) -> tuple[Core, float]:
        """The Core and the time, for one thread at a time. What it sends leaves at the end."""
        self._lock.acquire()
        now = self._core.deliveries.now = time.monotonic()
        return self._core, now

    def __exit__(self, *_: object) -> None:
        try:
            self._settle(time.monotonic())
        finally:
            self._lock.release()

    def _settle(self, now: float) -> None:
        core, backlog, trains = self._core, self.backlog, self.trains
        due = core.due(now)
        if trains.passing or trains.probe:
            trains.follow(self._transmitter.timeouts, now)
        if core.outbox:
            datagrams = core.outbox.copy()
            core.outbox.clear()  # first, so that Ctrl-C cannot make them leave twice
            if trains.want_probe(datagrams, now) and not backlog.datagrams:
                due = self._probe_for_trains(datagrams, now)
            self._send(datagrams, now)
        if backlog.datagrams:
            backlog.send(self.socket)
            if backlog.datagrams and (due is None or due > now + BACKLOG_SECONDS):
                due = now + BACKLOG_SECONDS
        if due != self.due:
            self.due = due
            self.plan(due)

    def _probe_for_trains(self, datagrams: list[bytes], now: float) -> float | None:
        """The heartbeat leaves ahead of the datagrams, which might fill a queue on the way."""
        core = self._core
        self.trains.follow(self._transmitter.timeouts, now)
        core.registration.check(now)
        self.trains.used = bool(core.outbox)
        due = core.due(now)
        datagrams[:0] = core.outbox
        core.outbox.clear()
        return due

    def _send(self, datagrams: list[bytes], now: float) -> None:
        registration, trains = self._core.registration, self.trains
        if registration.tag_room():
            datagrams = [registration.tag(each) if each[TYPE_AT] == MESSAGE else each
                         for each in datagrams]
        if not trains.passing or len(datagrams) == 1:
            self._send_singly(datagrams, now)
            return
        for train in form_trains(datagrams):
            if len(train) == 1 or self.backlog.datagrams or not trains.passing or \
                    not trains.send(train, self.router, now):
                self._send_singly(train, now)

    def _send_singly(self, datagrams: list[bytes], now: float) -> None:
        backlog = self.backlog
        for datagram in datagrams:
            to = self.router
            if datagram[TYPE_AT] not in (MESSAGE, QUERY):
                to = self.addresses[self._core.registration.router]
                if to == self.router and self.trains.send_probe(datagram, to, now):
                    continue
            if backlog.datagrams:
                backlog.add(datagram, to)
                continue
            try:
                self.socket.sendto(datagram, to)
            except BlockingIOError:
                backlog.add(datagram, to)
            except OSError:
                pass  # no route now: what matters is sent again

    def serve(self, polled: bool = False) -> None:
        """Takes the datagrams at hand, and does what is due. Does not wait. polled: the caller
        comes back while the socket is readable, so the ack of a heartbeat needs no second read."""
        with self._lock:
            self.attended = True
            if self.closed:
                return
            now = self.served_at = time.monotonic()
            stale = now - self._empty_at > STALE_SECONDS
            batch: list[bytes] = []
            left = RECEIVE_MAX
            while left > 0:
                left -= 1
                try:
                    data, ancillary, _, origin = self.socket.recvmsg(DATAGRAM_MAX, GRO_ROOM)
                except BlockingIOError:
                    self._empty_at = now
                    break
                except OSError:
                    continue  # an ICMP error for an earlier datagram
                datagrams = cut_train(data, ancillary) if ancillary else [data]
                left -= len(datagrams) - 1
                if origin != self.router and not self._is_router(origin):
                    self.foreign += len(datagrams)
                    continue
                if ancillary and self.trains.passing:  # the router passes trains on whole
                    self._limit_bursts(OVERHEAD_IN_TRAIN)
                if stale and any(each[PERFORMATIVE] == IS_REQUEST for each in datagrams):
                    self._take(batch, now)
                    self._take(datagrams, now, self._waited(now - self._empty_at))
                else:
                    batch += datagrams
                if polled and data[TYPE] == IS_ACK:
                    break
            self._take(batch, now)
            self._settle(now)

    def _take(self, datagrams: list[bytes], now: float, waited: float = 0.0) -> None:
        self.malformed += self._core.datagrams(datagrams, now, waited)
        datagrams.clear()

    def is_neglected(self) -> bool:
        """Whether a program that only sends should take the reports that have come."""
        return time.monotonic() > self.served_at + NEGLECT_SECONDS and self.is_busy()

    def is_busy(self) -> bool:
        """Whether messages are on their way, or requests wait for their answers."""
        return bool(self._core.deliveries.open or self._core.feeds.busy)

    def _is_router(self, origin: Address) -> bool:
        return any(origin[:2] == address[:2] for address in self.addresses)

    def stand_in(self, readable: bool) -> bool:
        """serve(), for the guard. True: more is likely to come soon; not so after a heartbeat."""
        if time.monotonic() < self.awaited_until or not self._lock.acquire(blocking=False):
            return False
        try:
            messages = self._core.message_frames
            if readable:
                self.serve(polled=True)
            elif not self.closed:
                self._settle(time.monotonic())
            self.attended = False
            return not self.closed and (
                self._core.message_frames != messages or bool(self.backlog.datagrams) or
                self.is_busy() or self._core.registration.kind == REGISTER and
                bool(self._core.registration.request))
        finally:
            self._lock.release()

    def forked(self) -> None:
        """Only the parent may read and send: both would count from the same message id."""
        self._lock = threading.RLock()
        self.closed = True
        self.socket.close()
        self._disowned()

    def close(self) -> None:
        """Closes the socket."""
        GUARDS.remove(self)
        with self._lock:
            self.closed = True
            self.socket.close()
            self.backlog.datagrams.clear()
            self.backlog.tell()
