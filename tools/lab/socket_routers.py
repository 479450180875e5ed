# SPDX-License-Identifier: BSD-3-Clause
"""Routers whose ports are UDP sockets."""
from collections.abc import Sequence
from typing import Any

from lab.cluster import Cluster

Section = tuple[str, dict[str, Any]]


def socket_port(name: str, role: str, addresses: Sequence[str], **keys: Any) -> Section:
    """The section of a port on UDP sockets."""
    return f"port {name}", {"device": "socket", "role": role, "addresses": addresses, **keys}


def put_on_sockets(cluster: Cluster, number: int) -> None:
    """Gives the addresses of a router that has not started to its kernel, and sockets to the
    router."""
    router = cluster.routers[number]
    sections = []
    for header, keys in router.sections:
        if header.startswith("port "):
            name = header.removeprefix("port ")
            cluster.spaces[number].address(name, *keys["addresses"])
            addresses = [prefix.partition("/")[0] for prefix in keys["addresses"]]
            keys = keys | socket_port(name, keys["role"], addresses)[1]
        sections.append((header, keys))
    router.configure(sections)
