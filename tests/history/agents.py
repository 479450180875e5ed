# SPDX-License-Identifier: BSD-3-Clause
"""The agents of the history check, and their processes."""
from __future__ import annotations

import abc
import dataclasses
import itertools
import os
import pathlib
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterable, Mapping

from lab import clock
from lab.namespaces import Namespace, run
from lab.site import R1, R2, R3, SHARED, Site, edge_address
from testkit.hosts import CLIENT

from .workload import Workload

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES = ROOT / "tests/testkit/agents"
NAT = 0  # instead of the number of a host
MOVING_HOSTS = (3, 4)  # one agent moves between these, and has them to itself
# The other tenants that each one accepts. So b reaches c only with answers, on a way back.
ACCEPTED = {"a": ("b", "c"), "b": ("a", "c"), "c": ("a",)}
# No agent comes near these.
RATE_LIMITS = {"agent_messages_per_second": 20_000, "agent_bytes_per_second": 100_000_000,
               "messages_per_second": 100_000, "bytes_per_second": 500_000_000}


@dataclasses.dataclass(frozen=True)
class Agent:
    name: str  # begins with the language
    routers: tuple[str, ...]
    host: int
    capability: str = ""
    tenant: str = "a"
    is_guest: bool = False  # it belongs to one fault
    is_pinned: bool = False  # it is meant to stay at one router, and its fault records its outages
    topic: str = ""  # it subscribes to this name

    @property
    def offers(self) -> list[str]:
        """As in ph_options."""
        return [self.capability] * bool(self.capability) + [f"+{self.topic}"] * bool(self.topic)

    @property
    def language(self) -> str:
        return self.name.partition("-")[0]


@dataclasses.dataclass
class Roster:
    """The agents of a run. Faults know some of them by their roles."""
    agents: dict[str, Agent]
    pinged_pairs: list[tuple[str, str]]  # sender and receiver
    restarting: str  # a provider whose first router is router 3
    moving: str  # it is on one of MOVING_HOSTS, and its first router is router 1
    sharing: tuple[str, ...]  # at the shared address
    accepted: Mapping[str, Iterable[str]]  # as ACCEPTED; other tenants accept all
    routers: int = 3  # the size of the cluster

    @property
    def names(self) -> list[str]:
        """Without guests."""
        return [name for name, agent in self.agents.items() if not agent.is_guest]

    def id_of(self, name: str) -> str:
        return f"{self.agents[name].tenant}1110000-0000-4000-8000-{[*self.agents].index(name):012}"

    def accepts(self, receiver: Agent, sender: Agent) -> bool:
        others = self.accepted.get(receiver.tenant)
        return others is None or sender.tenant in (receiver.tenant, *others)


# An agent pings its two neighbours in this ring, and the agent opposite. The order makes pings pass
# between each two routers, and between each two kinds of client. No ping goes from b to c.
AGENTS = {agent.name: agent for agent in (
    Agent("py-shared", (SHARED,), 1, "a/work"),
    Agent("c-list", (R3, R1, R2), 2, "a/work", topic="a/work"),
    Agent("py-list", (R2, R3, R1), 1, "a/work"),
    Agent("c-shared", (SHARED,), 2),
    Agent("py-spare", (R3, R2, R1), 2, "a/spare", topic="a/work"),
    Agent("c-nat", (R2, R1, R3), NAT, tenant="b"),
    Agent("py-moving", (R1, R2, R3), MOVING_HOSTS[0]),
    Agent("c-spare", (R1, R3, R2), 1, "a/spare"),
    Agent("py-shared-b", (SHARED,), 1, tenant="b"),
    Agent("c-shared-nat", (SHARED,), NAT, topic="a/work"),
    Agent("py-nat", (SHARED,), NAT, tenant="c"),
    Agent("py-list-nat", (R2, R1, R3), NAT, topic="a/spare"),
)}
NAMES = list(AGENTS)
# The two ends of each posthaste-link, by its name. The packets of b need a way back.
LINKS = {"a/link": (Agent("connect-shared", (SHARED,), 1), Agent("expose-nat", (R2, R3, R1), NAT)),
         "b/link": (Agent("connect-list", (R3, R2, R1), 2, tenant="c"),
                    Agent("expose-list", (R1, R2, R3), 1, tenant="b"))}


def pinged_by(name: str) -> list[str]:
    place = NAMES.index(name)
    return [NAMES[(place + step) % len(NAMES)] for step in (1, -1, len(NAMES) // 2)]


PINGED_PAIRS = [(sender, receiver) for sender in NAMES for receiver in pinged_by(sender)]
ROSTER = Roster(AGENTS, PINGED_PAIRS, "c-list", "py-moving", ("c-shared", "py-shared-b"),
                ACCEPTED)


def add_rules(site: Site) -> None:
    """Gives a site that has not started the tenant c, and rules for all tenants."""
    site.secret_files["c"] = site.new_secret("c")
    for number in site.numbers:
        site.configure(number, {
            f"tenant {tenant}": {"secret_file": site.secret_files[tenant], "ids": f"{tenant}111*",
                                 "capabilities": f"{tenant}/*", "accept_from": others,
                                 **RATE_LIMITS}
            for tenant, others in ACCEPTED.items()})


def compile_agents(build: pathlib.Path, folder: pathlib.Path) -> dict[str, list[str]]:
    """The command of an agent, by its language."""
    program, library = folder / "c-agent", build / "tools/client/c/libposthaste.so"
    run(*shlex.split(os.environ.get("CC", "cc")), "-D_GNU_SOURCE", "-pthread", "-o", program,
        f"-I{CLIENT / 'c'}", f"-I{ROOT}", SOURCES / "agent.c", library,
        f"-Wl,-rpath,{library.parent}")
    return {"c": [str(program)],
            "py": ["env", f"PYTHONPATH={CLIENT}", f"POSTHASTE_LIBRARY={library}",
                   sys.executable, "-B", str(SOURCES / "agent.py"), "asyncio"]}


class Processes(abc.ABC):
    """One process for each agent. It is named NAME.NUMBER."""

    def __init__(self, site: Site, roster: Roster) -> None:
        self.roster = roster
        self.hosts = {name: agent.host for name, agent in roster.agents.items()}
        self._site = site
        self._numbers = itertools.count()
        self._nat = site.behind_gateway(nat=True)

    def key_file(self, name: str) -> pathlib.Path:
        return pathlib.Path(self._site.lab.folder, f"{name}.pem")

    def space_of(self, host: int) -> Namespace:
        return self._nat if host == NAT else self._site.host(host)

    def routers_of(self, agent: Agent) -> str:
        has_no_address = self._site.sockets and SHARED in agent.routers
        return ",".join(map(edge_address, self._site.numbers) if has_no_address else agent.routers)

    @abc.abstractmethod
    def start(self, name: str) -> None: ...

    @abc.abstractmethod
    def runs(self, name: str) -> bool: ...

    @abc.abstractmethod
    def kill(self, name: str) -> None:
        """Ends the process, if there is one, and records how it has ended."""

    @abc.abstractmethod
    def send_signal(self, name: str, number: int) -> None: ...

    def close_with_backlog(self, name: str) -> None:
        """The program stops reading for 0.5 s, and then closes its agent within 3 s."""
        self.send_signal(name, signal.SIGUSR1)
        self._site.lab.clock.wait_until(lambda: not self.runs(name), what=f"{name} exits",
                                        pause=0.05)

    def restart(self, name: str) -> None:
        self.kill(name)
        self.start(name)


class RealProcesses(Processes):
    """Scripted agents in the role `record`. Each writes the file NAME.NUMBER.agent."""

    def __init__(self, site: Site, folder: pathlib.Path) -> None:
        super().__init__(site, ROSTER)
        self._folder = folder
        self._commands = compile_agents(site.lab.build, site.lab.folder)
        self._running: dict[str, tuple[pathlib.Path, subprocess.Popen[bytes]]] = {}

    def start(self, name: str) -> None:
        agent, pinged = AGENTS[name], pinged_by(name)
        peers = [*pinged, *(other for other in NAMES if other not in (name, *pinged))]
        path = self._folder / f"{name}.{next(self._numbers)}.agent"
        script = pathlib.Path(self._site.lab.folder, f"{path.stem}.script")
        script.write_text(Workload({peer: ROSTER.id_of(peer) for peer in peers}, pinged,
                                   flushes=agent.language == "c").script())
        command = self.space_of(self.hosts[name]).command(
            *self._commands[agent.language], "record", self.routers_of(agent),
            "name", path.stem, "id", ROSTER.id_of(name), "key_file", self.key_file(name),
            "secret_file", self._site.secret_files[agent.tenant], "script", script,
            *(word for offer in agent.offers for word in ("offer", offer)))
        with open(path, "ab") as output:
            self._running[name] = path, self._site.lab.spawn(command, output)

    def runs(self, name: str) -> bool:
        return name in self._running and self._running[name][1].poll() is None

    def send_signal(self, name: str, number: int) -> None:
        self._running[name][1].send_signal(number)

    def kill(self, name: str) -> None:
        if name not in self._running:
            return
        ran = self.runs(name)
        path, process = self._running.pop(name)
        process.kill()
        status = process.wait()
        append_line(path, "killed" if ran else f"end with status {status}")


def append_line(path: pathlib.Path, text: str) -> None:
    with open(path, "a", encoding="utf-8") as stream:
        stream.write(f"\n{clock.now():.4f} {text}\n")
