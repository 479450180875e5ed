# SPDX-License-Identifier: BSD-3-Clause
"""Bridges in a namespace of their own, and filters that drop chosen frames there."""
from __future__ import annotations

import itertools
from collections.abc import Iterable

from .laboratory import Laboratory
from .namespaces import Namespace, link


class Switch:
    """One bridge for each network. A bridge port has a name that is unique in the switch."""

    def __init__(self, lab: Laboratory, networks: Iterable[str]) -> None:
        self.space = lab.namespace("switch")
        self.space.disable_ipv6()
        self.space.sysctl(**{"net__bridge__bridge-nf-call-iptables": 0})
        self._numbers = itertools.count()
        self.space.ip_batch(f"link add {network} up type bridge mcast_snooping 0"
                            for network in networks)

    def plug(self, space: Namespace, interface: str, network: str, port: str) -> None:
        """Gives a namespace an interface whose cable ends at a new bridge port."""
        link(space, interface, self.space, port)
        self.set_port(port, "master", network)

    def set_port(self, port: str, *settings: object) -> None:
        self.space.ip("link", "set", "dev", port, *settings)

    def add_filter(self, *matches: str) -> str:
        """Drops the frames that fit one of these nftables matches. Returns the filter's name.

        A match without `oifname` acts before the bridge learns the frame's source address, as a
        broken cable does."""
        name = f"filter{next(self._numbers)}"
        chains = ""
        for hook, by_output in (("prerouting", False), ("forward", True)):
            rules = "".join(f"{match} drop; " for match in matches
                            if ("oifname" in match) == by_output)
            chains += f"chain {hook} {{ type filter hook {hook} priority 0; {rules}}}; "
        self.space.run("nft", f"table bridge {name} {{ {chains}}}")
        return name

    def remove_filter(self, name: str) -> None:
        self.space.run("nft", f"delete table bridge {name}")
