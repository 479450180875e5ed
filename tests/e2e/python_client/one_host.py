# SPDX-License-Identifier: BSD-3-Clause
"""A host for Python programs, with a router that has tenants on its loopback."""
from lab.socket_routers import socket_port
from testkit.hosts import TwoHosts


class OneHost(TwoHosts):
    """Programs run on the host "a". Each tenant accepts messages only from itself."""

    def __init__(self, lab, build, secrets):  # pylint: disable=super-init-not-called
        self.lab, self.library, self.secrets = lab, build / "tools/client/c", secrets
        self.space = lab.namespace("host")
        self.space.ip("link", "set", "lo", "up")
        self.hosts, self.addresses = {"a": self.space}, {"a": "127.0.0.1"}
        sections = [socket_port("local", "edge", ["127.0.0.1"], identity="token",
                                source_check="tag")]
        for tenant, secret in secrets.items():
            (file := lab.folder / tenant).touch(0o600)
            file.write_text(secret)
            sections.append((f"tenant {tenant}", {"secret_file": file, "accept_from": tenant}))
        self.router = lab.router("router", sections, self.space).start()
