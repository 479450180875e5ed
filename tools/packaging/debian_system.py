# SPDX-License-Identifier: BSD-3-Clause
"""Installs a small Debian 12 into a folder, from the mirrors that this machine uses."""
from __future__ import annotations

import os
import pathlib
import shlex
from collections.abc import Sequence

from build_steps import Failed, run

SUITE = "bookworm"


def machine_mirrors(components: str = "main") -> list[str]:
    """Lines for sources.list: Debian and its updates, as apt has them here."""
    listed = run("apt-get", "indextargets", "--format", "$(CODENAME) $(REPO_URI)",
                 "Origin: Debian", "Component: main", "Identifier: Packages")
    mirrors = {suite: f"deb {address} {suite} {components}"
               for suite, _, address in (line.partition(" ") for line in listed.splitlines())
               if suite in (SUITE, f"{SUITE}-updates", f"{SUITE}-security")}
    if SUITE not in mirrors:
        raise Failed("apt knows no mirror of Debian 12; run apt-get update, or give --mirror")
    return list(mirrors.values())


def proxy_variables() -> dict[str, str]:
    """The proxies of apt as variables, so that no file of the new system names them."""
    told = run("apt-config", "shell", "http_proxy", "Acquire::http::Proxy",
               "https_proxy", "Acquire::https::Proxy")
    return {name: value for name, _, value in (word.partition("=") for word in shlex.split(told))
            if "://" in value}


def install_debian(root: pathlib.Path, packages: Sequence[str], mirrors: Sequence[str] = (),
                   options: Sequence[str] = ()) -> None:
    firmware = any(package.startswith("firmware-") for package in packages)
    components = "main non-free-firmware" if firmware else "main"
    # Mounts and processes end with these namespaces, also if the installation is interrupted.
    run("unshare", "--mount", "--pid", "--kill-child", "--mount-proc",
        "mmdebstrap", "--mode=root", "--variant=apt", "--architectures=amd64",
        *(f"--include={package}" for package in packages), *options,
        f"--components={components}", SUITE, root, *(mirrors or machine_mirrors(components)),
        env={**proxy_variables(), **os.environ, "DPKG_FORCE": "unsafe-io"})
