# SPDX-License-Identifier: BSD-3-Clause
"""Two routers behind one service address, with the BIRD files of configs/bird/.

    host -- switch (Linux and BIRD) == two uplinks each == r1, r2 (Posthaste and BIRD)

A fabric and a management network join the routers. The kernel of a router takes nothing from its
uplinks, as if DPDK owned the cards.
"""
from __future__ import annotations

import contextlib
import json
import threading
from collections.abc import Iterator, Mapping
from typing import Any

from . import clock
from .laboratory import ROOT, Laboratory, port
from .namespaces import Namespace, link, run, wait_until
from .router import Router
from .site import DRAIN_MS
from .site_agent import SiteAgent
from .switch import Switch

import posthaste

SERVICE, SERVICE6 = "10.255.0.1", "2001:db8:ff::1"
HOST, HOST6 = "10.8.0.2", "2001:db8:8::2"
BIRD_FILES = ROOT / "configs" / "bird"
UPLINKS = (0, 1)
SECONDS = 60.0  # for all that takes a few on an idle machine


def uplink_ends(number: int, uplink: int) -> dict[str, tuple[str, str]]:
    """The IPv4 and the IPv6 address of both ends of a router's uplink."""
    prefix6 = "2001:db8:1:1::a" if uplink else "2001:db8:1::a"
    return {end: (f"10.1.{uplink}.{last}", f"{prefix6}{last}")
            for end, last in (("switch", 2 * number - 2), ("router", 2 * number - 1))}


class Bird:
    """BIRD with a file of configs/bird/, in which some words are replaced."""

    def __init__(self, lab: Laboratory, space: Namespace, file: str,
                 changes: Mapping[str, str]) -> None:
        text = (BIRD_FILES / file).read_text()
        for old, new in {"log syslog": "log stderr", "/usr/share/posthaste/bird": str(BIRD_FILES),
                         **changes}.items():
            text = text.replace(old, new)
        base = lab.folder / f"bird-{space.name}"
        base.with_suffix(".conf").write_text(text)
        self.socket, self.log = base.with_suffix(".ctl"), base.with_suffix(".log")
        with open(self.log, "wb") as log:
            self.process = lab.spawn(space.command(
                "bird", "-f", "-c", base.with_suffix(".conf"), "-s", self.socket), log)

    def ask(self, *words: str) -> str:
        return str(run("birdc", "-s", self.socket, *words, check=False).stdout)


class RoutedSite:
    """`bfd_ms` replaces the interval of BFD, and lengthens BGP's hold time with it."""

    def __init__(self, lab: Laboratory, bfd_ms: int | None = None) -> None:
        self.lab = lab
        self.switch = lab.namespace("tor")
        self.switch.sysctl(
            net__ipv4__ip_forward=1, net__ipv6__conf__all__forwarding=1,
            net__ipv4__fib_multipath_hash_policy=1, net__ipv6__fib_multipath_hash_policy=1,
            net__ipv6__conf__default__accept_dad=0, net__ipv6__conf__all__keep_addr_on_down=1,
            net__ipv4__conf__all__rp_filter=0,
            net__ipv4__conf__default__rp_filter=0)
        self.host = lab.namespace("host")
        link(self.host, "eth0", self.switch, "host")
        self.host.address("eth0", f"{HOST}/24", f"{HOST6}/64")
        self.switch.address("host", "10.8.0.1/24", "2001:db8:8::1/64")
        for gateway in ("10.8.0.1", "2001:db8:8::1"):
            self.host.ip("route", "add", "default", "via", gateway)
        self.bridges = Switch(lab, ("fabric", "mgmt"))
        self.routers = {number: self._make_router(number) for number in (1, 2)}
        timers = {} if bfd_ms is None else {"300 ms": f"{bfd_ms} ms"}
        self.switch_bird = Bird(lab, self.switch, "switch.conf", timers)
        self.birds = {number: self._start_bird(number, timers) for number in self.routers}

    def _make_router(self, number: int) -> Router:
        space = self.lab.namespace(f"r{number}")
        for uplink in UPLINKS:
            name = f"up{uplink}"
            link(space, name, self.switch, f"r{number}{name}")
            space.ip("link", "set", "dev", name, "arp", "off")
            space.sysctl(**{f"net__ipv6__conf__{name}__disable_ipv6": 1})
            ipv4, ipv6 = uplink_ends(number, uplink)["switch"]
            self.switch.address(f"r{number}{name}", f"{ipv4}/31", f"{ipv6}/127")
        for network in ("fabric", "mgmt"):
            self.bridges.plug(space, network, network, f"{network[0]}{number}")
            space.sysctl(**{f"net__ipv6__conf__{network}__disable_ipv6": 1})
        space.address("mgmt", f"10.9.0.{number}/24")
        router: Router = self.lab.router(f"r{number}", self.sections(number), space)
        return router

    @staticmethod
    def sections(number: int) -> list[tuple[str, dict[str, Any]]]:
        uplinks = []
        for uplink in UPLINKS:
            ends = uplink_ends(number, uplink)
            ipv4, ipv6 = ends["router"]
            uplinks.append(port(
                f"up{uplink}", "edge",
                [f"{ipv4}/31", f"{ipv6}/127", f"{SERVICE}/32", f"{SERVICE6}/128"],
                gateway=ends["switch"][0], gateway6=ends["switch"][1],
                mac=f"02:00:00:00:0{number}:0{uplink}", kernel_interface=f"bgp{uplink}"))
        return [("system", {"drain_ms": DRAIN_MS}), *uplinks,
                port("fabric", "fabric", [f"10.0.0.{number}/24"]),
                ("cluster", {"address": f"10.9.0.{number}", "seeds": f"10.9.0.{3 - number}",
                             "claims_max": 1024}),
                ("agents", {"agents_max": 2000})]

    def _start_bird(self, number: int, timers: Mapping[str, str]) -> Bird:
        changes = {"router id 10.1.0.1": f"router id {uplink_ends(number, 0)['router'][0]}"}
        for uplink in UPLINKS:
            for first, own in zip(uplink_ends(1, uplink)["switch"],
                                  uplink_ends(number, uplink)["switch"]):
                changes[f"neighbor {first} as SWITCH_AS;"] = f"neighbor {own} as SWITCH_AS;" + (
                    " hold time 30;" if timers else "")
        return Bird(self.lab, self.routers[number].namespace, "bird.conf", {**changes, **timers})

    def start(self) -> RoutedSite:
        for router in self.routers.values():
            router.launch()
        for router in self.routers.values():
            router.await_ready()
        self.await_routes(1, 2)
        return self

    def next_hops(self) -> set[str]:
        """Where the switch's kernel sends the service addresses."""
        hops: set[str] = set()
        for family, address in (("-4", SERVICE), ("-6", SERVICE6)):
            for route in json.loads(self.switch.ip("-j", family, "route", "show", address).stdout):
                hops |= {hop["gateway"] for hop in route.get("nexthops", [route])
                         if "gateway" in hop}
        return hops

    def await_routes(self, *numbers: int) -> None:
        """Until the switch uses and watches all uplinks of these routers, and no others."""
        wanted = {address for number in numbers for uplink in UPLINKS
                  for address in uplink_ends(number, uplink)["router"]}
        wait_until(lambda: self.next_hops() == wanted, SECONDS,
                   lambda: f"routes to {numbers}, not {sorted(self.next_hops())}:\n"
                   f"{self.switch_bird.ask('show', 'protocols')}", 0.1)

        def watched() -> set[str]:
            rows = self.switch_bird.ask("show", "bfd", "sessions").splitlines()
            return {row.split()[0] for row in rows if " Up " in row}
        wait_until(lambda: watched() >= wanted, SECONDS,
                   lambda: f"BFD with {sorted(wanted - watched())}", 0.1)

    def agent(self, address: str = SERVICE, **options: Any) -> SiteAgent:
        """An open agent of the Python package. The laboratory closes it."""
        made = SiteAgent(address, **options)
        with self.host.entered():
            made.open(SECONDS)
        closing = contextlib.ExitStack()
        closing.callback(made.abandon)
        self.lab.closing.append(closing)
        return made

    def agent_at(self, number: int, address: str = SERVICE) -> SiteAgent:
        """An agent that the switch leads to the first uplink of this router."""
        for _ in range(200):
            made = self.agent(address)
            if self.routers[number].agents().get(str(made.id), {}).get("port") == "up0":
                return made
            made.close()
        raise AssertionError(f"the switch leads no agent to router {number}")


@contextlib.contextmanager
def answers_timed(asker: SiteAgent, capability: str) -> Iterator[list[float]]:
    """Within it, a thread sends a request every 20 ms. The list gets the times of the answers."""
    times: list[float] = []
    ended = threading.Event()

    def ask() -> None:
        while not ended.wait(0.02):
            with contextlib.suppress(posthaste.PosthasteError):
                asker.request(capability, b"x", timeout=10.0)
                times.append(clock.now())
    thread = threading.Thread(target=ask, daemon=True)
    thread.start()
    try:
        yield times
    finally:
        ended.set()
        thread.join()
