# SPDX-License-Identifier: BSD-3-Clause
"""The faults of a site. Each method brings one about, and returns a Fault that can undo it."""
from __future__ import annotations

import itertools
import os
import signal
import socket
import struct
from collections.abc import Callable
from typing import TYPE_CHECKING

from .laboratory import port
from .router import STOP_SECONDS

if TYPE_CHECKING:
    from .site import Changes, Site

# linux/netlink.h, linux/netfilter/nfnetlink.h and nfnetlink_conntrack.h
NETLINK_NETFILTER, CONNTRACK_DELETE, REQUEST_WITH_ACK = 12, 1 << 8 | 2, 1 | 4


class Fault:
    """A fault that lasts until undo(), or until the end of its `with`. Faults are independent:
    several may last at once, and end in any order."""

    def __init__(self, *repairs: Callable[[], object]) -> None:
        self._repairs = list(repairs)

    def undo(self) -> None:
        while self._repairs:
            self._repairs.pop(0)()

    def __enter__(self) -> Fault:
        return self

    def __exit__(self, *_: object) -> None:
        self.undo()


class Faults:
    """Routers are named by their numbers; networks are edge, fabric and mgmt. In a rack, a fault
    of a network affects both links to it."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._numbers = itertools.count(1)

    # Networks. The links stay up.

    def drop(self, *matches: str) -> Fault:
        """The switch drops the frames that fit one of these nftables matches."""
        switch = self._site.switch
        name = switch.add_filter(*matches)
        return Fault(lambda: switch.remove_filter(name))

    def cut(self, number: int, *networks: str) -> Fault:
        """A router can neither send nor hear in these networks."""
        return self.drop(*(f'{way} "{name}"' for way in ("iifname", "oifname")
                           for network in networks
                           for name in self._site.ports_of(number, network)))

    def cannot_send(self, number: int, network: str) -> Fault:
        return self.drop(*(f'iifname "{name}"' for name in self._site.ports_of(number, network)))

    def cannot_hear(self, number: int, network: str) -> Fault:
        return self.drop(*(f'oifname "{name}"' for name in self._site.ports_of(number, network)))

    def cut_between(self, one: int, other: int, network: str = "fabric") -> Fault:
        """Two routers do not reach each other. Both reach all others."""
        links = zip(self._site.ports_of(one, network), self._site.ports_of(other, network))
        return self.drop(*(f'iifname "{a}" oifname "{b}"'
                           for ends in links for a, b in (ends, ends[::-1])))

    def loss(self, percent: int) -> Fault:
        """All networks lose this share of their frames."""
        return self.drop(f"numgen random mod 100 < {percent}")

    def path_mtu(self, size: int, network: str = "fabric") -> Fault:
        """A network drops longer IP packets, and sends no ICMP. A veth pair carries a GSO train as
        one long packet, so the senders cut their trains meanwhile, as they would for a cable."""
        site = self._site
        senders = [(site.routers[number].namespace, network) for number in site.sockets]
        if network == "edge":
            senders += [(space, "eth0") for space in (*site.hosts.values(), site.gateway)]

        def set_trains(state: str) -> None:
            for space, interface in senders:
                space.run("ethtool", "-K", interface, "tx-udp-segmentation", state)
        set_trains("off")
        ports = {"edge": ("e*", "h*", "gw")}.get(network, (f"{network[0]}*",))
        dropping = self.drop(*(f'iifname "{name}" ip length > {size}' for name in ports))
        return Fault(dropping.undo, lambda: set_trains("on"))

    def port_mtu(self, size: int, network: str = "fabric") -> Fault:
        """The bridge ports of the routers get a smaller MTU, so a router's own send fails."""
        def set_all(mtu: int) -> None:
            for number in self._site.numbers:
                for name in self._site.ports_of(number, network):
                    self._site.switch.set_port(name, "mtu", mtu)
        set_all(size)
        return Fault(lambda: set_all(1500))

    def link_down(self, name: str) -> Fault:
        """A bridge port, such as f1 or h2, loses its carrier."""
        self._site.switch.set_port(name, "down")
        return Fault(lambda: self._site.switch.set_port(name, "up"))

    def active_member_down(self, number: int) -> Fault:
        """In a rack: the link that carries a router's edge frames loses its carrier."""
        states = [row["state"] for row in self._site.routers[number].command("show", "bonds")]
        return self.link_down(self._site.ports_of(number, "edge")[states[1] == "active"])

    def foreign_vrrp_group(self, priority: int = 220) -> Fault:
        """A router of another site serves another address with our VRID on the edge network."""
        name = f"x{next(self._numbers)}"
        space = self._site.lab.namespace(name)
        space.disable_ipv6()
        self._site.switch.plug(space, "edge", "edge", name)
        foreign = self._site.lab.router(name, [
            port("edge", "edge", ["10.7.1.1/24"], shared_address="10.7.1.100",
                 shared_address_priority=priority)], space).start()
        return Fault(foreign.stop)

    # The gateway.

    def gateway_mtu(self, size: int, subnet: int = 1) -> Fault:
        """The gateway refuses longer packets for a subnet with ICMP "fragmentation needed"."""
        route = ("route", "replace", f"192.168.{subnet}.0/24", "dev", f"inside{subnet}")
        self._site.gateway.ip(*route, "mtu", "lock", size)
        return Fault(lambda: self._site.gateway.ip(*route))

    def nat_rebinding(self) -> Fault:
        """The gateway forgets its connections, so each flow gets another port. This has no undo."""
        request = struct.pack("=IHHIIBBH", 20, CONNTRACK_DELETE, REQUEST_WITH_ACK, 1, 0,
                              socket.AF_INET, 0, 0)
        with self._site.gateway.socket(socket.AF_NETLINK, socket.SOCK_RAW,
                                       NETLINK_NETFILTER) as netlink:
            netlink.send(request)
            code = -struct.unpack_from("=i", netlink.recv(4096), 16)[0]
        if code:
            raise OSError(code, f"flushing the connection table: {os.strerror(code)}")
        return Fault()

    def new_gateway_mac(self) -> Fault:
        """The gateway gets another MAC address, and keeps it.

        A router on kernel sockets depends on its host's ARP cache, which stays stale if the host
        missed the gateway's ARP requests. The undo flushes that cache."""
        address = (b"\x02" + self._site.lab.dice.randbytes(5)).hex(":")
        self._site.gateway.ip("link", "set", "dev", "eth0", "address", address)

        def flush() -> None:
            for number in self._site.sockets:
                self._site.routers[number].namespace.ip("neighbour", "flush", "dev", "edge")
        return Fault(flush)

    # Routers. After an undo the router answers commands, but may not be in its cluster yet.

    def kill(self, *numbers: int) -> Fault:
        """SIGKILL. For all routers at once, it is a power cut in which disks lose nothing."""
        routers = [self._site.routers[number] for number in numbers]
        for router in routers:
            router.kill()
        return Fault(*(router.launch for router in routers),
                     *(router.await_ready for router in routers))

    def stop(self, number: int) -> Fault:
        """SIGTERM. Returns when the router has drained and ended."""
        router = self._site.routers[number]
        status = router.stop()
        assert status == 0, f"{router.name} exited with {status}\n{router.log_text()}"
        return Fault(router.start)

    def pause(self, number: int) -> Fault:
        router = self._site.routers[number]
        router.signal(signal.SIGSTOP)
        return Fault(lambda: router.signal(signal.SIGCONT))

    def replace(self, number: int) -> Fault:
        """A new process takes over with --replace. This has no undo."""
        router = self._site.routers[number]
        old = router.launched()
        self._site.lab.processes.append(old)
        router.start("--replace")
        status = old.wait(STOP_SECONDS)
        assert status == 0, f"the old {router.name} exited with {status}\n{router.log_text()}"
        return Fault()

    def start_without(self, number: int, *networks: str) -> Fault:
        """A router is killed, and starts again while it is cut off from these networks."""
        killed = self.kill(number)
        cut = self.cut(number, *networks)
        killed.undo()
        return cut

    def reconfigure(self, changes: Changes, *numbers: int) -> Fault:
        """These routers reload a changed ini file."""
        def apply(change: Callable[[int, Changes], None]) -> None:
            for number in numbers:
                change(number, changes)
                self._site.routers[number].command("reload")
        apply(self._site.configure)
        return Fault(lambda: apply(self._site.revert))

    def lack_secret(self, number: int, tenant: str = "a") -> Fault:
        """A router has another secret for a tenant than the agents and the other routers."""
        other = self._site.new_secret(f"other{next(self._numbers)}")
        return self.reconfigure({f"tenant {tenant}": {"secret_file": other}}, number)
