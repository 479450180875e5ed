# SPDX-License-Identifier: BSD-3-Clause
"""A host behind a path with delay, loss and a bottleneck. The program path-relay emulates the path
between two tun devices, so the kernel needs no netem.

Each direction has seeded random loss, then a tail-drop queue in front of the bottleneck, then the
delay. The relay runs with real-time priority if it may. Under load it moves packets in bursts,
which adds up to about 0.5 ms.
"""
from __future__ import annotations

import dataclasses
import fcntl
import json
import os
import struct
import subprocess
from typing import NamedTuple

from .laboratory import Laboratory
from .namespaces import Namespace

RELAY = "tools/benchmark/path-relay"  # in a build folder
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
TUN_PACKETS = 30_000  # that wait for the relay: more than the largest burst of a sender
DEEP_QUEUE = 256 << 20


@dataclasses.dataclass(frozen=True)
class Shape:
    """What a path does, in each direction. Rate and queue count the bytes of IP packets."""
    round_trip_ms: float = 0.0
    mbit_per_second: float = 0.0  # 0: no limit
    queue_bytes: int = DEEP_QUEUE  # in front of the bottleneck; at most 1 000 000 000
    loss: float = 0.0  # the probability for each packet
    seed: int = 1  # the same seed loses the same packets, by their order

    def with_queue_of(self, milliseconds: float) -> Shape:
        return dataclasses.replace(self, queue_bytes=int(self.mbit_per_second * 125 * milliseconds))


class Counters(NamedTuple):
    """Of one direction, since the path was made."""
    packets: int  # that were sent into the path
    bytes: int
    lost: int  # packets, at random
    dropped: int  # packets, by the full queue
    delivered_bytes: int
    delivered_udp_bytes: int
    late_ns_max: int  # the longest that the relay has delayed a packet beyond its time
    overrun: int  # packets that the tun device dropped because the relay was too slow


class EmulatedPath:
    """A new namespace, `host`, whose default route leads over the path to a gateway:

        host, 10.62.NUMBER.2 -- path -- 10.62.NUMBER.1, gateway

    The gateway forwards, so agents of the host reach its routers. The laboratory closes it."""

    def __init__(self, lab: Laboratory, gateway: Namespace, shape: Shape, number: int = 0) -> None:
        relay = lab.build / RELAY
        if not relay.exists():
            raise FileNotFoundError(f"{relay}: build it first (ninja -C {lab.build} {RELAY})")
        self.host, self.gateway = lab.namespace(f"far{number}"), gateway
        self.address, self.gateway_address = f"10.62.{number}.2", f"10.62.{number}.1"
        self._interface = f"path{number}"
        with open(self._tun(self.host, self.address), "rb", buffering=0) as near, \
                open(self._tun(gateway, self.gateway_address), "rb", buffering=0) as far:
            ends = (near.fileno(), far.fileno())
            numbers = (*ends, shape.round_trip_ms * 1e6 / 2, shape.mbit_per_second * 1e6,
                       shape.queue_bytes, shape.loss * 1e6, shape.seed)
            self._relay = subprocess.Popen(
                [str(relay), *(str(round(each)) for each in numbers)], pass_fds=ends, bufsize=0,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        lab.closing.append(self)
        self.host.ip("route", "add", "default", "via", self.gateway_address)
        gateway.sysctl(net__ipv4__ip_forward=1)

    def __enter__(self) -> EmulatedPath:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _tun(self, space: Namespace, address: str) -> int:
        with space.entered():
            tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        fcntl.ioctl(tun, TUNSETIFF,
                    struct.pack("16sH22x", self._interface.encode(), IFF_TUN | IFF_NO_PI))
        space.sysctl(**{f"net__ipv6__conf__{self._interface}__disable_ipv6": 1})
        space.ip("link", "set", self._interface, "txqueuelen", TUN_PACKETS, "up")
        space.address(self._interface, f"{address}/24")
        return tun

    def counters(self) -> tuple[Counters, Counters]:
        """From the host to the gateway, and back."""
        assert self._relay.stdin is not None and self._relay.stdout is not None
        self._relay.stdin.write(b"\n")
        if not (line := self._relay.stdout.readline()):
            raise RuntimeError(f"path-relay exited with status {self._relay.wait()}")
        out, back = json.loads(line)
        return (Counters(**out, overrun=self._overrun(self.host)),
                Counters(**back, overrun=self._overrun(self.gateway)))

    def _overrun(self, space: Namespace) -> int:
        shown = json.loads(space.ip("-json", "-stats", "link", "show", self._interface).stdout)
        return int(shown[0]["stats64"]["tx"]["dropped"])

    def close(self) -> None:
        """Takes the path away, with the packets on it."""
        if self._relay.returncode is None:
            self._relay.communicate()
