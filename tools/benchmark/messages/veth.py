# SPDX-License-Identifier: BSD-3-Clause
"""Connects senders and receivers to the servers by veth links with an MTU of 1,500 bytes."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator

from benchmark.messages.rows import Row
from lab.laboratory import Laboratory
from lab.namespaces import Namespace, link

SERVER = "10.47.0.1"
CLIENTS = {"senders": "10.47.0.2", "receivers": "10.47.0.3"}
# With segmentation offload, veth would pass packets of 64 KiB regardless of its MTU.
OFFLOADS = ("tso", "off", "tx-udp-segmentation", "off", "gro", "on")


@contextlib.contextmanager
def network(lab: Laboratory, row: Row) -> Iterator[dict[str, Namespace]]:
    """Enters the servers' namespace, and yields those of the CLIENTS. Loopback rows need none."""
    if not row.veth:
        yield {}
        return
    servers = lab.namespace("servers")
    clients = {name: lab.namespace(name) for name in CLIENTS}
    for name, address in CLIENTS.items():
        link(servers, name, clients[name], "eth0", mtu=1500)
        for space, interface, own, peer in ((servers, name, SERVER, address),
                                            (clients[name], "eth0", address, SERVER)):
            space.address(interface, f"{own} peer {peer}")
            space.run("ethtool", "-K", interface, *OFFLOADS)
    if row.mbits:
        clients["senders"].run("tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate",
                               f"{row.mbits}mbit", "burst", "32k", "latency", "50ms")
    with servers.entered():
        yield clients
