# SPDX-License-Identifier: BSD-3-Clause
"""A Debian in a folder, booted by systemd-nspawn in a network namespace of the laboratory."""
from __future__ import annotations

import os
import pathlib
import subprocess

from lab.laboratory import Laboratory
from lab.namespaces import run, wait_until
from lab.switch import Switch

LIFETIME_SECONDS = 1200
VARIABLES = ("PATH=/usr/sbin:/usr/bin", "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive")


def make_cgroups(name: str) -> list[pathlib.Path]:
    """Without systemd on this machine, all containers would share one cgroup for each service, and
    stop each other's processes. So each gets cgroups of its own, below those of this process."""
    made = []
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, own = line.split(":", 2)
        for mount in {"": ("", "unified"), "name=systemd": ("systemd",)}.get(controllers, ()):
            parent = pathlib.Path(f"/sys/fs/cgroup/{mount}{own}")
            if (parent / "cgroup.procs").exists():
                (parent / name).mkdir()
                made.append(parent / name)
    return made


class Container:
    """Its host name is the name of its folder."""

    def __init__(self, lab: Laboratory, root: pathlib.Path) -> None:
        self.root = root
        self.space = lab.namespace(root.name)
        (root / "etc/hostname").write_text(f"{root.name}\n")
        has_systemd = os.path.exists("/run/systemd/system")
        self.cgroups = [] if has_systemd else make_cgroups(self.space.name)
        enter = "".join(f"echo $$ >'{group}/cgroup.procs'; " for group in self.cgroups)
        log = lab.folder / f"{root.name}.txt"
        with open(log, "wb") as output:
            self.process = lab.spawn([
                "setpriv", "--pdeathsig", "TERM", "timeout", "--foreground", LIFETIME_SECONDS,
                "sh", "-ec", f'{enter}exec "$@"', "sh",
                "systemd-nspawn", "--boot", "--directory", root, "--machine", self.space.name,
                "--register=no", "--link-journal=no", "--console=read-only",
                "--timezone=off",  # else /etc/localtime is a mount, which tzdata cannot replace
                *([] if has_systemd else ["--keep-unit"]),
                "--capability=CAP_NET_ADMIN,CAP_IPC_LOCK",
                f"--network-namespace-path=/run/netns/{self.space.name}"], output)
        lab.closing.append(self)
        self.init = wait_until(self._booted_init, 60, log.read_text)
        self.shell("systemctl is-system-running --wait", check=False)

    def _booted_init(self) -> str | None:
        def children(pid: str) -> list[str]:
            return run("pgrep", "--parent", pid, check=False).stdout.split()
        return next((pid for nspawn in children(str(self.process.pid)) for pid in children(nspawn)
                     if pathlib.Path(f"/proc/{pid}/root", "run/systemd/private").exists() and
                     os.path.samefile(f"/proc/{pid}/root", self.root)), None)

    def command(self, *command: str) -> list[str]:
        return ["nsenter", "--target", self.init, "--mount", "--pid", "--net", "--uts", "--ipc",
                "env", "--ignore-environment", *VARIABLES, *command]

    def shell(self, script: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        return run(*self.command("bash", "-ec", script), check=check, input="", timeout=600)

    def output(self, script: str) -> str:
        return self.shell(script).stdout.strip()

    def service(self, name: str) -> str:
        """A property of the router's service."""
        return self.output(f"systemctl show --value --property {name} posthaste")

    def close(self) -> None:
        self.process.terminate()
        self.process.wait(120)
        for group in self.cgroups:
            for folder, _, _ in os.walk(group, topdown=False):
                os.rmdir(folder)


def three_machines(lab: Laboratory, system: pathlib.Path) -> list[Container]:
    """Copies of a system on one switch, at 10.9.0.1 to 10.9.0.3."""
    switch = Switch(lab, ["site"])
    machines = []
    for number in (1, 2, 3):
        run("cp", "--archive", system, lab.folder / f"host{number}")
        machine = Container(lab, lab.folder / f"host{number}")
        switch.plug(machine.space, "eth0", "site", f"port{number}")
        machine.space.address("eth0", f"10.9.0.{number}/24")
        machines.append(machine)
    return machines
