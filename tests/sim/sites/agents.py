# SPDX-License-Identifier: BSD-3-Clause
"""The agents of a virtual site, their traffic, and their record."""
from __future__ import annotations

import dataclasses
import enum
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from history.agents import Agent, Processes, Roster
from history.faults import Kind
from history.record import Call, Process, Record
from lab.site import edge_address
from lab.site_faults import Fault

from .laboratory import VirtualLaboratory
from .simulator import VirtualProcess
from .virtual_site import VirtualSite, existing

GUEST_HOST = 9


class Strategy(enum.IntEnum):
    """The values of ph_strategy."""
    STICKY = 0
    PRIORITY = 1
    WEIGHTED = 2
    LEAST_LOADED = 3


class Priority(enum.IntEnum):
    """The values of ph_message_priority."""
    LOW = 1
    NORMAL = 5
    HIGH = 8
    CRITICAL = 10


class Repeat(enum.IntEnum):
    """The values of ph_repeat."""
    DEFAULT = 0
    NEVER = 1
    IF_SILENT = 2
    IF_GONE = 3


@dataclasses.dataclass(frozen=True)
class Traffic:
    """Calls of one kind; simulator/programs/provider.h has those beyond history/record.py.

    Each turn draws a destination, and each call its size and conversation. Pings go to all.
    The kind "offer" alternately offers and withdraws a capability, in an even number of turns."""
    kind: str
    to: Sequence[str]  # names of agents or capabilities
    every: float = 1.0  # the mean time between two turns
    sizes: Sequence[int] = (100,)
    conversations: Sequence[int] = (0,)
    burst: int = 1  # calls in a turn
    turns: int = 0  # 0: without end
    timeout: float = 8.0
    open_max: int = 1_000  # further calls are left out
    delay: float = 0.0  # before the first turn
    then: str = ""  # after the last turn: "flush", or "close" with the timeout
    strategy: Strategy = Strategy.STICKY
    repeat: Repeat = Repeat.DEFAULT
    retries: int | None = None  # ph_repeat_up_to()
    priority: Priority = Priority.NORMAL
    round_robin: bool = False  # use the destinations in order
    waits: bool = False  # ph_wait_for()
    capability: str = ""  # ph_to_provider(), for destinations that are agents
    traceparent: str = ""
    header_bytes: int = 0  # of a header that the provider copies into its reply
    cancels: float = 0.0  # the probability that a turn cancels the previous request


class VirtualRecord(Record):
    """It has each line at once, and no files."""

    def __init__(self, lab: VirtualLaboratory, roster: Roster, kinds: Mapping[str, Kind]) -> None:
        super().__init__(lab.folder, roster, kinds)
        self.lines = lab.clock.lines
        self._now = lab.clock.now
        self._logs: list[tuple[str, float, str]] = []
        lab.clock.on_line, lab.clock.on_log = self.add_line, self.add_log_line

    def write(self, word: str, *values: object) -> None:
        self.lines.append(f"{self._now():.6f} site {word} {json.dumps(values)}")
        self.add_event(self._now(), word, *values)

    def write_for(self, process: str, word: str) -> None:
        self.lines.append(f"{self._now():.6f} {process} {word}")
        self.add_line(process, self._now(), word)

    def read(self) -> VirtualRecord:
        return self

    def add_log_line(self, router: str, at: float, text: str) -> None:
        self._logs.append((router, at, text))
        super().add_log_line(router, at, text)

    def log_lines(self) -> Iterator[tuple[str, float, str]]:
        return iter(self._logs)

    def require(self, holds: object, rule: str, text: str) -> None:
        if not holds:
            self.write("violation", rule, text)


@dataclasses.dataclass(eq=False)
class Running:
    """A process of an agent."""
    owner: VirtualProcesses
    process: VirtualProcess
    recorded: Process

    @property
    def name(self) -> str:
        return self.recorded.agent.name

    @property
    def id(self) -> str:
        return self.owner.roster.id_of(self.name)

    @property
    def runs(self) -> bool:
        return self.process.poll() is None

    @property
    def is_open(self) -> bool:
        return self.recorded.opened <= self.owner.clock.now()

    @property
    def calls(self) -> list[Call]:
        return self.recorded.calls

    def opened(self) -> Running:
        self.owner.clock.wait_until(lambda: self.is_open, what=f"{self.name} opens", pause=0.05)
        return self

    def add(self, traffic: Traffic) -> Running:
        roster = self.owner.roster
        to = [(name, roster.id_of(name) if name in roster.agents else name) for name in traffic.to]
        self.owner.clock.do("add_traffic", pid=self.process.pid, **{**vars(traffic), "to": to})
        return self

    def call(self, kind: str, to: str, size: int = 100, timeout: float = 8.0,
             repeat: Repeat = Repeat.DEFAULT) -> Call:
        """Begins one call. The agent must have no other traffic."""
        before = len(self.calls)
        self.opened().add(Traffic(kind, (to,), sizes=(size,), turns=1, timeout=timeout,
                                  repeat=repeat))
        self.owner.clock.wait_until(lambda: len(self.calls) > before, pause=0.001)
        return self.calls[before]

    def kill(self) -> None:
        if self.runs:
            self.process.kill()
            self.owner.record.write_for(self.recorded.name, "killed")


class VirtualProcesses(Processes):
    def __init__(self, site: VirtualSite, record: VirtualRecord,
                 traffic: Mapping[str, Sequence[Traffic]],
                 settings: Mapping[str, dict[str, Any]], subscriptions: bool = False) -> None:
        super().__init__(site, record.roster)
        self.record = record
        self.clock = site.lab.clock
        self.running: dict[str, Running] = {}  # the newest process of each agent
        self.after_recovery: list[Callable[[], None]] = []  # run once, when all faults are undone
        self._traffic, self._settings, self._subscriptions = traffic, settings, subscriptions

    def launch(self, name: str, may_fail: bool = False, **settings: object) -> Running:
        """Starts a further process. `settings` replace those of simulator/programs/agent.h."""
        agent, process = self.roster.agents[name], f"{name}.{next(self._numbers)}"
        own: Mapping[str, object] = self._settings.get(name) or {}
        settings = {"offer": " ".join(agent.offers), **own, **settings}
        pid = self.clock.do("start_agent", **{
            "name": process, "host": self.space_of(self.hosts[name]).name,
            "id": self.roster.id_of(name), "routers": self.routers_of(agent),
            "key_file": self.key_file(name), "secret_file": self._site.secret_files[agent.tenant],
            "has_new_id": agent.is_guest and name not in self.running, **settings})
        self.running[name] = Running(self, VirtualProcess(self.clock, pid),
                                     self.record.process_named(process))
        self.running[name].recorded.may_fail = may_fail
        self.running[name].recorded.reads_at_once = not settings.get("slots")
        for traffic in self._traffic.get(name, ()):
            self.running[name].add(traffic)
        return self.running[name]

    def guest(self, role: str, *routers: str, capability: str = "", tenant: str = "a",
              host: int = GUEST_HOST, topic: str = "", **settings: Any) -> Running:
        """Starts a new agent. Without `routers` it has all, in any order."""
        name = f"{role}{len(self.roster.agents)}"
        count = self.roster.routers
        routers = existing(routers or map(
            edge_address, self._site.lab.dice.sample(self._site.numbers, count)), count)
        self.roster.agents[name] = Agent(name, routers, host, capability, tenant, is_guest=True,
                                         topic=topic)
        self.hosts[name] = host
        return self.launch(name, **settings)

    def pinned_guest(self, role: str, router: int, capability: str = "", topic: str = "",
                     **settings: Any) -> Running:
        """Starts a new agent that has only this router, and is always expected to reach it."""
        name = f"{role}{len(self.roster.agents)}"
        self.roster.agents[name] = Agent(name, (edge_address(router),), GUEST_HOST, capability,
                                         is_guest=True, is_pinned=True, topic=topic)
        self.hosts[name] = GUEST_HOST
        return self.launch(name, **settings)

    def receiving(self, name: str) -> dict[str, Any]:
        """The arguments for a guest that gets the publications of a name. It serves the name, or in
        a scenario with subscriptions may subscribe to it instead or as well."""
        ways = (["topic"], ["topic"], ["capability"], ["capability", "topic"])
        return dict.fromkeys(
            self._site.lab.dice.choice(ways) if self._subscriptions else ["capability"], name)

    def new_capability(self, tenant: str = "a") -> str:
        return f"{tenant}/guests{len(self.roster.agents)}"

    def start(self, name: str) -> None:
        self.launch(name)

    def runs(self, name: str) -> bool:
        return name in self.running and self.running[name].runs

    def kill(self, name: str) -> None:
        self.running[name].kill()

    def send_signal(self, name: str, number: int) -> None:
        self.running[name].process.send_signal(number)

    def cut_power(self, host: int) -> Fault:
        """A host and its agents go silent, without ICMP errors. The undo restarts no agent."""
        for agent in self.running.values():
            if agent.runs and self.hosts[agent.name] == host:
                for word in ("vanished", "killed"):
                    self.record.write_for(agent.recorded.name, word)
        space: Any = self.space_of(host)
        space.set(power=False)
        return Fault(partial(space.set, power=True))

    def in_background(self, *tasks: Iterator[float]) -> Fault:
        """Runs tasks until the undo, also during other faults. They must not let time pass."""
        self.clock.tasks |= dict.fromkeys(tasks, self.clock.now())
        return Fault(*(partial(self.clock.tasks.pop, task) for task in tasks))

    def expect(self, rule: str, seconds: float, condition: Callable[[], object],
               what: str | Callable[[], str]) -> None:
        """Waits for a condition. It violates the rule if that takes longer."""
        try:
            self.clock.wait_until(condition, seconds, what, min(seconds / 10, 0.5))
        except TimeoutError as error:
            self.record.write("violation", rule, str(error))


def ending(*guests: Running) -> Fault:
    """The repair kills them."""
    return Fault(*(guest.kill for guest in guests))
