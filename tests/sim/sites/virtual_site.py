# SPDX-License-Identifier: BSD-3-Clause
"""The site of tools/lab/site.py in a virtual laboratory, with the faults that only it can have."""
from __future__ import annotations

import contextlib
import socket
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any

from history.ways import ROUTERS
from lab.laboratory import port
from lab.router import af_packet
from lab.site import Changes, Site, edge_address
from lab.site_faults import Fault, Faults

from .crowd import INTERFACE, Crowd, router_address
from .laboratory import VirtualLaboratory

SYNC_SECONDS = 0.0005  # of a sound disk
EXTRA = ROUTERS[-1] + 1  # a router that is a member during one fault only
TCP_WINDOW_BYTES = 2_920  # so small that a short delay limits the throughput of a connection


def existing(addresses: Iterable[str], routers: int) -> tuple[str, ...]:
    """Replaces the addresses of routers that a cluster of this size lacks, without duplicates."""
    substitutes = {edge_address(n): edge_address((n - 1) % routers + 1) for n in ROUTERS}
    return tuple(dict.fromkeys(substitutes.get(address, address) for address in addresses))


class VirtualFaults(Faults):
    _site: Any

    def nat_rebinding(self) -> Fault:
        self._site.gateway.set(forget_translations=True)
        return Fault()

    def impair(self, port: str, **effects: float) -> Fault:
        """The link at a bridge port gets loss, copies, delay or jitter, in both directions."""
        bridges, name = self._site.switch.space, f"impaired{next(self._numbers)}"
        for way in ("source", "to"):
            bridges.add_filter(name, **{way: port}, **effects)
        return Fault(partial(bridges.remove_filter, name))

    def narrow_uplink(self, host: int, bits_per_second: int) -> Fault:
        """Limits what an agent host can send. 0 is unlimited."""
        self._site.set_port_of(host, uplink_bits_per_second=bits_per_second)
        return Fault(partial(self._site.set_port_of, host, uplink_bits_per_second=0))

    def slow_link(self, number: int, bits_per_second: int) -> Fault:
        """Limits each TCP connection of a router, by its RTT. The site must have a crowd. Below
        120 kbit/s, the RTT exceeds the retransmission timeout, and claims move to the fabric."""
        return self.impair(f"m{number}", protocol=socket.IPPROTO_TCP,
                           delay=TCP_WINDOW_BYTES * 8 / bits_per_second / 2)

    def slow_control_threads(self, seconds: float) -> Fault:
        """Each iteration takes this long, so queries can see the state between two iterations."""
        hosts = [router.namespace for router in self._site.routers.values()]
        for host in hosts:
            host.set(poll_delay=seconds)
        return Fault(*(partial(host.set, poll_delay=0.0) for host in hosts))

    def hang_queue(self, number: int, interface: str, queue: int,
                   survives_reset: bool = False) -> Fault:
        """A transmit queue of a router's NIC fills its ring, and then accepts nothing."""
        change = partial(self._site.routers[number].namespace.set_interface, interface)
        change(hung_queue=queue, survives_reset=survives_reset)
        return Fault(partial(change, hung_queue=-1))

    def pause_storm(self, interface: str, *numbers: int, counted: bool = True) -> Fault:
        """The switch pauses these routers. `counted`: their driver has a pause counter."""
        hosts = [self._site.routers[number].namespace for number in numbers]
        for host in hosts:
            host.set_interface(interface, paused=True, counts_pauses=counted)
        return Fault(*(partial(host.set_interface, interface, paused=False) for host in hosts))

    def slow_disk(self, number: int, sync_seconds: float) -> Fault:
        host = self._site.routers[number].namespace
        host.set(sync_time=sync_seconds)
        return Fault(partial(host.set, sync_time=SYNC_SECONDS))

    def full_disk(self, number: int) -> Fault:
        host = self._site.routers[number].namespace
        host.set(disk_full=True)
        return Fault(partial(host.set, disk_full=False))

    def cut_power(self, *numbers: int) -> Fault:
        """A router's host falls silent. It loses its run folder, and some unsynced sectors."""
        routers = [self._site.routers[number] for number in numbers]
        for router in routers:
            router.namespace.set(power=False)
            for path in {*router.folder.iterdir()} - {router.ini}:
                path.unlink()
        return Fault(*(partial(router.namespace.set, power=True) for router in routers),
                     *(router.launch for router in routers),
                     *(router.await_ready for router in routers))

    def destroy(self, number: int) -> Fault:
        """A router's host is lost with its disk. The undo installs a replacement."""
        outage = self.cut_power(number)
        for path in self._site.lab.folder.glob(f"r{number}.db*"):
            path.unlink()
        return outage


class VirtualSite(Site):
    """A rack has two fabrics, but no bonds."""
    faults_kind = VirtualFaults
    faults: VirtualFaults
    lab: VirtualLaboratory
    routers: dict[int, Any]
    crowd: Crowd  # after add_crowd()
    _has_crowd = False
    _extra: Any = None

    def add_crowd(self) -> None:
        """Each router gets an open edge port for it. The site must not have started."""
        self.crowd, self._has_crowd = Crowd(self.lab), True
        for number in self.numbers:
            self._connect_crowd(number)

    def _connect_crowd(self, number: int) -> None:
        host = self.routers[number].namespace
        host.set(tcp_window_bytes=TCP_WINDOW_BYTES)
        self.crowd.connect(number)
        if number in self.sockets:
            host.address(INTERFACE, f"{router_address(number)}/24")

    def set_port_of(self, host: int, **settings: object) -> Any:
        return self.lab.clock.do("set_port", port=f"h{host}@{self.switch.space.name}", **settings)

    def bytes_sent_by(self, host: int) -> int:
        return int(self.set_port_of(host))

    @contextlib.contextmanager
    def extra_router(self, changes: Changes | None = None, joins: bool = True,
                     leaves: bool = False) -> Iterator[None]:
        """Router EXTRA starts with the settings of router 1 and `changes`. `joins`: this waits for
        its sessions. Afterwards its host is gone. Unless it `leaves` first, it fails, and an
        operator removes the member."""
        self.changes[EXTRA] = [*self.changes[1], changes or {}]
        extra = self.routers[EXTRA] = self._extra or self._make_router(EXTRA)
        if self._has_crowd and not self._extra:
            self._connect_crowd(EXTRA)
        self._extra = extra
        extra.configure(self.sections(EXTRA))
        extra.namespace.set(power=True)
        extra.start()
        if joins:
            self.await_cluster()
        yield
        if leaves:
            self.faults.stop(EXTRA)
        self.faults.destroy(EXTRA)
        del self.routers[EXTRA]
        if not leaves:
            self.lab.clock.wait_until(lambda: all(
                peer["status"] == "failed" for router in self.routers.values()
                for peer in router.command("show", "peers")["peers"] if peer["name"] == extra.name),
                what=f"{extra.name} fails", pause=1.0)
            self.routers[1].command("cluster", "force-leave", extra.name)

    def sections(self, number: int) -> list[tuple[str, dict[str, Any]]]:
        sections = super().sections(number)
        edge = dict(sections)["port edge"]
        if edge.pop("bond", None):
            del edge["members"]
            edge["device"] = af_packet("edge")
        if self._has_crowd:
            header, keys = port(INTERFACE, "edge", [f"{router_address(number)}/24"],
                                identity="open")
            if number in self.sockets:
                keys.update(device="socket", addresses=router_address(number))
            sections.append((header, keys))
        return sections
