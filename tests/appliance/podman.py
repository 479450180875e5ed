# SPDX-License-Identifier: BSD-3-Clause
"""A Podman of its own: images, networks, mounts and processes end with the laboratory."""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import resource
import subprocess
from typing import Any

from lab.laboratory import Laboratory
from lab.namespaces import run, wait_until

# The namespace has no way to other networks, so nothing is pulled, and no name server is asked.
HOLD = """mount -t tmpfs none /run
mount -t tmpfs none /dev/shm
mount -t tmpfs none /var/lib/containers
mount --bind "$1/resolv.conf" /etc/resolv.conf
touch "$1/held"
exec catatonit -P"""


def own_limit(name: str, kind: int) -> str:
    """Podman's default is above the limits of many machines, and only some roots may raise them."""
    most = resource.getrlimit(kind)[1]
    most = 65_536 if most == resource.RLIM_INFINITY else min(most, 65_536)
    return f"{name}={most}:{most}"


class Podman:
    def __init__(self, lab: Laboratory) -> None:
        self.folder = lab.folder / "podman"
        self.folder.mkdir()
        self.space = lab.namespace("podman")
        limits = [own_limit("nofile", resource.RLIMIT_NOFILE),
                  own_limit("nproc", resource.RLIMIT_NPROC)]
        self.write("resolv.conf", "nameserver 127.0.0.1\n")
        self.write("storage.conf", '[storage]\ndriver = "overlay"\nrunroot = "/run/containers"\n'
                   f'graphroot = "{self.folder}/storage"\n')
        self.write("containers.conf", f"[containers]\ndefault_ulimits = {json.dumps(limits)}\n"
                   '[network]\nnetwork_backend = "netavark"\n'
                   f'network_config_dir = "{self.folder}/networks"\n'
                   '[engine]\nruntime = "runc"\ncgroup_manager = "cgroupfs"\n'
                   'events_logger = "file"\n')
        self.environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": str(self.folder),
                            "POSTHASTE_LIBRARY": os.environ["POSTHASTE_LIBRARY"],
                            "CONTAINERS_CONF": str(self.folder / "containers.conf"),
                            "CONTAINERS_STORAGE_CONF": str(self.folder / "storage.conf")}
        os.makedirs("/var/lib/containers", exist_ok=True)
        self.holder = lab.spawn(["nsenter", f"--net=/run/netns/{self.space.name}", "unshare",
                                 "--mount", "--pid", "--kill-child", "--mount-proc",
                                 "sh", "-ec", HOLD, "sh", self.folder], None)
        wait_until((self.folder / "held").exists, 30.0, "namespaces for Podman")
        children = pathlib.Path(f"/proc/{self.holder.pid}/task/{self.holder.pid}/children")
        self.init = children.read_text().split()[0]
        lab.closing.append(self)

    def write(self, name: str, text: str) -> pathlib.Path:
        (self.folder / name).write_text(text)
        return self.folder / name

    def command(self, *command: object, cwd: object = None) -> list[str]:
        """The words that run a command on the machine as Podman sees it."""
        return ["nsenter", f"--target={self.init}", "--net", "--mount", "--pid",
                "env", f"--chdir={cwd or self.folder}", *map(str, command)]

    def beside(self, *command: object, **options: Any) -> subprocess.CompletedProcess[str]:
        return run(*self.command(*command, cwd=options.pop("cwd", None)),
                   env=self.environment, timeout=300, **options)

    def __call__(self, *arguments: object, **options: Any) -> str:
        return self.beside("podman", *arguments, **options).stdout.strip()

    def inspect(self, container: str) -> dict[str, Any]:
        return json.loads(self("container", "inspect", container))[0]

    def address(self, container: str) -> str:
        network, = self.inspect(container)["NetworkSettings"]["Networks"].values()
        return network["IPAddress"]

    def log(self, container: str) -> str:
        shown = self.beside("podman", "logs", container)
        return shown.stdout + shown.stderr

    def clear(self) -> None:
        self("pod", "rm", "--all", "--force", "--time=0")
        self("rm", "--all", "--force", "--time=0")

    def close(self) -> None:
        self.clear()
        self.holder.kill()
        self.holder.wait()
        for group in pathlib.Path("/sys/fs/cgroup").glob("*/libpod_parent"):
            for folder, _, _ in os.walk(group, topdown=False):
                with contextlib.suppress(OSError):  # another Podman uses it
                    os.rmdir(folder)
