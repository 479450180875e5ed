# SPDX-License-Identifier: BSD-3-Clause
"""A router with a bond of two links to Open vSwitch, and traffic that shows gaps and losses."""
from __future__ import annotations

import contextlib
import threading
from collections.abc import Iterator
from typing import Any

from . import clock
from .laboratory import Laboratory
from .namespaces import Namespace, wait_until
from .open_vswitch import OpenVSwitch
from .router import af_packet
from .site_agent import SiteAgent
from .timing import HANG_SECONDS

import posthaste

ENDS = {"e0": "s0", "e1": "s1"}  # the switch's end of each member's cable
VLANS = {"red": 1, "blue": 2}  # port: N of its VLAN 100 + N and its network 10.N.0.0/24


def open_agent(lab: Laboratory, host: Namespace, router: str) -> SiteAgent:
    """An agent of the Python package that answers what it gets. The laboratory closes it."""
    agent = SiteAgent(router)
    with host.entered():
        agent.open(HANG_SECONDS)
    closing = contextlib.ExitStack()
    closing.callback(agent.abandon)
    lab.closing.append(closing)
    return agent.echo()


def add_host(lab: Laboratory, switch: OpenVSwitch, name: str, vlan: int, address: str) -> Namespace:
    host = lab.namespace(name)
    host.disable_ipv6()
    switch.cable(host, "eth0", name)
    switch.add_port(name, vlan)
    host.address("eth0", address)
    return host


class BondedRouter:
    """The bond carries two edge ports, red and blue. Each has a host in its VLAN."""

    def __init__(self, lab: Laboratory, mode: str, switch_speaks_lacp: bool = True) -> None:
        self.lab = lab
        self.switch = OpenVSwitch(lab)
        self.space = lab.namespace("r")
        self.space.disable_ipv6()
        self.connect(mode == "lacp" and switch_speaks_lacp)
        self.hosts = {name: add_host(lab, self.switch, name, 100 + n, f"10.{n}.0.2/24")
                      for name, n in VLANS.items()}
        self.router = lab.router("r", self.sections(
            {"bond": mode, "members": [af_packet(member) for member in ENDS]}), self.space)

    def connect(self, lacp: bool) -> None:
        for member, end in ENDS.items():
            self.switch.cable(self.space, member, end)
        if lacp:
            self.switch.add_lacp_group("group", *ENDS.values())
        else:
            for end in ENDS.values():
                self.switch.add_port(end)

    @staticmethod
    def sections(device: dict[str, Any]) -> list[tuple[str, dict[str, Any]]]:
        return [("port red", {**device, "vlan": 101, "addresses": "10.1.0.1/24"}),
                ("port blue", {"parent": "red", "vlan": 102, "addresses": "10.2.0.1/24"})]

    def members(self) -> dict[str, dict[str, Any]]:
        return {row["member"]: row for row in self.router.command("show", "bonds")}

    def states(self) -> list[str]:
        return [row["state"] for row in self.members().values()]

    def await_states(self, *states: str) -> None:
        wait_until(lambda: self.states() == list(states), 30,
                   lambda: f"members are {states}, not {self.states()}", pause=0.05)

    def await_whole(self) -> None:
        """Until both members are usable, and the ports are up."""
        wait_until(lambda: all(row["up"] for row in (*self.members().values(),
                                                     *self.router.ports().values())),
                   30, lambda: f"a whole bond, not {self.states()}", pause=0.05)

    def agent(self, port: str) -> SiteAgent:
        return open_agent(self.lab, self.hosts[port], f"10.{VLANS[port]}.0.1")


class Flow:
    """Numbered messages from one agent to another, each sent when the last is acknowledged."""

    PAUSE = 0.01  # seconds between two messages

    def __init__(self, sender: SiteAgent, receiver: SiteAgent) -> None:
        self.sender = sender
        self.receiver = receiver
        self.acknowledged: list[float] = []  # the time of each
        self.error: posthaste.PosthasteError | None = None

    def run(self, stop: threading.Event) -> None:
        try:
            while not stop.wait(self.PAUSE):
                self.sender.send(self.receiver.id, b"%d" % len(self.acknowledged), acknowledge=True)
                self.acknowledged.append(clock.now())
        except posthaste.PosthasteError as error:
            self.error = error

    def longest_gap(self, since: float) -> float:
        times = [since, *(at for at in self.acknowledged if at > since)]
        return max(later - earlier for earlier, later in zip(times, times[1:]))

    def is_complete(self) -> bool:
        """Whether each acknowledged message has arrived, once and in order."""
        return self.error is None and self.receiver.received == [
            b"%d" % number for number in range(len(self.acknowledged))]


def await_progress(flows: list[Flow], messages: int = 10) -> None:
    goals = [len(flow.acknowledged) + messages for flow in flows]
    wait_until(lambda: all(len(flow.acknowledged) >= goal for flow, goal in zip(flows, goals)),
               what=lambda: f"all flows go on; errors: {[flow.error for flow in flows]}")


@contextlib.contextmanager
def traffic(net: BondedRouter, count: int) -> Iterator[list[Flow]]:
    """Flows from red to blue. Each has its own UDP ports, so that they use both members."""
    flows = [Flow(net.agent("red"), net.agent("blue")) for _ in range(count)]
    stop = threading.Event()
    threads = [threading.Thread(target=flow.run, args=(stop,)) for flow in flows]
    for thread in threads:
        thread.start()
    try:
        await_progress(flows)
        yield flows
    finally:
        stop.set()
        for thread in threads:
            thread.join()
