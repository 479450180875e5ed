# SPDX-License-Identifier: BSD-3-Clause
"""One posthaste-gate process, and certificates for it."""
from __future__ import annotations

import http.client
import ipaddress
import json
import pathlib
import socket
from typing import Any, NamedTuple

from .laboratory import Laboratory, program
from .link import Link
from .metrics import sum_of
from .namespaces import Namespace, run
from .timing import HANG_SECONDS

NEW_KEY = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc"
VALID_DAYS = 10_000


class Certificate(NamedTuple):
    file: pathlib.Path
    key: pathlib.Path


class Authority:
    """Signs certificates. `file` has its own. With a `parent`, it is an intermediate CA."""
    file: pathlib.Path
    key: pathlib.Path

    def __init__(self, folder: pathlib.Path, name: str = "authority",
                 parent: Authority | None = None) -> None:
        self.folder, self.name = folder, name
        signer = ("-CA", parent.file, "-CAkey", parent.key) if parent else ()
        # Python 3.13 rejects a CA without this extension.
        self.file, self.key = self._make(name, "-addext", "keyUsage=critical,keyCertSign,cRLSign",
                                         *signer)

    def _make(self, name: str, *words: object) -> Certificate:
        made = Certificate(self.folder / f"{name}.pem", self.folder / f"{name}.key")
        # Under `enter date`, a program with an environment of its own still sees the real date.
        run("env", "-uLD_PRELOAD",
            "openssl", "req", "-x509", *NEW_KEY, "-days", VALID_DAYS, "-subj", f"/CN={name}",
            "-out", made.file, "-keyout", made.key, *words)
        return made

    def issue(self, name: str = "gate", *hosts: str) -> Certificate:
        """For these names and addresses; by default those of loopback."""
        def entry(host: str) -> str:
            try:
                return f"IP:{ipaddress.ip_address(host)}"
            except ValueError:
                return f"DNS:{host}"
        names = ",".join(map(entry, hosts or ("localhost", "127.0.0.1", "::1")))
        return self._make(name, "-CA", self.file, "-CAkey", self.key, "-addext",
                          f"subjectAltName={names}", "-addext", "basicConstraints=CA:FALSE")


class Gate(Link):
    """Starts `posthaste-gate WORDS`, and returns when it listens. Without a certificate it is
    plain. `port` 0 takes a free one."""

    PREFIX = "posthaste-gate: "

    def __init__(self, lab: Laboratory, *words: object, certificate: Certificate | None = None,
                 host: str = "127.0.0.1", port: int = 0, space: Namespace | None = None,
                 **options: Any) -> None:
        files = ("--cert", certificate.file, "--key", certificate.key) if certificate else ()
        super().__init__(lab, "--listen", f"{host}:{port}", *files, *words, space=space,
                         binary=program(lab.build, "gate/posthaste-gate"), **options)
        self.space = space
        self.port = int(self.await_line(r"^listening on \S+:(\d+)$")[1])
        self.http_port = int(self.await_line(r"^metrics are at \S+:(\d+)/")[1])
        self.url = f"{'wss' if certificate else 'ws'}://{host or '127.0.0.1'}:{self.port}"

    def get(self, path: str, **headers: str) -> tuple[int, str]:
        """The status and the body from its HTTP port."""
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port)
        connection.sock = self.space.socket(socket.AF_INET, socket.SOCK_STREAM) if self.space \
            else socket.socket()
        try:
            connection.sock.settimeout(HANG_SECONDS)
            connection.sock.connect(("127.0.0.1", self.http_port))
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def metric(self, name: str, label: str = "") -> float:
        """The sum of the samples of posthaste_gate_NAME that have this value in a label."""
        return sum_of(self.get("/metrics")[1], f"gate_{name}", label)

    def connections(self) -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = json.loads(self.get("/connections")[1])
        return found
