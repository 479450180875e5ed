# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-gate.service in a container, before a router on its loopback."""
from __future__ import annotations

import socket
import ssl

from appliance.container import Container
from appliance.link_services import Unit
from lab.gate import Authority
from lab.laboratory import Laboratory
from lab.socket_routers import socket_port


class GateService(Unit):
    def __init__(self, lab: Laboratory, debian: Container) -> None:
        super().__init__(debian, "posthaste-gate")
        self.settings = debian.root / "etc/posthaste-gate/gate.conf"
        self.installed = self.settings.read_text()
        self.authority = Authority(debian.root)
        self.router = lab.router("gated", [("http", {"listen": "127.0.0.1:9749"}),
                                           socket_port("local", "edge", ["127.0.0.1"])],
                                 debian.space).start()

    def issue(self) -> bytes:
        """Makes /gate.pem and /gate.key, and returns the certificate as a client sees it."""
        return ssl.PEM_cert_to_DER_cert(self.authority.issue().file.read_text())

    def certificate(self) -> bytes | None:
        """The one that the gate shows now."""
        context = ssl.create_default_context(cafile=self.authority.file)
        with context.wrap_socket(self.debian.space.socket(socket.AF_INET, socket.SOCK_STREAM),
                                 server_hostname="localhost") as stream:
            stream.connect(("127.0.0.1", 4748))
            return stream.getpeercert(binary_form=True)

    def close(self) -> None:
        self.systemctl("disable --now")
        print(self.journal())
        self.settings.write_text(self.installed)
        self.debian.shell("rm -f /etc/posthaste-gate/gate.{pem,key}; "
                          "journalctl --rotate; journalctl --vacuum-size=1")
        self.router.stop()
