# SPDX-License-Identifier: BSD-3-Clause
"""Starts the routers and the other systems' servers."""
from __future__ import annotations

import contextlib
import functools
import http.client
import json
import pathlib
import re
import socket
import tempfile
from collections.abc import Callable
from typing import Any, NamedTuple

from benchmark.common import usage
from benchmark.messages import veth
from benchmark.messages.rows import Row
from lab.clock import REAL_CLOCK
from lab.gate import Authority, Certificate, Gate
from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from lab.open_values import with_open_values
from lab.router import DRAIN_MS, Router, ini_text
from lab.socket_routers import Section, socket_port

HOST = "127.0.0.1"
LARGE_BUFFER = 4 * 1024 * 1024
DEFAULT_BUFFER = 212_992  # net.core.rmem_max and wmem_max of Linux, unless they are raised
SETTLE_SECONDS = 3.0  # a new router's settling period of 2.5 s, with a margin
# No server may drop the messages of a slow receiver.
NATS_SETTINGS = """listen: "{host}:-1"
max_payload: 16MB
max_pending: 1GB
"""
# A work queue in memory, with one pull consumer for all workers; jetstream.h has the same names.
WORK_QUEUE = {
    "STREAM.CREATE.jobs": {"name": "jobs", "subjects": ["jobs.>"], "storage": "memory",
                           "retention": "workqueue"},
    "CONSUMER.DURABLE.CREATE.jobs.workers": {"stream_name": "jobs", "config": {
        "durable_name": "workers", "ack_policy": "explicit", "mem_storage": True}}}
VALKEY_SETTINGS = ("--bind", HOST, "--save", "", "--client-output-buffer-limit", "pubsub 0 0 0")


class Server(NamedTuple):
    """One process, or a cluster."""
    library: str  # posthaste, nats, nats-single, valkey or zeromq
    senders_port: int
    receivers_port: int
    pids: list[int]
    environment: dict[str, str] = {}  # of its clients
    # Waits until senders can reach so many providers of this name.
    await_receivers: Callable[[str, int], object] = lambda name, count: None
    host: str = HOST  # a URL, if there is TLS
    # Sends SIGKILL, calls its argument, and starts the process again.
    restart: Callable[[Callable[[], object]], object] = lambda meanwhile: None

    def processor_us(self) -> float:
        return sum(map(usage.cpu_ns, self.pids)) / 1e3

    def resident_bytes(self) -> int:
        return sum(map(usage.resident_bytes, self.pids))


def host_of(row: Row) -> str:
    return veth.SERVER if row.veth else HOST


def buffer_limit() -> int:
    """The largest socket buffer that a program without privileges gets."""
    return min(int(pathlib.Path(f"/proc/sys/net/core/{name}").read_text())
               for name in ("rmem_max", "wmem_max"))


def free_ports(count: int) -> list[int]:
    """Different ports that are free for both TCP and UDP."""
    ports: list[int] = []
    with contextlib.ExitStack() as probes:
        while len(ports) < count:
            tcp, udp = (probes.enter_context(socket.socket(socket.AF_INET, kind))
                        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM))
            tcp.bind((HOST, 0))
            with contextlib.suppress(OSError):
                udp.bind(tcp.getsockname())
                ports.append(tcp.getsockname()[1])
    return ports


class DefaultRouter(Router):
    """A router with the defaults of `posthaste --listen`, not the tables and cores of tests. It
    admits anyone unless its sections say otherwise."""

    def configure(self, sections: list[tuple[str, dict[str, Any]]]) -> None:
        system = {"name": self.name, "run_dir": self.folder, "drain_ms": DRAIN_MS}
        opened = with_open_values(sections, self.binary)
        self.ini.write_text(ini_text([("system", system), *opened]), encoding="utf-8")


def start_routers(lab: Laboratory, binary: pathlib.Path, buffer: int, row: Row,
                  settle_seconds: float) -> Server:
    """Its await_receivers() also waits until `settle_seconds` after the last start of a router."""
    count = row.servers
    ports = free_ports(4 * count)
    edge, fabric, gossip, routes = (ports[kind::4] for kind in range(4))
    environment = {"POSTHASTE_SOCKET_BUFFER": str(buffer)}
    routers = []
    for number in range(count):
        name = f"buffers-{buffer}-{len(lab.routers)}"
        sections: list[Section] = [("dataplane", {"udp_port": edge[number]}),
                                   ("http", {"listen": "off"}),
                                   socket_port("local", "edge", [host_of(row)])]
        if count > 1:
            sections += [socket_port("fabric", "fabric", [HOST], udp_port=fabric[number]),
                         ("cluster", {"address": HOST, "port": gossip[number],
                                      "route_port": routes[number],
                                      "seeds": f"{HOST}:{gossip[0]}"})]
        router = DefaultRouter(binary, name, lab.folder / name, sections)
        router.environment = environment
        lab.routers.append(router)
        routers.append(router.start())
    wait_until(lambda: all([peer["path"] for peer in router.command("show", "routers")] ==
                           ["up"] * (count - 1) for router in routers), 20.0,
               "the paths between the routers are up")
    started = REAL_CLOCK.now()

    def knows(router: Router, name: str, providers: int) -> bool:
        shown = router.command("show", "capabilities")
        offered = {each["capability"]: each["available"] for each in shown["capabilities"]}
        return shown["waiting"] == 0 and offered.get(name, 0) == providers

    def await_receivers(name: str, providers: int) -> None:
        REAL_CLOCK.let_pass(max(0.0, started + settle_seconds - REAL_CLOCK.now()))
        wait_until(lambda: all(knows(router, name, providers) for router in routers), 20.0,
                   f"the workers know {providers} providers")

    def restart(meanwhile: Callable[[], object]) -> None:
        nonlocal started
        routers[0].kill()
        meanwhile()
        routers[0].start()
        started = REAL_CLOCK.now()

    return Server("posthaste", edge[0], edge[-1], [router.launched().pid for router in routers],
                  environment, await_receivers, host_of(row), restart)


def new_certificate(lab: Laboratory) -> tuple[Certificate, dict[str, str]]:
    """For a server on loopback, and the environment in which its clients verify it."""
    authority = Authority(pathlib.Path(tempfile.mkdtemp(dir=lab.folder)))
    return authority.issue(), {"SSL_CERT_FILE": str(authority.file), "NO_PROXY": HOST,
                               "no_proxy": HOST}


def start_gate(lab: Laboratory, router: Server, row: Row) -> Server:
    certificate, environment = new_certificate(lab)
    port, = free_ports(1)
    start = functools.partial(Gate, lab, "--router", f"{HOST}:{router.senders_port}", "--http",
                              f"{HOST}:0", certificate=certificate, port=port)
    gate = start()

    def restart(meanwhile: Callable[[], object]) -> None:
        nonlocal gate
        gate.kill()
        meanwhile()
        gate = start()

    pids = [] if row.kills else [gate.process.pid, *([] if row.idle else router.pids)]
    return Server("posthaste", port, port, pids, router.environment | environment,
                  router.await_receivers, gate.url,
                  restart if row.kills == "gate" else router.restart)


def start_program(lab: Laboratory, command: list[Any], ready: str) -> tuple[re.Match[str], int]:
    """Waits until the output matches `ready`. Returns the match and the process id."""
    name = pathlib.Path(command[0]).name
    log = lab.folder / f"{name}-{len(lab.processes)}.log"
    with open(log, "wb") as output:
        server = lab.spawn(command, output)

    def found() -> re.Match[str] | None:
        if server.poll() is not None:
            raise RuntimeError(f"{name} ended\n{log.read_text()}")
        return re.search(ready, log.read_text(), re.S)
    return wait_until(found, 20.0, f"{name} listens"), server.pid


def start_nats(lab: Laboratory, command: list[Any]) -> tuple[int, int]:
    """Waits until nats-server listens. Returns its port and its process id."""
    found, pid = start_program(lab, command, r"client connections on \S+:(\d+).*Server is ready")
    return int(found[1]), pid


def create_work_queue(port: int) -> None:
    with socket.create_connection((HOST, port), 20) as connection, connection.makefile() as lines:
        connection.sendall(b'CONNECT {"verbose":false}\r\nSUB result 1\r\n')
        for operation, settings in WORK_QUEUE.items():
            text = json.dumps(settings)
            connection.sendall(f"PUB $JS.API.{operation} result {len(text)}\r\n{text}\r\n".encode())
            result = next((line for line in lines if line.startswith("{")), '{"error": "closed"}')
            if error := json.loads(result).get("error"):
                raise RuntimeError(f"JetStream has refused {operation}: {error}")


def start_nats_servers(program: pathlib.Path, lab: Laboratory, row: Row) -> Server:
    settings = lab.folder / "nats-server.conf"
    settings.write_text(NATS_SETTINGS.format(host=host_of(row)))
    if row.tls:
        certificate, environment = new_certificate(lab)
        port, pid = start_nats(lab, [program, "--config", settings, "--tls", "--tlscert",
                                     certificate.file, "--tlskey", certificate.key])
        return Server("nats", port, port, [pid], environment, host=f"tls://{HOST}")
    if row.servers == 1:
        jetstream = ["--jetstream", "--store_dir", lab.folder] if row.work_ms else []
        port, pid = start_nats(lab, [program, "--config", settings, *jetstream])
        if jetstream:
            create_work_queue(port)
        return Server("nats", port, port, [pid], host=host_of(row))
    monitor, *routes = free_ports(1 + row.servers)
    ports, pids = [], []
    for route in routes:
        more = (["--http_port", str(monitor)] if route == routes[0] else
                ["--routes", f"nats://{HOST}:{routes[0]}"])
        port, pid = start_nats(lab, [program, "--config", settings, "--cluster_name", "bench",
                                     "--cluster", f"nats://{HOST}:{route}", *more])
        ports.append(port)
        pids.append(pid)

    def remote_subscriptions() -> str:
        with contextlib.closing(http.client.HTTPConnection(HOST, monitor, timeout=20)) as first:
            first.request("GET", "/routez?subs=1")
            return first.getresponse().read().decode()

    def await_receivers(name: str, _: int) -> None:
        wait_until(lambda: f'"{name}"' in remote_subscriptions(), 20.0,
                   "the first nats-server knows the subscription")
    return Server("nats", ports[0], ports[-1], pids, {}, await_receivers)


def start_valkey(program: pathlib.Path, lab: Laboratory, row: Row) -> Server:
    port, = free_ports(1)
    pid = start_program(lab, [program, "--port", port, "--dir", lab.folder, *VALKEY_SETTINGS],
                        "Ready to accept connections")[1]
    return Server("valkey", port, port, [pid])


def start_zeromq_proxy(program: pathlib.Path, lab: Laboratory, row: Row) -> Server:
    pattern = "requests" if row.requests else "all" if row.to == "all" else "stream"
    found, pid = start_program(lab, [program, pattern, HOST], r":(\d+)\n.*:(\d+)\n")
    return Server("zeromq", int(found[1]), int(found[2]), [pid])
