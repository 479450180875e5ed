# SPDX-License-Identifier: BSD-3-Clause
"""A router with its crowd, which several rows use in turn, and a router that may join it."""
import base64
import functools
import os
import pathlib
import sys
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from benchmark.common import usage
from benchmark.crowd.plan import Plan
from lab.crowd import Crowd, crowd_port
from lab.keyed import write_secrets
from lab.laboratory import Laboratory, port
from lab.namespaces import link, wait_until
from lab.replay import Section
from lab.router import AdminError, Router

DRAIN_MS = 2_000  # the router's default; the laboratory has another
HOME_ADDRESS = "10.9.0.1"
FILL_WINDOW = 12_000  # fewer than the answers that may wait for the store


class Kind(NamedTuple):
    title: str
    lists: str
    store: bool = False
    key_ids: bool = False  # and tags


class Cycle(NamedTuple):
    ms: float
    module: str


class Box:
    """One router, in whichever process."""

    def __init__(self, router: Router, patience: float) -> None:
        self.router = router
        self.patience = patience
        self.command = router.command
        self.longest: Cycle | None = None  # None: the router does not tell

    @property
    def pid(self) -> int:
        return self.router.launched().pid

    def until(self, condition: Callable[[], object], what: str, pause: float = 0.02) -> None:
        """Waits while the router runs."""
        def reached() -> object:
            self.expect_running()
            return condition()
        wait_until(reached, self.patience, what, pause)

    def expect_running(self) -> None:
        if not self.router.running:
            raise RuntimeError(f"{self.router.name} exited with status "
                               f"{self.router.launched().returncode}")

    def start(self, *words: str) -> float:
        """Returns the seconds until the new process answers."""
        began = time.monotonic()
        self.router.launch(*words)
        print(f"crowd: router {self.router.name} has pid {self.pid}", file=sys.stderr)
        self.until(self.answers, f"the start of {self.router.name}")
        return time.monotonic() - began

    def answers(self) -> bool:
        self.note_cycles()  # also of a process that is being replaced
        try:
            return bool(self.command("show", "version")["pid"] == self.pid)
        except (OSError, EOFError, AdminError):
            return False

    def stop(self) -> float:
        """Returns the seconds from SIGTERM until the process has ended."""
        def ended() -> bool:
            self.note_cycles()
            return not self.router.running
        began = time.monotonic()
        self.router.launched().terminate()
        wait_until(ended, self.patience, f"the exit of {self.router.name}", 0.02)
        if status := self.router.launched().returncode:
            raise RuntimeError(f"{self.router.name} exited with status {status}")
        return time.monotonic() - began

    def note_cycles(self) -> None:
        """Takes the longest cycle since the last call into `longest`."""
        try:
            answer = self.command("show", "cycles", reset=True)
        except (OSError, EOFError, AdminError):
            return
        cycle = Cycle(answer["longest_us"] / 1e3, f"{answer['module']} of {self.router.name}")
        self.longest = max(cycle, self.longest or cycle)

    def agents(self) -> int:
        return int(self.command("show", "agents", limit=1)["total"])

    def routes(self) -> int:
        """Agents at other routers."""
        return sum(row["routes"] for row in self.command("show", "routers"))

    def has_published(self) -> bool:
        return bool(self.command("show", "capabilities", limit=1)["waiting"] == 0)

    def metric(self, name: str) -> float:
        """The sum over its labels."""
        lines = (line.partition(" ") for line in self.router.http("/metrics")[1].splitlines())
        return sum(float(value) for key, _, value in lines if key.partition("{")[0] == name)

    def control_seconds(self) -> float:
        """Processor time of the control thread."""
        return usage.thread_cpu_ns(self.pid) / 1e9

    def resident_bytes(self) -> int:
        """With EAL's memory, but without the rings that belong to the crowd."""
        total, counts = 0, True
        for line in pathlib.Path(f"/proc/{self.pid}/smaps").read_text().splitlines():
            key, *values = line.split()
            if not key.endswith(":"):
                counts = "memif_region" not in line
            elif counts and key in ("Rss:", "Private_Hugetlb:", "Shared_Hugetlb:"):
                total += int(values[0]) * 1024
        return total


class Scene:
    """The routers are `home` and `guest`. They share a namespace, and a veth pair is their
    fabric."""

    def __init__(self, lab: Laboratory, plan: Plan, kind: Kind) -> None:
        self.lab, self.plan, self.kind = lab, plan, kind
        self.space = lab.namespace("crowd")
        self.space.disable_ipv6()
        self.space.address("lo", f"{HOME_ADDRESS}/24")
        link(self.space, "fabric1", self.space, "fabric2")
        self.key = base64.b64encode(os.urandom(32)).decode()
        secret, socket = os.urandom(32).hex(), lab.folder / "agents.memif"
        self.sections = [
            *self.common(1),
            crowd_port(socket, identity="token", source_check="tag" if kind.key_ids else "strict"),
            self.tenant("crowd", secret),
            *([("store", {"path": lab.folder / "store.db"})] if kind.store else [])]
        self.home = self.box("home", self.sections)
        first, second = plan.cores
        self.guest_sections = [
            *self.common(2), self.tenant("crowd", secret), ("http", {"listen": "off"}),
            ("eal", {"cores": [second, first]})]
        self.guest = self.box("guest", self.guest_sections)
        self.crowd_words: list[Any] = [
            socket, plan.agents, "--lists", kind.lists, "--secret", secret,
            *(["--key-ids"] if kind.key_ids else [])]

    @functools.cached_property
    def crowd(self) -> Crowd:
        """It starts at its first use."""
        made = Crowd(self.lab, *self.crowd_words)
        print(f"crowd: the crowd has pid {made.process.pid}", file=sys.stderr)
        return made

    def common(self, number: int) -> list[Section]:
        keyring = write_secrets(self.lab.folder / f"{number}.keyring", self.key)
        return [("system", {"drain_ms": DRAIN_MS}), *self.plan.settings().items(),
                ("cluster", {"address": f"10.9.0.{number}", "keyring": keyring}),
                port(f"fabric{number}", "fabric", [f"10.0.0.{number}/24"])]

    def tenant(self, name: str, secret: str) -> Section:
        file = write_secrets(self.lab.folder / f"{name}.secret", secret)
        return (f"tenant {name}", {"secret_file": file})

    def box(self, name: str, sections: list[Section]) -> Box:
        return Box(self.lab.router(name, sections, self.space), self.plan.patience)

    def await_crowd(self, condition: Callable[[dict[str, Any]], object], what: str) -> None:
        def reached(counts: dict[str, Any]) -> object:
            self.home.expect_running()
            return condition(counts)
        self.crowd.until(reached, self.plan.patience, what)

    def await_served(self, share: float = 1.0) -> None:
        """Until this share of the agents is registered, and has had an ack since the last mark."""
        self.await_crowd(
            lambda counts: min(counts["served"], counts["settled"]) >= share * counts["size"],
            f"an ack for {share:.0%} of the agents")

    def resize(self, agents: int, window: int = FILL_WINDOW) -> float:
        """Returns the seconds until the last agent had its ack."""
        self.await_crowd(lambda counts: counts["link"], "the link of the crowd")
        self.crowd.tell("resize", agents, window)
        self.await_crowd(lambda counts: counts["resize_us"], f"{agents} agents")
        self.home.until(self.home.has_published, "the sets of providers")
        return float(self.crowd.counts()["resize_us"] / 1e6)

    def run_router(self) -> None:
        if not self.home.router.running:
            self.crowd.tell("mark")
            self.home.start()
            self.await_served()
        self.await_crowd(lambda counts: counts["link"], "the link of the crowd")

    def fill(self) -> None:
        """Afterwards the router runs, and has all agents."""
        self.run_router()
        self.resize(self.plan.agents)
        self.await_crowd(lambda counts: counts["settled"] == counts["size"], "all agents")

    def log_ends(self) -> str:
        return "\n".join(line for box in (self.home, self.guest)
                         for line in box.router.log_text().splitlines()[-8:])
