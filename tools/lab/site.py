# SPDX-License-Identifier: BSD-3-Clause
"""A site as the pages recommend it, with the router's default timers.

Its routers have a keyring, a store, a shared address, two tenants and a drop policy. Access is left
at the router's defaults: tokens, tags, exclusive capabilities, and tenants that accept only
themselves. If changes remove all tenants, the edge ports are open.

Router 1 has the highest VRRP priority. Router N has the last number N in each network:

    edge     10.7.0.0/24   shared address .100, hosts from .11, gateway .254
    fabric   10.0.0.0/24
    second   10.0.1.0/24   a second fabric, only in a rack
    mgmt     10.9.0.0/24

In a rack, the edge port is also an active-backup bond of two links. Routers in `sockets` have
socket ports, so their kernels have the addresses; such a site has no shared address.

    site = Site(lab).start()
    agent = site.agent(SHARED)
    with site.faults.cut(1, "fabric"):
        ...
"""
from __future__ import annotations

import base64
import contextlib
import pathlib
import uuid
from collections.abc import Collection, Mapping
from typing import Any

from .laboratory import Laboratory, port
from .namespaces import Namespace, link
from .open_values import has_tenants, with_open_values
from .router import Router, af_packet
from .site_agent import SiteAgent
from .site_faults import Faults
from .switch import Switch
from .timing import HANG_SECONDS

SHARED, GATEWAY = "10.7.0.100", "10.7.0.254"
R1, R2, R3 = "10.7.0.1", "10.7.0.2", "10.7.0.3"
TENANTS = ("a", "b")  # tenant a has the ids a111* and the capabilities a/*
FORBIDDEN = b"password=x"  # the policy drops a message with this text
DRAIN_MS = 2_000  # the router's default, which the laboratory shortens
CLUSTER_SECONDS = HANG_SECONDS

# By section: keys that replace the site's own. None leaves a key or a section out.
Changes = Mapping[str, Mapping[str, Any] | None]


def edge_address(number: int) -> str:
    return f"10.7.0.{number}"


def new_id(tenant: str = "a") -> uuid.UUID:
    return uuid.UUID(f"{tenant}111{uuid.uuid4().hex[4:]}")


class Site:
    """Up to nine routers. `changes` are for all of them."""
    faults_kind: type[Faults] = Faults

    def __init__(self, lab: Laboratory, changes: Changes | None = None, count: int = 3,
                 rack: bool = False, sockets: Collection[int] = ()) -> None:
        assert not (rack and sockets), "a socket port is no bond"
        self.lab, self.rack, self.sockets = lab, rack, sockets
        self.networks = ("edge", "fabric", "mgmt", *["second"] * rack)
        self.switch = Switch(lab, self.networks)
        self.faults = self.faults_kind(self)
        self.secret_files = {tenant: self.new_secret(tenant) for tenant in TENANTS}
        self.numbers = range(1, count + 1)
        self.changes: dict[int, list[Changes]] = {n: [changes or {}] for n in self.numbers}
        self.hosts: dict[int, Namespace] = {}
        self._subnets = 0
        self._key = base64.b64encode(lab.dice.randbytes(32)).decode()
        self.routers = {number: self._make_router(number) for number in self.numbers}
        self.gateway = self._edge_host("gw", GATEWAY)  # of the routers, at the bridge port gw
        self.gateway.sysctl(net__ipv4__ip_forward=1)

    def private_file(self, name: str, text: str) -> pathlib.Path:
        path: pathlib.Path = self.lab.folder / name
        path.touch(0o600)
        path.write_text(text + "\n")
        return path

    def new_secret(self, name: str) -> pathlib.Path:
        return self.private_file(f"{name}.secret", self.lab.dice.randbytes(32).hex())

    # Routers.

    def ports_of(self, number: int, network: str) -> list[str]:
        """The bridge ports of a router: e1, f1 or m1. A rack also has e1b, and f1b in the second
        fabric."""
        first = f"{network[0]}{number}"
        return [first, f"{first}b"] if self.rack and network != "mgmt" else [first]

    def _make_router(self, number: int) -> Router:
        space = self.lab.namespace(f"r{number}")
        space.disable_ipv6()
        for network in ("edge", "fabric", "mgmt"):
            self.switch.plug(space, network, network, self.ports_of(number, network)[0])
        if self.rack:
            self.switch.plug(space, "edge2", "edge", self.ports_of(number, "edge")[1])
            self.switch.plug(space, "second", "second", self.ports_of(number, "fabric")[1])
        space.address("mgmt", f"10.9.0.{number}/24")
        if number in self.sockets:
            space.address("edge", f"10.7.0.{number}/24")
            space.address("fabric", f"10.0.0.{number}/24")
            space.ip("route", "add", "default", "via", GATEWAY)
        self.private_file(f"r{number}.keyring", self._key)
        router: Router = self.lab.router(f"r{number}", self.sections(number), space,
                                         product_defaults=True)
        return router

    def sections(self, number: int) -> list[tuple[str, dict[str, Any]]]:
        folder = self.lab.folder
        made: dict[str, dict[str, Any]] = dict([
            ("system", {"drain_ms": DRAIN_MS}),
            port("edge", "edge", [f"10.7.0.{number}/24"], gateway=GATEWAY, shared_address=SHARED,
                 shared_address_priority=max(250 - 50 * number, 50 - number)),
            *(port(name, "fabric", [f"{prefix}.{number}/24"])
              for name, prefix in (("fabric", "10.0.0"), ("second", "10.0.1"))
              if name in self.networks),
            ("cluster", {"address": f"10.9.0.{number}", "keyring": folder / f"r{number}.keyring",
                         "seeds": [f"10.9.0.{n}" for n in self.numbers if n != number] or None,
                         "claims_max": 1024}),
            ("agents", {"agents_max": 2000}),
            ("store", {"path": folder / f"r{number}.db"}),
            ("policy passwords", {"expression": r"(?i)password\s*[:=]", "action": "drop",
                                  "ports": "edge"}),
            *((f"tenant {tenant}", {"secret_file": path, "ids": f"{tenant}111*",
                                    "capabilities": f"{tenant}/*"})
              for tenant, path in self.secret_files.items())])
        if self.rack:
            made["port edge"].update(device=None, bond="active-backup",
                                     members=[af_packet("edge"), af_packet("edge2")])
        if self.sockets:
            made["port edge"].update(shared_address=None, shared_address_priority=None)
        if number in self.sockets:
            made["port edge"].update(device="socket", addresses=f"10.7.0.{number}", gateway=None)
            made["port fabric"].update(device="socket", addresses=f"10.0.0.{number}")
        for changes in self.changes[number]:
            for header, keys in changes.items():
                if keys is None:
                    made.pop(header, None)
                else:
                    made.setdefault(header, {}).update(keys)
        sections = [(header, {key: value for key, value in keys.items() if value is not None})
                    for header, keys in made.items()]
        return sections if has_tenants(sections) else with_open_values(sections)

    def configure(self, number: int, changes: Changes) -> None:
        """Adds changes to one router's ini file. A running router needs a reload after it."""
        self.changes[number].append(changes)
        self.routers[number].configure(self.sections(number))

    def revert(self, number: int, changes: Changes) -> None:
        """Takes back one call of configure()."""
        self.changes[number].remove(changes)
        self.routers[number].configure(self.sections(number))

    def start(self) -> Site:
        for router in self.routers.values():
            router.launch()
        for router in self.routers.values():
            router.await_ready()
        self.await_cluster()
        return self

    def await_cluster(self) -> None:
        """Until all routers have sessions with each other, and only the first one is master."""
        self.lab.clock.wait_until(
            lambda: self.linked() and self.masters() == self.expected_masters(),
            CLUSTER_SECONDS, lambda: f"a whole cluster (masters: {self.masters()})", 0.1)

    def expected_masters(self) -> list[int]:
        """The router with the highest priority; none if the site has no shared address."""
        edges = {number: dict(self.sections(number))["port edge"] for number in self.numbers}
        sharing = [number for number, keys in edges.items() if "shared_address" in keys]
        return sorted(sharing, key=lambda n: -edges[n].get("shared_address_priority", 100))[:1]

    def linked(self) -> bool:
        def sessions(router: Router) -> int:
            return sum(peer["status"] == "alive" and bool(peer["session"]) and not peer["self"]
                       for peer in router.command("show", "peers")["peers"])
        return all(sessions(router) == len(self.routers) - 1 for router in self.routers.values())

    def masters(self) -> list[int]:
        """The routers that serve the shared address. This waits for a router that is paused."""
        return [number for number, router in self.routers.items() if router.running and any(
            row["state"] == "master" for row in router.command("show", "shared-addresses"))]

    def routers_of(self, agent: uuid.UUID) -> list[int]:
        """The routers that list an agent as attached. This waits for a router that is paused."""
        return [number for number, router in self.routers.items()
                if router.running and str(agent) in router.agents()]

    # Hosts and agents.

    def host(self, number: int = 1) -> Namespace:
        """Host N has the address 10 + N and the bridge port hN. Made at the first call."""
        if number not in self.hosts:
            self.hosts[number] = self._edge_host(f"h{number}", f"10.7.0.{10 + number}")
        return self.hosts[number]

    def _edge_host(self, name: str, address: str) -> Namespace:
        space: Namespace = self.lab.namespace(name)
        space.disable_ipv6()
        space.sysctl(net__ipv4__icmp_ratelimit=0)  # as tools/docs/network.md advises
        self.switch.plug(space, "eth0", "edge", name)
        space.address("eth0", f"{address}/24")
        return space

    def behind_gateway(self, nat: bool = False, mtu: int = 1500) -> Namespace:
        """A new host in a subnet of its own. The Nth one is 192.168.N.2, at the gateway's
        interface insideN."""
        self._subnets += 1
        name, prefix = f"inside{self._subnets}", f"192.168.{self._subnets}"
        space: Namespace = self.lab.namespace(name)
        space.disable_ipv6()
        link(space, "eth0", self.gateway, name, mtu)
        space.address("eth0", f"{prefix}.2/24")
        space.ip("route", "add", "default", "via", f"{prefix}.1")
        self.gateway.address(name, f"{prefix}.1/24")
        if nat:
            self.gateway.run("nft", f"table ip {name} {{ chain out {{ type nat hook postrouting "
                             f"priority srcnat; ip saddr {prefix}.2 masquerade random; }}; }}")
        return space

    def agent(self, *routers: str, host: int | Namespace = 1, tenant: str = "a",
              timeout: float = HANG_SECONDS, **options: Any) -> SiteAgent:
        """An open agent of the Python package, in this process. The laboratory closes it."""
        made = SiteAgent(*routers, **{"id": new_id(tenant),
                                      "secret_file": self.secret_files[tenant], **options})
        with (self.host(host) if isinstance(host, int) else host).entered():
            made.open(timeout)
        closing = contextlib.ExitStack()
        closing.callback(made.abandon)
        self.lab.closing.append(closing)
        return made
