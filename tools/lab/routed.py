# SPDX-License-Identifier: BSD-3-Clause
"""A routed rack: each router of a cluster has a link of two addresses to each of two switches.

    hostN -- edge1 [rN] fabric  -- fN [switch a] peer
                        fabric2 -- sN [switch b] peer     (the link between them, if `joined`)

The switches are Linux routers.
"""
from __future__ import annotations

import dataclasses
import threading
from collections.abc import Callable
from typing import Any

from lab import clock
from lab.cluster import Cluster
from lab.laboratory import Laboratory
from lab.namespaces import link, wait_until
from lab.site_agent import SiteAgent
from lab.timing import HANG_SECONDS, unless_quick

from posthaste.blocking import Outcome

UPLINKS = ("fabric", "fabric2")
SWITCH_PORTS = "fs"
CONVERSATIONS = 16  # of a stream; the chance that one of two uplinks has none is 3e-5


class RoutedRack(Cluster):
    """Each uplink has a default gateway. Unless the switches are `joined`, a path from one uplink
    to the other router's address at the other switch never works."""

    def __init__(self, lab: Laboratory, count: int = 2, v6: bool = False,
                 joined: bool = False) -> None:
        super().__init__(lab, count, second_fabric=True)
        self.v6 = v6
        self.switches = [lab.namespace("a"), lab.namespace("b")]
        length = 127 if v6 else 31
        for plane, switch in enumerate(self.switches):
            switch.sysctl(net__ipv4__ip_forward=1, net__ipv4__conf__all__rp_filter=0,
                          net__ipv4__conf__default__rp_filter=0,
                          net__ipv6__conf__all__forwarding=1,
                          net__ipv6__conf__default__accept_dad=0,
                          net__ipv6__conf__default__keep_addr_on_down=1)
            for number in self.routers:
                end = self.switch_port(number, plane)
                self.between.ip("link", "set", end, "netns", switch.name)
                switch.set_up(end)
                switch.address(end, f"{self.gateway(number, plane)}/{length}")
                self.change(number, f"port {UPLINKS[plane]}", {
                    "addresses": f"{self.address(number, plane)}/{length}",
                    "gateway6" if v6 else "gateway": self.gateway(number, plane)})
        if joined:
            link(self.switches[0], "peer", self.switches[1], "peer")
            ends = ("fd00:99::1", "fd00:99::2") if v6 else ("10.99.0.0", "10.99.0.1")
            for plane, switch in enumerate(self.switches):
                switch.address("peer", f"{ends[plane]}/{64 if v6 else 31}")
                switch.ip("route", "add", self.network(1 - plane), "via", ends[1 - plane])

    def network(self, plane: int) -> str:
        """The prefix of all links of a switch."""
        return f"fd00:10{plane}::/32" if self.v6 else f"10.10{plane}.0.0/16"

    def address(self, number: int, plane: int) -> str:
        return f"fd00:10{plane}:{number}::1" if self.v6 else f"10.10{plane}.{number}.1"

    def gateway(self, number: int, plane: int) -> str:
        return f"fd00:10{plane}:{number}::" if self.v6 else f"10.10{plane}.{number}.0"

    @staticmethod
    def switch_port(number: int, plane: int) -> str:
        return f"{SWITCH_PORTS[plane]}{number}"

    def change(self, number: int, header: str, keys: dict[str, Any] | None) -> None:
        """Sets keys in a router's file. None removes a key, or the section."""
        sections = dict(self.routers[number].sections)
        merged = sections.pop(header, {}) if keys is None else sections.setdefault(header, {})
        merged.update(keys or {})
        self.routers[number].configure([
            (name, {key: value for key, value in each.items() if value is not None})
            for name, each in sections.items()])

    def set_link(self, number: int, plane: int, state: str) -> None:
        """Sets the switch's end of an uplink "up" or "down"."""
        self.switches[plane].ip("link", "set", self.switch_port(number, plane), state)

    def drop(self, plane: int, match: str) -> None:
        """The switch drops what it would forward, if this nftables expression matches."""
        self.switches[plane].run("nft", "add table inet lab; add chain inet lab through "
                                 "{ type filter hook forward priority 0; }; "
                                 f"add rule inet lab through {match} drop")

    def mend(self, plane: int) -> None:
        self.switches[plane].run("nft", "delete table inet lab")

    def paths(self, number: int, other: int) -> list[dict[str, Any]]:
        return [row for row in self.routers[number].command("show", "paths")
                if row["router"] == f"r{other}"]

    def await_in_use(self, number: int, other: int, *wanted: tuple[int, int]) -> None:
        """Until exactly these paths carry messages: (own uplink, uplink of the other router)."""
        names = {(UPLINKS[own], self.address(other, far)) for own, far in wanted}
        wait_until(lambda: names == {(row["port"], row["address"])
                                     for row in self.paths(number, other)
                                     if row["in_use"] and row["state"] in ("up", "partial")},
                   unless_quick(20.0), lambda: f"{names} are in use: {self.paths(number, other)}")

    def library_agent(self, number: int) -> SiteAgent:
        """An open agent of the Python package, on the host of a router."""
        with self.hosts[number].entered():
            agent = SiteAgent(f"10.{number}.1.1")
            agent.open(HANG_SECONDS)
        self.lab.closing.append(agent)
        return agent


@dataclasses.dataclass
class Stream:
    """Acknowledged messages in several conversations: their number in each, and what arrived."""
    rounds: int = 0
    arrivals: list[list[tuple[int, float]]] = dataclasses.field(
        default_factory=lambda: [[] for _ in range(CONVERSATIONS)])

    @property
    def is_whole(self) -> bool:
        """Each message came once, and in order."""
        return all([number for number, _ in each] == list(range(self.rounds))
                   for each in self.arrivals)

    @property
    def gap(self) -> float:
        """The longest time in which some conversation got no message."""
        return max(later[1] - earlier[1] for each in self.arrivals
                   for earlier, later in zip(each, each[1:]))


def stream_through(sender: SiteAgent, receiver: SiteAgent, fault: Callable[[], object],
                   seconds: float = 1.0) -> Stream:
    """Sends 50 messages a second in each conversation. The fault comes after the first ones, and
    the stream goes on for `seconds` after that function has returned."""
    stream = Stream()
    ended = threading.Event()
    posts: list[Outcome] = []

    def send() -> None:
        while not ended.wait(0.02):
            posts.extend(sender.post(receiver.id, bytes([each]) + stream.rounds.to_bytes(4, "big"),
                                     conversation=1000 + each) for each in range(CONVERSATIONS))
            stream.rounds += 1

    def receive() -> None:
        while (message := receiver.receive(0.2)) is not None or not delivered.is_set():
            if message is not None:
                stream.arrivals[message.data[0]].append(
                    (int.from_bytes(message.data[1:], "big"), clock.now()))

    delivered = threading.Event()
    sending, receiving = threading.Thread(target=send), threading.Thread(target=receive)
    sending.start()
    receiving.start()
    try:
        wait_until(lambda: all(len(each) >= 10 for each in stream.arrivals), what="first messages")
        fault()
        ended.wait(seconds)
        ended.set()
        sending.join()
        for post in posts:
            post.result()
    finally:
        ended.set()
        delivered.set()
        sending.join()
        receiving.join()
    return stream
