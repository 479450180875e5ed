# SPDX-License-Identifier: BSD-3-Clause
"""Installs a small Debian into a folder, from the mirrors that this machine uses."""
from __future__ import annotations

import os
import pathlib
import platform
import shlex
from collections.abc import Sequence

from build_steps import Failed, run

# The releases that tools/test can run in a chroot. All else asks the machine for its release.
RELEASES = {"debian12": "bookworm", "debian13": "trixie", "debian-testing": "testing"}


def machine_suite() -> str:
    """The code name of this machine's release. Packages and images are made for the same one,
    since the programs need the libraries that they were linked with."""
    if suite := platform.freedesktop_os_release().get("VERSION_CODENAME"):
        return suite
    raise Failed("/etc/os-release has no VERSION_CODENAME; this needs a release of Debian")


def machine_mirrors(components: str = "main", suite: str | None = None) -> list[str]:
    """Lines for sources.list: a release and its updates, from where apt gets those of this
    machine."""
    own = machine_suite()
    listed = run("apt-get", "indextargets", "--format", "$(CODENAME) $(REPO_URI)",
                 "Origin: Debian", "Component: main", "Identifier: Packages")
    addresses = dict(line.split(" ", 1) for line in listed.splitlines())
    if own not in addresses:
        raise Failed(f"apt knows no mirror of Debian {own}; run apt-get update, or give "
                     "tools/image a --mirror")
    return [f"deb {addresses[own + part]} {suite or own}{part} {components}"
            for part in ("", "-updates", "-security") if own + part in addresses]


def proxy_variables() -> dict[str, str]:
    """The proxies of apt as variables, so that no file of the new system names them."""
    told = run("apt-config", "shell", "http_proxy", "Acquire::http::Proxy",
               "https_proxy", "Acquire::https::Proxy")
    return {name: value for name, _, value in (word.partition("=") for word in shlex.split(told))
            if "://" in value}


def install_debian(root: pathlib.Path, packages: Sequence[str], mirrors: Sequence[str] = (),
                   options: Sequence[str] = (), suite: str | None = None) -> None:
    """Installs the release `suite`, by default that of this machine."""
    firmware = any(package.startswith("firmware-") for package in packages)
    components = "main non-free-firmware" if firmware else "main"
    # Mounts and processes end with these namespaces, also if the installation is interrupted.
    run("unshare", "--mount", "--pid", "--kill-child", "--mount-proc",
        "mmdebstrap", "--mode=root", "--variant=apt", "--architectures=amd64",
        *(f"--include={package}" for package in packages), *options,
        f"--components={components}", suite or machine_suite(), root,
        *(mirrors or machine_mirrors(components, suite)),
        env={**proxy_variables(), **os.environ, "DPKG_FORCE": "unsafe-io"})
