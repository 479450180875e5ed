# SPDX-License-Identifier: BSD-3-Clause
"""The router and nats-server on loopback, and the limit of socket buffers."""
from __future__ import annotations

import pathlib
import re
import socket
import subprocess
from collections.abc import Callable
from typing import Any, NamedTuple

from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from lab.router import DRAIN_MS, Router, ini_text
from lab.socket_routers import socket_port

HOST = "127.0.0.1"
LARGE_BUFFER = 4 * 1024 * 1024
DEFAULT_BUFFER = 212_992  # net.core.rmem_max and wmem_max of Linux, unless they are raised
NATS_SETTINGS = f"""listen: "{HOST}:-1"
max_payload: 16MB
max_pending: 1GB
"""


class Server(NamedTuple):
    library: str  # posthaste or nats
    port: int
    pid: int
    environment: dict[str, str]  # of its clients
    await_receivers: Callable[[], object] = lambda: None

    def processor_us(self) -> float:
        return sum(int(path.read_text().split()[0]) for path in
                   pathlib.Path(f"/proc/{self.pid}/task").glob("*/schedstat")) / 1e3


def buffer_limit() -> int:
    """The largest socket buffer that a program without privileges gets."""
    return min(int(pathlib.Path(f"/proc/sys/net/core/{name}").read_text())
               for name in ("rmem_max", "wmem_max"))


def free_udp_port() -> int:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.bind((HOST, 0))
        return int(probe.getsockname()[1])


class DefaultRouter(Router):
    """A router with the defaults of `posthaste --listen`, not the tables and cores of tests."""

    def configure(self, sections: list[tuple[str, dict[str, Any]]]) -> None:
        system = {"name": self.name, "run_dir": self.folder, "drain_ms": DRAIN_MS}
        self.ini.write_text(ini_text([("system", system), *sections]), encoding="utf-8")


def start_router(lab: Laboratory, binary: pathlib.Path, buffer: int) -> Server:
    port = free_udp_port()
    name = f"buffers-{buffer}"
    environment = {"POSTHASTE_SOCKET_BUFFER": str(buffer)}
    router = DefaultRouter(binary, name, lab.folder / name, [
        ("dataplane", {"udp_port": port}),
        ("http", {"listen": "off"}),
        socket_port("local", "edge", [HOST])])
    router.environment = environment
    lab.routers.append(router)
    router.start()

    def await_receivers() -> None:
        wait_until(lambda: router.command("show", "capabilities")["waiting"] == 0, 20.0,
                   "the workers know the providers")
    return Server("posthaste", port, router.launched().pid, environment, await_receivers)


def start_nats_server(lab: Laboratory) -> Server:
    settings = lab.folder / "nats-server.conf"
    settings.write_text(NATS_SETTINGS)
    port, pid = start_nats(lab, ["nats-server", "--config", settings])
    return Server("nats", port, pid, {})


def start_nats(lab: Laboratory, command: list[Any]) -> tuple[int, int]:
    """Waits until nats-server listens. Returns its port and its process id."""
    log = lab.folder / "nats-server.log"
    with open(log, "wb") as output:
        server = lab.spawn(command, output)

    def ready() -> re.Match[str] | None:
        if server.poll() is not None:
            raise RuntimeError(f"nats-server ended\n{log.read_text()}")
        return re.search(r"client connections on \S+:(\d+).*Server is ready", log.read_text(), re.S)
    return int(wait_until(ready, 20.0, "nats-server listens")[1]), server.pid


def nats_version() -> str:
    said = subprocess.run(["nats-server", "--version"], capture_output=True, text=True, check=True)
    return said.stdout.split()[-1].removeprefix("v")
