# SPDX-License-Identifier: BSD-3-Clause
"""A Debian in a folder, booted by systemd-nspawn in a network namespace of the laboratory."""
from __future__ import annotations

import os
import pathlib
import subprocess

from lab.laboratory import Laboratory
from lab.namespaces import run, wait_until

LIFETIME_SECONDS = 1200
VARIABLES = {"PATH": "/usr/sbin:/usr/bin", "DEBIAN_FRONTEND": "noninteractive", "LANG": "C.UTF-8"}


class Container:
    def __init__(self, lab: Laboratory, root: pathlib.Path) -> None:
        self.root = root
        self.space = lab.namespace("debian")
        log = lab.folder / "container.txt"
        with open(log, "wb") as output:
            self.process = lab.spawn([
                "setpriv", "--pdeathsig", "TERM", "timeout", "--foreground", LIFETIME_SECONDS,
                "systemd-nspawn", "--boot", "--directory", root, "--machine", lab.prefix,
                "--register=no", "--link-journal=no", "--console=read-only",
                "--timezone=off",  # else /etc/localtime is a mount, which tzdata cannot replace
                *([] if os.path.exists("/run/systemd/system") else ["--keep-unit"]),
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

    def shell(self, script: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        return run("nsenter", "--target", self.init, "--mount", "--pid", "--net", "--uts", "--ipc",
                   "bash", "-ec", script, check=check, env=VARIABLES, input="", timeout=600)

    def output(self, script: str) -> str:
        return self.shell(script).stdout.strip()

    def service(self, name: str) -> str:
        """A property of the router's service."""
        return self.output(f"systemctl show --value --property {name} posthaste")

    def close(self) -> None:
        self.process.terminate()
        self.process.wait(120)
