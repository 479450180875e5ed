# SPDX-License-Identifier: BSD-3-Clause
"""A router with its defaults, and three hosts for programs that posthaste-link carries:

    callers -- router -- open
                      -- gateway (NAT) -- hidden

`callers` also has a veth pair to each provider, for comparisons without Posthaste."""
from __future__ import annotations

from typing import NamedTuple

from .laboratory import Laboratory, behind_nat, port, program
from .link import ID, PATIENCE_SECONDS, Link, await_offers, key_id, link_program
from .listening import ListeningRouter
from .namespaces import Namespace, link, wait_until
from .router import Router

ROUTER_PORT = 4747
# In place of the laboratory's small settings. The router still runs without hugepages, and its
# threads may share a core.
DEFAULTS = [("system", {"drain_ms": 2000}), ("agents", {"agents_max": 100_000}),
            ("dataplane", {"rx_descriptors": 512, "tx_descriptors": 512})]
CHOICES_MAX = 40  # all go to the same one of two providers once in 500 billion runs


class Host(NamedTuple):
    space: Namespace
    router: str  # the address at which the host reaches the router
    direct: str = ""  # the address at which `callers` reaches the host without the router


class Program:
    """Any program on a host, with its output in a file. The laboratory kills it at its end."""

    def __init__(self, lab: Laboratory, space: Namespace, *command: object) -> None:
        self.space = space
        self.log = lab.folder / f"program{len(lab.processes)}.log"
        with open(self.log, "ab") as log:
            self.process = lab.spawn(space.command(*command), log)

    def text(self) -> str:
        return str(self.log.read_text(errors="replace"))

    def await_text(self, text: str, times: int = 1) -> None:
        wait_until(lambda: self.text().count(text) >= times, PATIENCE_SECONDS,
                   lambda: f"{times} x {text!r} from {self.process.args}\n{self.text()}")

    def listening(self, number: int) -> Program:
        """Waits until a TCP port listens. It makes no connection, which a server might count."""
        def listens() -> bool:
            assert self.process.poll() is None, f"{self.process.args} has exited\n{self.text()}"
            return bool(self.space.run("ss", "-Hltn", f"sport = :{number}").stdout)
        wait_until(listens, what=f"{self.process.args} listens", pause=0.05)
        return self


def listening_router(lab: Laboratory, space: Namespace, address: str, *options: object) -> Router:
    """Its run folder is the laboratory's. In a shared one it would find the agents of an earlier
    router, since Linux uses the numbers of namespaces again."""
    name = f"r{len(lab.routers)}"
    prefix = space.command("env", f"XDG_RUNTIME_DIR={lab.folder}", "unshare", "--mount", "sh",
                           "-ec", 'mount -t tmpfs none /run; exec "$@"', "sh")
    router = ListeningRouter(program(lab.build, "posthaste"), name, lab.folder / name, prefix)
    lab.routers.append(router)
    router.start("--listen", address, *options)
    return router


class LinkSite:
    """`sockets`: the router is an open `posthaste --listen`, instead of one with af_packet ports.
    `idle_sleep_us`: for the latter. With the default of 0, its worker occupies a CPU.

    Providers allow only the key of `callers`, and callers trust only the providers' keys."""

    def __init__(self, lab: Laboratory, sockets: bool = False, idle_sleep_us: int = 0) -> None:
        self.lab = lab
        self._settings = [*DEFAULTS, ("dataplane", {"idle_sleep_us": idle_sleep_us})]
        self.router_space = lab.namespace("r")
        self.router_space.disable_ipv6()
        self.callers, self.open, gateway = (
            self._attach(name, number, sockets)
            for number, name in enumerate(("callers", "open", "gateway")))
        self.open = self._with_direct_link(self.open, 1)
        self.hidden = self._with_direct_link(
            Host(behind_nat(lab, gateway.space), gateway.router), 2)
        self.providers = (self.open, self.hidden)
        self.router = self._start_router([self.callers, self.open, gateway], sockets)
        self.key = lab.folder / "callers.key"
        self.allowed = lab.folder / "allowed.txt"
        self.allowed.write_text(key_id(lab.build, self.key) + "\n")
        self.trusted = lab.folder / "trusted.txt"

    def _attach(self, name: str, number: int, sockets: bool) -> Host:
        host = Host(self.lab.namespace(name), f"10.63.{number}.1")
        link(host.space, "eth0", self.router_space, f"edge{number}")
        host.space.address("eth0", f"10.63.{number}.2/24")
        if sockets:
            self.router_space.address(f"edge{number}", f"{host.router}/24")
        return host

    def _with_direct_link(self, host: Host, number: int) -> Host:
        link(self.callers.space, f"direct{number}", host.space, "direct")
        self.callers.space.address(f"direct{number}", f"10.64.{number}.1/24")
        host.space.address("direct", f"10.64.{number}.2/24")
        return host._replace(direct=f"10.64.{number}.2")

    def _start_router(self, edges: list[Host], sockets: bool) -> Router:
        if not sockets:
            ports = [port(f"edge{number}", "edge", [f"{host.router}/24"])
                     for number, host in enumerate(edges)]
            made: Router = self.lab.router("r", [*ports, *self._settings],
                                           self.router_space).start()
            return made
        return listening_router(self.lab, self.router_space, f":{ROUTER_PORT}", "--allow-anyone")

    def serve(self, number: int, *command: object) -> list[Program]:
        """Starts a server on each provider, and waits until it listens on that port."""
        started = [Program(self.lab, host.space, *command) for host in self.providers]
        return [server.listening(number) for server in started]

    def expose(self, name: str, *target: object, prefer_hidden: bool = False) -> list[Link]:
        """Offers a port or a command on each provider, and waits until the router knows both."""
        offers = (f"{name}@1", f"{name}@2") if prefer_hidden else (name, name)
        ends = [Link(self.lab, "--router", host.router, "expose", offer, "--allow", self.allowed,
                     *target, space=host.space) for host, offer in zip(self.providers, offers)]
        with open(self.trusted, "a", encoding="ascii") as trusted:
            trusted.writelines(f"{end.offering().id}\n" for end in ends)
        await_offers(self.router)
        return ends

    def _connect_words(self, name: str) -> list[object]:
        return ["--router", self.callers.router, "--key-file", self.key,
                "connect", name, "--trust", self.trusted]

    def stdio_command(self, name: str) -> list[str]:
        """The command for the configuration of an MCP client on `callers`."""
        return [str(word) for word in (link_program(self.lab.build), *self._connect_words(name))]

    def connect(self, name: str, number: int = 0, space: Namespace | None = None) -> Link:
        """A listener on loopback of `callers`, or of a host behind it."""
        return Link(self.lab, *self._connect_words(name), "--listen", number,
                    space=space or self.callers.space).listening()

    def connect_to(self, provider: Link, name: str, number: int = 0,
                   space: Namespace | None = None) -> Link:
        """A listener that has chosen this provider, although it trusts both."""
        for _ in range(CHOICES_MAX):
            end = self.connect(name, number, space)
            with (space or self.callers.space).socket() as first:
                first.connect(("127.0.0.1", end.port))
                if end.await_line(rf"^connected to ({ID})")[1] == provider.id:
                    return end
            end.stop()
        raise AssertionError(f"none of {CHOICES_MAX} callers chose {provider.id} for {name}")
