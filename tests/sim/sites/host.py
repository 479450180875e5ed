# SPDX-License-Identifier: BSD-3-Clause
"""A simulated host in the place of a network namespace.

It translates the commands of `ip` and `nft` that laboratories use, and refuses all others."""
from __future__ import annotations

import ipaddress
import re
import socket
from collections.abc import Iterable, Mapping
from typing import Any

from .outside_sockets import OutsideSockets, VirtualSocket

NFT_MATCH = re.compile(
    r'(iifname "(?P<source>.+?)" ?)?(oifname "(?P<to>.+?)" ?)?(ip length > (?P<longer_than>\d+))?'
    r"(icmp type destination-unreachable( icmp code (?P<code>\d))?)?(tcp dport (?P<port>\d+))?"
    r"(numgen random mod 100 < (?P<percent>\d+))?")


def filter_of(match: str) -> dict[str, Any]:
    found = NFT_MATCH.fullmatch(match)
    assert found, f"the simulated switch does not know the match {match}"
    keys: dict[str, Any] = {key: int(value) if value.isdigit() else value
                            for key, value in found.groupdict().items() if value}
    protocol = socket.IPPROTO_ICMP * ("icmp" in match) + socket.IPPROTO_TCP * ("tcp" in match)
    return {"loss": keys.pop("percent", 100) / 100, "protocol": protocol, **keys}


class VirtualHost:
    """A cable is a network of two ports. The port of each end has the name INTERFACE@HOST of the
    other end. If one end joins a bridge, the other end's port moves to that network."""

    def __init__(self, sockets: OutsideSockets, name: str,
                 hosts: Mapping[str, VirtualHost]) -> None:
        self.name = name
        self._sockets, self._do, self._hosts = sockets, sockets.simulator.do, hosts
        self._ports: dict[str, str] = {}  # by interface
        self._isolated: list[str] = []  # bridge ports that cannot reach each other

    def set(self, **settings: object) -> Any:
        return self._do("set_host", host=self.name, **settings)

    def set_interface(self, interface: str, **settings: object) -> None:
        self._do("set_interface", host=self.name, interface=interface, **settings)

    def is_syncing(self) -> bool:
        return bool(self.set())

    def add_filter(self, name: str, **keys: Any) -> None:
        """Takes the members of a Filter of simulator/network/switch.h, for this host's bridges."""
        ports = {way: f"{keys[way]}@{self.name}" for way in ("source", "to")
                 if "*" not in keys.get(way, "*")}
        self._do("add_filter", name=name, bridges=f"{self.name}:*", **(keys | ports))

    def remove_filter(self, name: str) -> None:
        self._do("remove_filter", name=name)

    # As in a Namespace.

    def address(self, interface: str, *prefixes: str) -> None:
        """An interface has one address, of IPv4."""
        own, = (ipaddress.IPv4Interface(prefix) for prefix in prefixes if ":" not in prefix)
        self.set_interface(interface, address=int(own), mask=int(own.netmask))

    def udp(self, address: str, port: int = 0) -> VirtualSocket:
        return VirtualSocket(self._sockets, self.name, (address, port))

    def set_up(self, interface: str) -> None:
        self._set_link(interface, "up")

    def sysctl(self, **settings: int) -> None:
        if settings.get("net__ipv4__ip_forward"):
            self.set(forwards=True)

    def disable_ipv6(self) -> None:
        """It has none."""

    def ip_batch(self, lines: Iterable[str]) -> None:
        for line in lines:
            self.ip(*line.split())

    def ip(self, *words: Any) -> None:
        if "veth" in words:
            self._add_cable(words[2], self._hosts[words[-1]], words[9])
            self._set_link(words[2], *words[3:5])
        elif words[3:] == ("type", "bridge_slave", "isolated", "on"):
            self._isolate(words[2])
        elif words[:2] == ("link", "set"):
            self._set_link(*(word for word in words[2:] if word != "dev"))
        elif words[:4] == ("route", "add", "default", "via"):
            self.set(gateway=int(ipaddress.IPv4Address(words[4])))
        elif words[:3] == ("neighbour", "flush", "dev"):
            self.set_interface(words[3], flush_neighbours=True)
        elif words[:2] == ("route", "replace"):
            self.set_interface(words[4], route_mtu=words[-1] if "mtu" in words else 1500)
        else:
            assert words[:2] == ("link", "add") and "bridge" in words, f"cannot simulate ip {words}"

    def run(self, program: str, script: str, *_: object) -> None:
        if program == "ethtool":  # it has no offloads to change
            return
        table = re.search(r"table (bridge|ip) (\w+)", script)
        assert program == "nft" and table, f"cannot simulate {program} {script}"
        if table[1] == "ip":
            assert "masquerade random" in script, f"cannot simulate {script}"
            self.set_interface(table[2], nat=True)  # a site names the table after the interface
        elif script.startswith("delete"):
            self.remove_filter(table[2])
        for match in re.findall(r"; (?:add rule \w+ \w+ \w+ )?([^;]+) drop", script):
            self.add_filter(table[2], **filter_of(match))

    def _add_cable(self, interface: str, there: VirtualHost, other: str) -> None:
        cable = there._ports[other] = f"{interface}@{self.name}"
        self._ports[interface] = f"{other}@{there.name}"
        for host, end in ((self, interface), (there, other)):
            self._do("plug", host=host.name, interface=end, network=cable, port=host._ports[end])

    def _isolate(self, interface: str) -> None:
        for other in self._isolated:
            self.add_filter("isolated", source=interface, to=other, loss=1.0)
            self.add_filter("isolated", source=other, to=interface, loss=1.0)
        self._isolated.append(interface)

    def _set_link(self, interface: str, what: str, value: Any = None) -> None:
        far = f"{interface}@{self.name}"
        if what == "address":
            self.set_interface(interface, mac=[*bytes.fromhex(value.replace(":", ""))])
        elif what in ("master", "nomaster"):
            self._do("set_port", port=far, network=f"{self.name}:{value or far}")
        else:
            change = {"up": {"up": True}, "down": {"up": False}, "mtu": {"mtu": value}}[what]
            for port in (far, self._ports[interface]):
                self._do("set_port", port=port, **change)
