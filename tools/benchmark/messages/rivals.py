# SPDX-License-Identifier: BSD-3-Clause
"""Finds the programs and the versions of the systems that Posthaste is compared with."""
from __future__ import annotations

import functools
import json
import pathlib
import re
import shutil
import subprocess
import tomllib
from collections.abc import Callable
from typing import NamedTuple

from benchmark.messages import servers
from benchmark.messages.rows import Row
from lab.laboratory import Laboratory

NAMES = ("nats", "valkey", "zeromq")


class Missing(RuntimeError):
    """A program is not there; the text says how to get it."""


class Rival(NamedTuple):
    title: str
    version: str
    load: pathlib.Path  # the program of its clients
    start: Callable[[Laboratory, Row], servers.Server]


def installed(given: str | None, *usual: str) -> pathlib.Path:
    for name in [given] if given else usual:
        if found := shutil.which(name):
            return pathlib.Path(found).absolute()
    raise Missing(f"{given} is not executable" if given else
                  f"no {' or '.join(usual)}: install the package {usual[-1]}")


def built(program: pathlib.Path, package: str) -> pathlib.Path:
    if not program.is_file():
        raise Missing(f"no {program.name}: install the package {package}, and tools/bench messages "
                      "builds it")
    return program


def nats_library_versions(nats_py: pathlib.Path | None) -> dict[str, str]:
    package = json.loads((pathlib.Path(__file__).parent / "nats_js/package.json").read_bytes())
    versions = {"libnats": subprocess.getoutput("pkg-config --silence-errors --modversion libnats"),
                "nats.js": package["dependencies"]["@nats-io/transport-node"]}
    if nats_py and (project := nats_py.parent / "pyproject.toml").is_file():
        settings = tomllib.loads(project.read_text("utf-8"))
        versions["nats.py"] = settings.get("project", {}).get("version")
    return {name: version for name, version in versions.items() if version}


def find(name: str, given: str | None, load: pathlib.Path) -> Rival:
    """given: the server's program. load: message-load, beside which the others' clients are."""
    if name == "nats":
        server, start = installed(given, "nats-server"), servers.start_nats_servers
    elif name == "valkey":
        server, start = installed(given, "valkey-server", "redis-server"), servers.start_valkey
        load = built(load.with_name("message-load-valkey"), "libhiredis-dev")
    else:
        load = built(load.with_name("message-load-zeromq"), "libzmq3-dev")
        server = built(load.with_name("zeromq-proxy"), "libzmq3-dev")
        start = servers.start_zeromq_proxy
    said = subprocess.run([server, "--version"], capture_output=True, text=True, check=True,
                          timeout=20).stdout
    if not (found := re.match(r"([\w-]+)\D*(\d+\.\S+)", said)):
        raise RuntimeError(f"{server} --version has printed no name and version")
    return Rival(found[1], found[2], load, functools.partial(start, server))
