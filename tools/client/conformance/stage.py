# SPDX-License-Identifier: BSD-3-Clause
"""Plays routers and agents for a client.

The stage keeps each frame, report and line of the client until a scenario takes it. So a scenario
does not depend on their order, and a slow machine only adds copies."""
from __future__ import annotations

import os
import select
import socket
import struct
import subprocess
import time
import uuid
from collections.abc import Callable
from typing import Any, TypeVar

from fields import (
    ACKNOWLEDGE, EXTENDED, GONE, HEARTBEAT, INFORM, MAY_RUN, MESSAGE, NOT_SEEN, NO_PROVIDER,
    PARTIAL, PROBE, QUERY, QUERY_REPLY, REFUSED, REGISTER, REPORT, REQUEST, TAKEN, TLV_DEPARTURE,
    TLV_FORMERS, TLV_SINCE, UNKNOWN_AGENT, UNREACHABLE, UNSETTLED, WANT_ERROR, Report, ack_entry,
    fragment_of, is_posted, is_request, partial_details, probe_data, read_states, taken_details,
    with_attempt)
from frames import Frame, read_tlvs
from harness import ACK_FLAGS, INCARNATION, NAMESPACE, ROUTER, Bench, router_error

ANN, BOB, EVE, MARKER = (uuid.UUID(f"20000000-0000-4000-8000-00000000000{digit}").bytes
                         for digit in "1234")
OTHER_NAME, WORK_NAME = "conformance/other", "conformance/work"  # of the stage; of the client
OTHER, WORK = (uuid.uuid5(NAMESPACE, name).bytes for name in (OTHER_NAME, WORK_NAME))
PATIENCE = 10.0  # seconds for what must happen
LONG_MS = 25_000  # the timeout of a call that must not end by it
SO_TIMESTAMPNS, SO_MEMINFO = 35, 55  # of Linux; the module socket lacks them
DROPS = struct.Struct("32xI")  # SK_MEMINFO_DROPS in the result of SO_MEMINFO

Item = TypeVar("Item")
Wanted = Callable[[Frame], object]


def address(to: bytes) -> str:
    return OTHER_NAME if to == OTHER else str(uuid.UUID(bytes=to))


class Stage:
    """A client under test, with what it has sent and printed."""

    def __init__(self, command: list[str], environment: dict[str, str], routers: int = 2) -> None:
        self.bench = Bench(command, subprocess.PIPE, environment, routers)
        for each in self.bench.sockets:
            each.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
            each.setsockopt(socket.SOL_SOCKET, SO_TIMESTAMPNS, 1)
        assert self.bench.process.stdout is not None
        self.output = self.bench.process.stdout.fileno()
        self.unfinished = b""  # of a line
        self.history: list[Frame] = []  # all frames; the next four lists lose what is taken
        self.frames: list[Frame] = []
        self.reports: list[Report] = []
        self.acks: list[Frame] = []  # the frames of the reports, and those without entries
        self.lines: list[str] = []
        self.arrivals: dict[int, tuple[float, int]] = {}  # time and router, by the frame's id()
        self.silent = False  # the routers answer no register and no heartbeat
        self.lease_ms, self.told = 3_000, b""  # in the acks of registers, and of heartbeats
        self.queues: dict[bytes, tuple[int, int]] = {}  # queue status and flags, by provider
        self.gone: set[bytes] = set()  # agents that have ended, according to the routers' errors
        self.message = 5_000

    def start(self) -> None:
        self.expect("a registration", lambda frame: frame.type == REGISTER)
        self.order("note ready")
        self.printed("note ready")

    # What the client sends and prints.

    def read(self, timeout: float) -> None:
        sources: list[Any] = [*self.bench.sockets, self.output]
        for source in select.select(sources, [], [], max(0.0, timeout))[0]:
            if isinstance(source, socket.socket):
                self.read_frame(source)
            else:
                text = os.read(source, 65_536)
                assert text, "the adapter has ended"
                *lines, self.unfinished = (self.unfinished + text).split(b"\n")
                self.lines += [line.decode(errors="replace").strip() for line in lines]

    def read_frame(self, router: socket.socket) -> None:
        datagram, stamps, _, client = router.recvmsg(65_535, 64)
        frame = Frame.decode(datagram)
        assert frame.flags & EXTENDED, f"a frame of type {frame.type} lacks the flag extended"
        seconds, nanoseconds = struct.unpack("ll", stamps[0][2]) if stamps else (time.time(), 0)
        self.history.append(frame)
        self.arrivals[id(frame)] = seconds + nanoseconds / 1e9, self.bench.sockets.index(router)
        self.bench.router, self.bench.client, self.bench.agent = router, client, frame.source
        if frame.type in (REGISTER, HEARTBEAT) and not self.silent:
            self.bench.acknowledge(frame, self.lease_ms, self.told)
        if frame.type == MESSAGE and frame.flags & REPORT:
            self.reports += read_states(frame)
            self.acks.append(frame)
        elif frame.type == QUERY and frame.data[0] == TLV_DEPARTURE:
            self.tell_departure(frame)
        else:
            self.frames.append(frame)

    def time_of(self, frame: Frame) -> float:
        """When the kernel got the frame, by time.time(). A slow suite does not change it."""
        return self.arrivals[id(frame)][0]

    def router_of(self, frame: Frame) -> int:
        return self.arrivals[id(frame)][1]

    def dropped(self) -> int:
        """The number of the client's datagrams that found a receive buffer full."""
        return sum(DROPS.unpack(each.getsockopt(socket.SOL_SOCKET, SO_MEMINFO, DROPS.size))[0]
                   for each in self.bench.sockets)

    def take(self, what: str, items: list[Item], wanted: Callable[[Item], object],
             after_read: Callable[[], None] = lambda: None) -> Item:
        until, at = time.monotonic() + PATIENCE, 0
        while True:
            for at in range(at, len(items)):
                if wanted(items[at]):
                    return items.pop(at)
            at = len(items)
            assert time.monotonic() < until, f"{what}: not within {PATIENCE} s"
            self.read(until - time.monotonic())
            after_read()

    def expect(self, what: str, wanted: Wanted) -> Frame:
        """Takes the oldest frame for which wanted() is true."""
        return self.take(what, self.frames, wanted)

    def copy_of(self, first: Frame, to: bytes = b"") -> Frame:
        """Takes another frame of this message, to any destination or to one."""
        return self.expect("a copy" + (f" to {address(to)}" if to else ""), lambda frame: (
            frame.ids == first.ids and frame.performative == first.performative and
            to in (b"", frame.destination)))

    def report_of(self, sent: Frame, state: int = 0) -> Report:
        """Takes the oldest report of a message, with any state or with one."""
        return self.take(f"a report with state {state or 'any'}", self.reports, lambda report: (
            report.ids == sent.ids and report.frame.destination == sent.source and
            state in (0, report.state)))

    def answer_to(self, request: Frame) -> Frame:
        return self.expect("the answer", lambda frame: frame.ids == request.ids)

    def line(self, respond: Callable[[Frame], object] | None = None) -> str:
        """Takes the next line. Until it comes, respond() gets all requests and messages."""
        until = time.monotonic() + PATIENCE
        while not self.lines:
            assert time.monotonic() < until, f"a line: not within {PATIENCE} s"
            while respond is not None and self.frames:
                if (frame := self.frames.pop(0)).type == MESSAGE:
                    respond(frame)
            self.read(until - time.monotonic())
        return self.lines.pop(0)

    def printed(self, *lines: str) -> None:
        for wanted in lines:
            assert (line := self.line()) == wanted, f"the adapter printed {line!r}, not {wanted!r}"

    def pause(self, seconds: float) -> None:
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            self.read(until - time.monotonic())

    def catch_up(self) -> None:
        """Waits until the client has read all that was sent to it. A burst of the client can
        overflow the receive buffer and take the report with it; only then is the probe repeated."""
        dropped = self.dropped()
        probe = self.say(b"", PROBE, performative=INFORM, source=MARKER)

        def repeat_after_overflow() -> None:
            nonlocal dropped
            if (now := self.dropped()) > dropped:
                dropped = now
                self.send(probe)

        self.take("the report of a probe", self.reports, lambda report: (
            report.ids == probe.ids and report.frame.destination == MARKER), repeat_after_overflow)

    def forget(self) -> None:
        """Drops the frames that the client has sent before it had read everything."""
        self.catch_up()
        self.frames.clear()

    def never(self, what: str, wanted: Wanted, seconds: float = 0.3) -> None:
        """No such frame waits, and none comes for some time."""
        self.catch_up()
        self.pause(seconds)
        assert not any(wanted(frame) for frame in self.frames), what

    def nothing_more_is_printed(self) -> None:
        self.order("note last")
        self.printed("note last")

    # Orders.

    def order(self, text: str) -> None:
        self.bench.tell(text.encode())

    def offer(self, name: str = WORK_NAME) -> None:
        self.order(f"offer {name}")
        self.printed("changed")
        self.catch_up()

    def begin_call(self, to: bytes = OTHER, size: int = 10, ms: int = LONG_MS,
                   conversation: int = 0, how: str = "if-gone") -> None:
        self.order(f"call {address(to)} {size} {ms} {conversation} {how}")

    def call(self, to: bytes = OTHER, **options: Any) -> Frame:
        """Has the client send a request. Returns its first frame."""
        known = {frame.ids for frame in self.history}
        self.begin_call(to, **options)
        return self.expect("a request", lambda frame: is_request(frame) and frame.ids not in known)

    def check_not_delivered(self, refuse: Callable[[Frame], object], to: bytes = ANN,
                            ms: int = LONG_MS) -> float:
        """Refuses each copy of a request. Returns the seconds until the call has ended.

        The call may end while a refusal is on its way, so it gets several tries."""
        for _ in range(4):
            self.forget()
            began = time.monotonic()
            self.begin_call(to, ms=ms)
            if (line := self.line(refuse)) == "not delivered":
                return time.monotonic() - began
        raise AssertionError(f"each copy was refused, but the outcome is {line!r}")

    def begin_post(self, to: bytes = ANN, size: int = 10, conversation: int = 0) -> None:
        self.pause(0.002)  # so the message is not packed with the one before
        self.order(f"post {address(to)} {size} {conversation}")
        self.printed("posted")

    def post(self, to: bytes = ANN, size: int = 10, conversation: int = 0) -> Frame:
        """Has the client send an acknowledged message. Returns its first frame."""
        known = {frame.ids for frame in self.history}
        self.begin_post(to, size, conversation)
        return self.expect("a message", lambda frame: is_posted(frame) and frame.ids not in known)

    # What agents send.

    def compose(self, data: bytes, flags: int = 0, **fields: Any) -> Frame:
        """The first copy of an acknowledged message from ANN."""
        self.message += 1
        return Frame(MESSAGE, 0, 0, EXTENDED | ACKNOWLEDGE | WANT_ERROR | 1 << 12 | flags,
                     self.bench.agent, ANN, 88, self.message, data=data)._replace(**fields)

    def send(self, frame: Frame, lifetime_ms: int = 0) -> Frame:
        self.bench.router.sendto(frame.encode(lifetime_ms), self.bench.client)
        return frame

    def say(self, data: bytes, flags: int = 0, **fields: Any) -> Frame:
        return self.send(self.compose(data, flags, **fields))

    def job(self, data: bytes, flags: int = 0) -> Frame:
        """A request to conformance/work in a conversation of its own. It is not sent yet."""
        return self.compose(data, flags, performative=REQUEST, addressing=1, destination=WORK,
                            conversation=self.message)

    def probe(self, kind: int, about: Frame) -> Frame:
        return self.say(probe_data(kind, about), PROBE, performative=INFORM,
                        conversation=about.conversation)

    def answer(self, request: Frame, data: bytes = b"done", flags: int = 0, **fields: Any) -> Frame:
        return self.say(data, flags, **{"performative": INFORM, "message": request.message,
                                        "conversation": request.conversation, **fields})

    def finish(self, request: Frame, by: bytes = ANN) -> None:
        """Answers the request, and sees that the program gets the answer."""
        self.answer(request, source=by)
        self.printed("answer done")

    def report(self, frame: Frame, state: int, details: bytes = b"", by: bytes = ANN,
               incarnation: int = INCARNATION) -> None:
        status, flags = self.queues.get(by, (0, 0))
        self.send(Frame(MESSAGE, 0, 0, ACK_FLAGS | flags, frame.source, by, incarnation, status,
                        data=ack_entry(frame, state, details)))

    def accept(self, frame: Frame, by: bytes = ANN, incarnation: int = INCARNATION) -> None:
        """Reports a message as taken, and so all before it in its run."""
        self.report(frame, TAKEN, taken_details(frame), by, incarnation)

    def collect(self, first: Frame) -> bytes:
        """Acknowledges the fragments of a message, one of which has come. Returns its payload."""
        count = fragment_of(first)[1]
        parts = {fragment_of(first)[0]: first.data}
        while len(parts) < count:
            self.report(with_attempt(first, 0), PARTIAL, partial_details(count, set(parts)))
            frame = self.expect("the next fragment", lambda other: (
                other.ids == first.ids and fragment_of(other)[1] == count))
            parts[fragment_of(frame)[0]] = frame.data
        self.accept(first)
        return b"".join(parts[index] for index in range(count))

    def decline(self, frame: Frame, code: int, by: bytes = ANN) -> None:
        self.report(frame, REFUSED, bytes((code,)), by)

    def deny(self, frame: Frame, by: bytes, registered_ms: int = 0,
             incarnation: int = INCARNATION) -> None:
        self.report(frame, NOT_SEEN, struct.pack("!I", registered_ms), by, incarnation)

    # What routers send.

    def error(self, frame: Frame, code: int, flags: int = 0, data: bytes = b"") -> None:
        """An agent that the error shows to be missing counts as gone from then on."""
        if code in (UNKNOWN_AGENT, NO_PROVIDER) and not flags & (UNREACHABLE | UNSETTLED):
            self.gone.add(frame.destination)
        self.send(router_error(frame, code, flags, data))

    def query(self) -> Frame:
        return self.expect("a query", lambda frame: frame.type == QUERY)

    def tell_departure(self, query: Frame) -> None:
        data = bytes((TLV_DEPARTURE, 1, MAY_RUN))
        if dict(read_tlvs(query.data))[TLV_DEPARTURE] in self.gone:
            data = struct.pack("!BBBBBI", TLV_DEPARTURE, 1, GONE, TLV_SINCE, 4, 0)
        self.send(Frame(QUERY_REPLY, 0, 0, EXTENDED, query.source, ROUTER, *query.ids, data=data))

    def list_providers(self, query: Frame, *providers: bytes, flags: int = EXTENDED) -> None:
        data = b"".join(struct.pack("!BB16sHHHBB", 38, 24, each, 50, 100, 0, 1, 0)
                        for each in providers)
        if TLV_FORMERS in dict(read_tlvs(query.data)):
            data += bytes((TLV_FORMERS, 1, 1))  # no former provider is missing
        self.send(Frame(QUERY_REPLY, 0, 0, flags, query.source, ROUTER, *query.ids, data=data))
