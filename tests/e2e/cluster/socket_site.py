# SPDX-License-Identifier: BSD-3-Clause
"""A site of routers on sockets, for tests of what callers and subscribers are told."""
from __future__ import annotations

import concurrent.futures
import contextlib
from collections.abc import Collection
from typing import Any

from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from lab.router import DRAIN_MS, AdminError
from lab.site import Changes, Site, edge_address
from lab.site_agent import SiteAgent
from lab.site_faults import Fault
from lab.timing import HANG_SECONDS

# A router's tables may lack what has registered elsewhere for less than this time.
REGISTRATION_SECONDS = 1.0


class SocketSite(Site):
    """Every router is a seed. With the profile "fast", a silent router has failed after 1 s."""

    def __init__(self, lab: Laboratory, count: int, profile: str = "lan",
                 changes: Changes | None = None) -> None:
        numbers = range(1, count + 1)
        super().__init__(lab, {
            "system": {"drain_ms": DRAIN_MS}, "policy passwords": None,
            "cluster": {"profile": profile, "seeds": [f"10.9.0.{n}" for n in numbers]},
            **(changes or {})}, count, sockets=numbers)
        self._agents: list[SiteAgent] = []

    def caller(self, *numbers: int, **options: Any) -> SiteAgent:
        """An agent that prefers the first of these routers."""
        agent = self.agent(*map(edge_address, numbers), on_missed=lambda _: None, **options)
        self._agents.append(agent)
        # The laboratory runs the last of these first, which leaves nothing for the others.
        self.lab.closing.append(closing := contextlib.ExitStack())
        closing.callback(lambda: close_all(self._agents) or self._agents.clear())
        return agent

    def provider(self, number: int, *names: str, spare: Collection[int] = (),
                 **options: Any) -> SiteAgent:
        """An agent that records and echoes messages. Its own router has applied its offers."""
        agent = self.caller(number, *spare, **options).echo()
        for name in names:
            agent.serve(name, agent.take)
        agent.flush(HANG_SECONDS)
        return agent

    def await_status(self, number: int, status: str, by: Collection[int]) -> None:
        def is_seen_by(other: int) -> bool:
            return any(row["name"] == f"r{number}" and row["status"] == status
                       and (status != "alive" or row["session"])
                       for row in self.routers[other].command("show", "peers")["peers"])
        wait_until(lambda: all(map(is_seen_by, by)), what=f"r{number} is {status}", pause=0.05)

    def await_failed(self, number: int, by: Collection[int]) -> None:
        """Until both the management network and the fabric have given the router up."""
        def is_seen_by(other: int) -> bool:
            return any(row["router"] == f"r{number}" and row["out"]
                       for row in self.routers[other].command("show", "routers"))
        self.await_status(number, "failed", by)
        wait_until(lambda: all(map(is_seen_by, by)), what=f"r{number} is out", pause=0.05)

    def await_known(self, number: int, name: str, *providers: SiteAgent) -> None:
        """Unlike providers(), this does not wait for the first seconds of a router to pass."""
        def known() -> set[str]:
            with contextlib.suppress(AdminError):
                shown = self.routers[number].command("show", "capability", name)
                return {row["agent"] for row in shown["providers"]}
            return set()
        wait_until(lambda: known() == {str(each.id) for each in providers}, what=name)

    def isolate(self, number: int) -> Fault:
        """The router reaches its agents, but no other router."""
        return self.faults.cut(number, "mgmt", "fabric")


def close_all(agents: Collection[SiteAgent]) -> None:
    """Concurrently, because each close can take a second."""
    with concurrent.futures.ThreadPoolExecutor(len(agents) or 1) as pool:
        list(pool.map(SiteAgent.abandon, agents))


def publish(publisher: SiteAgent, name: str, data: bytes, timeout: float = HANG_SECONDS) -> None:
    publisher.send(name, data, to_all=True)
    publisher.flush(timeout)


def gather(caller: SiteAgent, name: str, timeout: float = HANG_SECONDS) -> set[object]:
    """The ids of the providers, which must all reply."""
    replies = caller.gather(name, b"gather", timeout=timeout)
    assert not [reply for reply in replies.values() if isinstance(reply, Exception)], replies
    return set(replies)
