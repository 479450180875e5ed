# SPDX-License-Identifier: BSD-3-Clause
"""The router and the hosts of one measurement:

    callers -- emulated path -- near -- veth -- router -- veth -- providers

Callers on the local network, and the receiver of TCP, run on the host `near`."""
from __future__ import annotations

import itertools

from benchmark.clients.programs import Libraries, Program
from lab.emulated_path import EmulatedPath, Shape
from lab.laboratory import Laboratory, port
from lab.namespaces import link, wait_until
from lab.socket_routers import socket_port

ROUTER_FOR_CALLERS, ROUTER_FOR_PROVIDERS = "10.61.0.1", "10.61.1.1"
# The router's default rings, instead of the laboratory's small ones.
SETTINGS = [("dataplane", {"rx_descriptors": 512, "tx_descriptors": 512}),
            ("agents", {"agents_max": 10_000})]


class Provider(Program):
    capability: str


class Network:
    def __init__(self, lab: Laboratory, libraries: Libraries, seed: int,
                 sockets: bool = False) -> None:
        """sockets: the router has socket ports instead of af_packet."""
        self.lab = lab
        self.libraries = libraries
        self.seed = seed  # for losses
        self._paths = itertools.count()
        self._names = itertools.count()
        space = lab.namespace("r")
        space.disable_ipv6()
        self.near, self.providers = lab.namespace("near"), lab.namespace("providers")
        for number, host in enumerate((self.near, self.providers)):
            link(host, "eth0", space, f"edge{number}")
            host.address("eth0", f"10.61.{number}.2/24")
        ports = [port(f"edge{number}", "edge", [f"10.61.{number}.1/24"]) for number in (0, 1)]
        for number, address in enumerate((ROUTER_FOR_CALLERS, ROUTER_FOR_PROVIDERS) * sockets):
            space.address(f"edge{number}", f"{address}/24")
            ports[number] = socket_port(f"edge{number}", "edge", [address])
        self.router = lab.router("r", [*ports, *SETTINGS], space).start()

    def path(self, shape: Shape) -> EmulatedPath:
        return EmulatedPath(self.lab, self.near, shape, next(self._paths))

    def provider(self, client: str, mode: str, *, beside: Provider | None = None,
                 libraries: Libraries | None = None) -> Provider:
        """A provider that workers know: of a new capability, or of that of another provider."""
        capability = beside.capability if beside else f"bench/{next(self._names)}-job"
        made = Provider(self.lab, self.providers, libraries or self.libraries, client, mode,
                        ROUTER_FOR_PROVIDERS, capability)
        made.capability = capability

        def offered() -> bool:
            shown = self.router.command("show", "capabilities")
            return capability in str(shown["capabilities"]) and shown["waiting"] == 0
        wait_until(offered, 10.0, f"{capability} is offered")
        return made

    def caller(self, client: str, provider: Provider | None, *, behind: EmulatedPath | None = None,
               agents: int = 1, libraries: Libraries | None = None, mode: str = "ask") -> Program:
        return Program(self.lab, behind.host if behind else self.near, libraries or self.libraries,
                       client, mode, ROUTER_FOR_CALLERS,
                       provider.capability if provider else "bench/none", agents)

    def agent_ids(self) -> set[str]:
        ids: set[str] = set()
        page: dict[str, str] = {}
        while True:
            shown = self.router.command("show", "agents", limit=1_000, **page)
            ids |= {row["agent"] for row in shown["agents"]}
            if not shown["next"]:
                return ids
            page = {"after": shown["next"]}

    def fast_path(self) -> tuple[int, int]:
        """The messages that the fast path has taken, and all messages."""
        ports = self.router.command("show", "fast-path")["ports"]
        return sum(row["taken"] for row in ports), sum(row["messages"] for row in ports)
