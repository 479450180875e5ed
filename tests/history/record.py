# SPDX-License-Identifier: BSD-3-Clause
"""What happened in a run, read from its folder. Times are those of the monotonic clock.

Each line begins with its time. A process of an agent writes NAME.NUMBER.agent:

    opening, open             before and after it opens its agent
    state TEXT                the library tells of a change
    end TEXT, killed          it has ended by itself, or the check has ended it
    closing, vanished         it starts to close; its host has gone silent
    unread COUNT              it has closed, and reports so many acknowledged messages as unread
    handover                  it starts to hand its conversations over
    flushed SECONDS [ERROR]   a flush or close took so long
    missed TOTAL              the library's count of missed pub/sub messages has risen
    warned                    the library has given an outage notice
    gap LABEL COUNT           this message states that so many before it were missed
    ping SENDER               a ping has come; pings are sent once, ten times a second
    call LABEL TIMEOUT        a call begins; if it allows retries, "RETRIES [if-silent]" follows
    done LABEL OUTCOME TEXT   ok, damaged, undelivered, failed, cancelled or unsure; to all: sent
    done LABEL accepted       a send has returned; a second `done` follows if its loss is reported
    done LABEL listed IDS     the result of providers() or gather(), as the last group of digits of
                              each id; "?" follows a provider that did not reply
    got LABEL intact|damaged  the program has got a message
    paused LABEL SECONDS      a stream goes on after so long without a part
    dropped LABEL             the provider stops its work, since the caller waits no longer

A label is PROCESS:KIND:DESTINATION:CONVERSATION:NUMBER:BYTES, and begins the message's data.
The check writes *.events, whose lines have a word and a JSON list of its values.
"""
from __future__ import annotations

import array
import bisect
import collections
import dataclasses
import datetime
import json
import math
import pathlib
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from lab import clock

from .agents import ROSTER, Agent, Roster
from .faults import KINDS, Kind
from .schedule import AND

LINE = re.compile(r"^(\d+\.\d+) (\w+) ?(.*)$", re.M)
LOG_LINE = re.compile(r"^(\d{4}-\S+)Z (.*)", re.M)
# A router logs that its process has started, or its verdict on another router.
MEMBERSHIP = re.compile(
    r" ready: \d+ ports| router (?P<peer>\S+) \(\S+\) (has failed|has left|is (?P<alive>alive))")
REPEATED = re.compile(r"\(repeated \d+ times? in (\d+) s\)")
# Findings that outlast their cause, and for how many seconds the pages say that they do.
LINGERING = {"overloaded": 60.0, "frames_missed": 60.0, "foreign_vrrp_group": 600.0}
IF_SILENT_SECONDS = 2.0


class Span(NamedTuple):
    begin: float
    end: float

    @property
    def seconds(self) -> float:
        return self.end - self.begin

    def overlaps(self, other: Span) -> bool:
        return self.begin < other.end and other.begin < self.end

    def without(self, others: Iterable[Span]) -> list[Span]:
        parts, begin = [], self.begin
        for other in sorted(filter(self.overlaps, others)):
            parts.append(Span(begin, other.begin))
            begin = max(begin, other.end)
        return [part for part in (*parts, Span(begin, self.end)) if part.seconds > 0]

    def seconds_without(self, others: Iterable[Span]) -> float:
        return sum(part.seconds for part in self.without(others))


class Flush(NamedTuple):
    span: Span
    error: str


@dataclasses.dataclass(eq=False)
class Process:
    name: str
    agent: Agent
    opening: float = math.inf
    opened: float = math.inf
    draining: float = math.inf  # with or without a handover
    handover: float = math.inf
    closing: float = math.inf
    ended: float = math.inf
    has_vanished: bool = False
    may_fail: bool = False  # its fault is meant to end it or fail its calls, and checks that
    reads_at_once: bool = False  # it holds no acknowledged message, unless it is closing
    unread: int | None = None  # None: it has not closed in order
    cause: str = ""  # why it has ended by itself
    states: list[tuple[float, str]] = dataclasses.field(default_factory=list)
    calls: list[Call] = dataclasses.field(default_factory=list, repr=False)
    outages: list[Span] = dataclasses.field(default_factory=list)  # of this process alone
    drains: list[Span] = dataclasses.field(default_factory=list)  # by an operator
    # The times in which its only router was not running. They excuse no pub/sub loss.
    absences: list[Span] = dataclasses.field(default_factory=list)
    outage_notices: list[float] = dataclasses.field(default_factory=list)
    flushes: list[Flush] = dataclasses.field(default_factory=list)
    # Pub/sub: the messages in order of arrival, the time at which each missed one was counted, and
    # the time and count of each `gap` line.
    received: list[Call] = dataclasses.field(default_factory=list, repr=False)
    missed: list[float] = dataclasses.field(default_factory=list, repr=False)
    gaps: dict[Call, tuple[float, int]] = dataclasses.field(default_factory=dict, repr=False)


class Arrival(NamedTuple):
    at: float
    process: Process
    intact: bool


@dataclasses.dataclass(slots=True, eq=False)
class Call:
    label: str
    sender: Process
    # request, stream, all, providers, gather; send (as post()), plain-send (the default),
    # bare-send (a datagram); with a forbidden text: forbidden[-send]
    kind: str
    to: str  # the name of an agent or of a capability
    conversation: int  # 0: one of its own
    number: int  # rises with each call of the process
    barred: bool  # an access rule must refuse it; all providers accept everyone
    begin: float = math.inf
    timeout: float = 0.0
    retries: int = 0  # further providers that may get it
    if_silent: bool = False  # the caller allows a retry while the provider may be alive
    end: float = math.inf
    outcome: str = ""
    error: str = ""
    listed: dict[str, bool] | None = None  # by agent; False: gather() got no reply from it
    dropped: float = math.inf
    arrivals: list[Arrival] = dataclasses.field(default_factory=list)

    @property
    def span(self) -> Span:
        return Span(self.begin, self.end)

    @property
    def may_have_left_silent_provider(self) -> bool:
        return self.if_silent and self.retries > 0 and self.span.seconds >= IF_SILENT_SECONDS

    @property
    def is_one_way(self) -> bool:
        return self.kind.endswith("send")

    @property
    def is_post(self) -> bool:
        """Whether it goes to another process if its receiver exits before the ACK has arrived."""
        return self.kind in ("send", "forbidden-send")

    @property
    def is_listing(self) -> bool:
        return self.kind in ("providers", "gather")

    @property
    def forbidden(self) -> bool:
        """Whether the policy must drop it."""
        return self.kind.startswith("forbidden")


@dataclasses.dataclass
class Round:
    number: int
    name: str
    kinds: list[Kind]
    begin: float
    repaired: float = math.inf

    @property
    def span(self) -> Span:
        return Span(self.begin, self.repaired)

    @property
    def is_routine(self) -> bool:
        """Two routine operations at once may remove all redundancy."""
        return len(self.kinds) == 1 and self.kinds[0].is_routine


class Membership(NamedTuple):
    """A change in one router's view of another. Without a peer, a new process knows nobody."""
    at: float
    peer: str | None
    is_alive: bool
    delay: float = 0.0  # the log may have held the line back for so long, as a repetition


class Health(NamedTuple):
    """The answers of one router's checks, which were asked during `span`."""
    span: Span
    router: str
    problems: dict[str, str]  # texts, by the finding's code or the check's name

    @property
    def red(self) -> bool:
        """Whether a check says that something is wrong at present."""
        return not self.problems.keys() <= LINGERING.keys()


class Echo(NamedTuple):
    """Bytes that went through a posthaste-link and back."""
    span: Span
    name: str
    outcome: str  # ok, damaged or failed
    text: str


class Record:
    def __init__(self, folder: pathlib.Path, roster: Roster = ROSTER,
                 kinds: Mapping[str, Kind] = KINDS) -> None:
        self.folder = folder
        self.roster = roster
        self._kinds = kinds
        self.seed = 0
        self.rack = False
        self.sockets = False
        self.clock_offset = 0.0  # from the monotonic clock to that of the routers' logs
        self.end = 0.0
        self.processes: dict[str, Process] = {}
        self.calls: dict[str, Call] = {}
        self.open_calls: set[Call] = set()
        self.pings: dict[tuple[str, str], array.array[float]] = collections.defaultdict(
            lambda: array.array("d"))  # by sender and receiver
        self.rounds: list[Round] = []
        self.health: list[Health] = []
        self.memberships: dict[str, list[Membership]] = collections.defaultdict(list)  # by router
        self.echoes: list[Echo] = []
        self.stalls: list[Span] = []
        self.absences: list[Span] = []  # of a router that stalls until it is out of service
        self.pauses: list[tuple[Span, Call]] = []  # of streams
        self.found: list[tuple[float, str, str]] = []  # violations that the run has seen itself
        self._by_name: dict[str, list[Process]] = collections.defaultdict(list)
        self._by_topic: dict[str, list[Process]] = collections.defaultdict(list)
        self._offsets: dict[pathlib.Path, int] = {}

    def write(self, word: str, *values: object) -> None:
        """Records an event of the run. The next read() takes it."""
        write_event(self.folder / "run.events", word, *values)

    def read(self) -> Record:
        """Takes the lines that were written since the last call."""
        for path in sorted(self.folder.glob("*.agent"), key=lambda it: int(it.suffixes[0][1:])):
            for at, word, rest in self._new_lines(path):
                self.add_line(path.stem, at, word, rest)
        for path in self.folder.glob("*.events"):
            for at, word, rest in self._new_lines(path):
                self.add_event(at, word, *json.loads(rest))
        return self

    def log_lines(self) -> Iterator[tuple[str, float, str]]:
        """The router, time and text of each. The folder has the logs once the run has ended."""
        for path in self.folder.glob("*.log"):
            for stamp, text in LOG_LINE.findall(path.read_text(errors="replace")):
                at = datetime.datetime.fromisoformat(stamp + "+00:00").timestamp()
                yield path.stem, at - self.clock_offset, text

    def read_all(self) -> Record:
        """Takes the record of a run that has ended, with the routers' logs."""
        for line in self.read().log_lines():
            self.add_log_line(*line)
        return self

    def add_log_line(self, router: str, at: float, text: str) -> None:
        if found := MEMBERSHIP.search(text):
            delay = float(repeated[1]) + 1.0 if (repeated := REPEATED.search(text)) else 0.0
            self.memberships[router].append(
                Membership(at, found["peer"], bool(found["alive"]), delay))

    def _new_lines(self, path: pathlib.Path) -> list[tuple[float, str, str]]:
        offset = self._offsets.get(path, 0)
        with open(path, "rb") as stream:
            stream.seek(offset)
            data = stream.read()
        data = data[:data.rfind(b"\n") + 1]
        self._offsets[path] = offset + len(data)
        return [(float(at), word, rest)
                for at, word, rest in LINE.findall(data.decode(errors="replace"))]

    def add_line(self, name: str, at: float, word: str, rest: str = "") -> None:
        process = self.processes.get(name) or self.process_named(name)
        if at > self.end:
            self.end = at
        if word == "ping":
            self.pings[rest, process.agent.name].append(at)
        elif word in ("call", "done", "got", "paused", "dropped", "gap"):
            self._add_to_call(process, at, word, *rest.split(" ", 2))
        elif word == "opening":
            process.opening = at
        elif word == "open":
            process.opened = at
        elif word == "handover":
            process.draining = process.handover = at
        elif word == "closing":
            process.closing = min(process.closing, at)
        elif word == "unread":
            process.unread = int(rest)
        elif word == "vanished":
            process.has_vanished = True
        elif word == "flushed":
            seconds, _, error = rest.partition(" ")
            process.flushes.append(Flush(Span(round(at - float(seconds), 6), at), error))
        elif word == "missed":
            process.missed += [at] * (int(rest) - len(process.missed))
        elif word == "warned":
            process.outage_notices.append(at)
        elif word == "state":
            process.states.append((at, rest))
            process.draining = at if rest == "draining" else process.draining
        elif word in ("end", "killed") and process.ended == math.inf:
            process.ended, process.cause = at, rest
            self.open_calls -= {call for call in self.open_calls if call.sender is process}

    def _add_to_call(self, process: Process, at: float, word: str, label: str, value: str = "",
                     text: str = "") -> None:
        if label not in self.calls:
            sender, kind, to, conversation, number, _ = label.split(":")
            caller, receiver = self.process_named(sender), self.roster.agents.get(to)
            barred = receiver is not None and not self.roster.accepts(receiver, caller.agent)
            self.calls[label] = Call(label, caller, kind, to, int(conversation), int(number),
                                     barred)
        call = self.calls[label]
        if word == "call":
            call.begin, call.timeout = at, float(value)
            if text:
                call.retries, call.if_silent = int(text.split()[0]), text.endswith("if-silent")
            process.calls.append(call)
            self.open_calls.add(call)
        elif word == "done":
            call.end, call.outcome, call.error = at, value, text
            self.open_calls.discard(call)
            if value == "listed":
                names, call.error = [*self.roster.agents], ""
                call.listed = {names[int(item[:12])]: item[-1] != "?" for item in text.split()}
        elif word == "paused":
            self.pauses.append((Span(at - float(value), at), call))
        elif word == "dropped":
            call.dropped = at
        elif word == "gap":
            process.gaps[call] = at, int(value)
        else:
            call.arrivals.append(Arrival(at, process, value == "intact"))
            if call.kind == "all":
                process.received.append(call)

    def process_named(self, name: str) -> Process:
        if name not in self.processes:
            made = self.processes[name] = Process(name, self.roster.agents[name.partition(".")[0]])
            self._by_name[made.agent.name].append(made)
            self._by_name[made.agent.capability].append(made)
            for topic in {made.agent.capability, made.agent.topic}:
                self._by_topic[topic].append(made)
        return self.processes[name]

    def add_event(self, at: float, word: str, *values: Any) -> None:
        if word == "run":
            self.seed, self.clock_offset = values
        elif word == "rack":
            self.rack = True
        elif word == "sockets":
            self.sockets = True
        elif word == "round":
            kinds = [self._kinds[name] for name in values[1].split(AND)]
            self.rounds.append(Round(values[0], values[1], kinds, at))
        elif word == "repaired":
            self.rounds[-1].repaired = at
        elif word == "health":
            self.health.append(Health(Span(values[0], at), *values[1:]))
        elif word == "echo":
            self.echoes.append(Echo(Span(values[0], at), *values[1:]))
        elif word == "stall":
            self.stalls.append(Span(values[0], at))
        elif word == "outage":
            self.process_named(values[0]).outages.append(Span(at - values[1], at))
        elif word == "router":
            self.found.append((at, word, values[0]))
        elif word == "violation":
            self.found.append((at, values[0], values[1]))

    def processes_of(self, name: str) -> list[Process]:
        """Those of an agent, or of all providers of a capability."""
        return self._by_name[name]

    def subscribers_of(self, topic: str) -> list[Process]:
        """Those that get its publications, which includes the providers of that name."""
        return self._by_topic[topic]

    def agents_of(self, name: str) -> set[Agent]:
        return {process.agent for process in self._by_name[name]}

    def round_at(self, at: float) -> Round | None:
        """A round lasts until the next one begins. None: before the first."""
        place = bisect.bisect(self.rounds, at, key=lambda each: each.begin)
        return self.rounds[place - 1] if place else None

    def stalled(self, span: Span) -> float:
        """For how many of these seconds the machine held up a processor or the disk."""
        return span.seconds - span.seconds_without(self.stalls)


def write_event(path: pathlib.Path, word: str, *values: object) -> None:
    with open(path, "a", encoding="utf-8") as stream:
        stream.write(f"{clock.now():.4f} {word} {json.dumps(values)}\n")
