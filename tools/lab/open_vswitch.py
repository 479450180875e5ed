# SPDX-License-Identifier: BSD-3-Clause
"""Open vSwitch with its userspace datapath, in a namespace and with a run directory of its own."""
from __future__ import annotations

import re

from .laboratory import Laboratory
from .namespaces import Namespace, link, wait_until

SCHEMA = "/usr/share/openvswitch/vswitch.ovsschema"
BRIDGE = "br0"


class OpenVSwitch:
    """One bridge. Its end of a cable has a name that is unique in the switch."""

    def __init__(self, lab: Laboratory) -> None:
        self.space = lab.namespace("ovs")
        self.space.disable_ipv6()
        self.folder = lab.folder / "ovs"
        self.folder.mkdir()
        self._env = ["env", *(f"OVS_{name}DIR={self.folder}"
                              for name in ("RUN", "LOG", "DB", "SYSCONF"))]
        self._database = f"unix:{self.folder}/db.sock"
        self._run("ovsdb-tool", "create", self.folder / "conf.db", SCHEMA)
        with open(self.folder / "log", "ab") as log:
            lab.spawn(self.space.command(*self._env, "ovsdb-server", self.folder / "conf.db",
                                         f"--remote=p{self._database}", "-vsyslog:off"), log)
            wait_until((self.folder / "db.sock").exists, 20, "the database of Open vSwitch")
            self.configure("--no-wait", "init")
            self.process = lab.spawn(self.space.command(
                *self._env, "ovs-vswitchd", self._database, "--disable-system", "-vsyslog:off",
                f"--unixctl={self.folder}/switch.sock"), log)
        self.configure("add-br", BRIDGE, "--", "set", "bridge", BRIDGE, "datapath_type=netdev")

    def _run(self, *command: object) -> str:
        return str(self.space.run(*self._env, *command, timeout=60).stdout)

    def configure(self, *arguments: object) -> None:
        self._run("ovs-vsctl", f"--db={self._database}", "--retry", "--timeout=30", *arguments)

    def ask(self, *command: str) -> str:
        return self._run("ovs-appctl", "-t", self.folder / "switch.sock", *command)

    def cable(self, space: Namespace, interface: str, end: str, mtu: int = 1500) -> None:
        link(space, interface, self.space, end, mtu)

    def add_port(self, end: str, vlan: int = 0) -> None:
        """An access port of this VLAN; without one, a trunk of all VLANs."""
        self.configure("add-port", BRIDGE, end, *([f"tag={vlan}"] if vlan else []))

    def add_lacp_group(self, name: str, *ends: str) -> None:
        """A trunk that hashes addresses and ports. It uses a link only while LACP allows that."""
        self.configure("add-bond", BRIDGE, name, *ends, "lacp=active", "bond_mode=balance-tcp",
                       "other_config:lacp-time=fast", "other_config:bond-rebalance-interval=0")

    def enabled_members(self, group: str) -> set[str]:
        return set(re.findall(r"^member (\S+): enabled", self.ask("bond/show", group), re.M))

    def set_link(self, end: str, up: bool) -> None:
        self.space.ip("link", "set", "dev", end, "up" if up else "down")
