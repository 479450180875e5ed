# SPDX-License-Identifier: BSD-3-Clause
"""Instances of posthaste-link@.service in a container, and a router that asks for a token."""
from __future__ import annotations

import contextlib
import json
import os
import re
import socket
from collections.abc import Iterator

from appliance.container import Container
from lab.laboratory import Laboratory
from lab.link import ID
from lab.namespaces import wait_until
from lab.socket_routers import socket_port

ROUTER = "192.0.2.1"
FOLDER = "/etc/posthaste-link"


class Unit:
    def __init__(self, debian: Container, unit: str) -> None:
        self.debian, self.unit = debian, unit

    def systemctl(self, words: str) -> str:
        return self.debian.output(f"systemctl {words} {self.unit}")

    def shown(self, name: str) -> str:
        return self.systemctl(f"show --value --property {name}")

    def reloads(self) -> bool:
        return self.debian.shell(f"systemctl reload {self.unit}", check=False).returncode == 0

    def journal(self) -> str:
        return self.debian.output(f"journalctl --sync; journalctl -o cat --unit {self.unit}")

    def await_line(self, pattern: str, times: int = 1) -> list[str]:
        """All matches in the journal, once there are that many."""
        wait_until(lambda: len(re.findall(pattern, self.journal(), flags=re.M)) >= times, 60,
                   lambda: f"{pattern!r} from {self.unit}\n{self.journal()}", pause=0.1)
        return re.findall(pattern, self.journal(), flags=re.M)


class Instance(Unit):
    def __init__(self, debian: Container, name: str) -> None:
        super().__init__(debian, f"posthaste-link@{name}")
        self.key = debian.root / f"var/lib/private/posthaste-link/{name}/key.pem"

    def ids(self, starts: int = 1) -> list[str]:
        """The id of each start."""
        return self.await_line(rf"^posthaste-link: (?:offering|listening) .* as ({ID})", starts)


class LinkServices:
    def __init__(self, lab: Laboratory, debian: Container) -> None:
        self.debian = debian
        self.folder = debian.root / FOLDER[1:]
        self.instances: list[Instance] = []
        self.secret = lab.folder / "tenant.secret"
        self.secret.touch(0o600)
        self.secret.write_text(os.urandom(32).hex())
        debian.space.address("lo", f"{ROUTER}/32")
        self.router = lab.router("links", [
            ("http", {"listen": "127.0.0.1:9748"}),
            socket_port("local", "edge", [ROUTER], identity="token"),
            ("tenant team", {"secret_file": self.secret})], debian.space)
        self.router.start()

    def configure(self, name: str, settings: str) -> Instance:
        for suffix, text in (("conf", settings), ("secret", self.secret.read_text())):
            (self.folder / f"{name}.{suffix}").touch(0o600)
            (self.folder / f"{name}.{suffix}").write_text(f"{text}\n")
        self.instances.append(Instance(self.debian, name))
        return self.instances[-1]

    def start(self, name: str, arguments: str, *variables: str) -> Instance:
        instance = self.configure(name, "\n".join([f"ARGUMENTS=--router {ROUTER} {arguments}",
                                                   *variables]))
        instance.systemctl("start")
        return instance

    def list_ids(self, file: str, *ids: str) -> None:
        (self.folder / file).write_text("".join(f"{line}\n" for line in ids))
        (self.folder / file).chmod(0o644)

    @contextlib.contextmanager
    def connection(self, port: int) -> Iterator[socket.socket]:
        with self.debian.space.socket(socket.AF_INET, socket.SOCK_STREAM) as stream:
            stream.settimeout(60)
            stream.connect(("127.0.0.1", port))
            yield stream

    def close(self) -> None:
        for instance in self.instances:
            instance.systemctl("disable --now")
            print(instance.journal())
        self.debian.shell(f"rm -f {FOLDER}/*.key; journalctl --rotate; journalctl --vacuum-size=1")
        self.router.stop()
        self.debian.space.ip("address", "del", f"{ROUTER}/32", "dev", "lo")


def call_echo(stream: socket.socket, message: str) -> str:
    """The answer of server-everything's tool."""
    call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call",
            "params": {"name": "echo", "arguments": {"message": message}}}
    stream.sendall(f"{json.dumps(call)}\n".encode())
    with stream.makefile() as answers:
        return str(json.loads(answers.readline())["result"]["content"][0]["text"])
