# SPDX-License-Identifier: BSD-3-Clause
"""Starts the providers and callers of agents.py and client_agents.cpp, and talks to them."""
from __future__ import annotations

import contextlib
import functools
import json
import os
import pathlib
import select
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import NamedTuple, TypeVar

from benchmark.common import usage
from lab.laboratory import Laboratory
from lab.namespaces import Namespace
from testing import earlier_release

AGENTS = pathlib.Path(__file__).with_name("agents.py")
PYTHON_CLIENTS = ("asyncio", "blocking")
CLIENTS = (*PYTHON_CLIENTS, "C")
START_SECONDS = 60.0
GRACE_SECONDS = 10.0  # beyond the timeout of a request
FOREVER = 1e6
AnyProgram = TypeVar("AnyProgram", bound="Program")


@functools.cache
def built_package(script: pathlib.Path) -> pathlib.Path:
    return pathlib.Path(subprocess.check_output([sys.executable, script], text=True).strip())


class Libraries(NamedTuple):
    """The folders of the Python package and of libposthaste.so."""
    python: pathlib.Path
    c: pathlib.Path
    release: str = ""  # if they come from the history, and not from a checkout

    @classmethod
    def of(cls, checkout: pathlib.Path, build: pathlib.Path | None = None) -> Libraries:
        build = build or checkout / "build-release"
        found = cls((checkout / "tools/client").resolve(), (build / "tools/client/c").resolve())
        for path in (found.python / "posthaste", found.c / "libposthaste.so"):
            if not path.exists():  # the programs would take another one without a word
                raise FileNotFoundError(f"{path} is missing")
        return found

    def javascript(self) -> pathlib.Path:
        """Builds the package for JavaScript, and returns its folder."""
        return (earlier_release.javascript_of(self.release) if self.release else
                built_package(self.python / "javascript/build.py"))

    def environment(self) -> dict[str, str]:
        """The search path alone would skip a library of another ABI version, so it is preloaded.
        The C programs use only functions and constants that both releases have."""
        return {"PYTHONPATH": str(self.python), "LD_LIBRARY_PATH": str(self.c),
                "LD_PRELOAD": f"{os.environ.get('LD_PRELOAD', '')} libposthaste.so",
                "POSTHASTE_LIBRARY": str(self.c / "libposthaste.so")}


@contextlib.contextmanager
def earlier_libraries(name: str) -> Iterator[Libraries]:
    """name: the last release, which is taken from the history, or the folder of a checkout."""
    if name != earlier_release.VERSION:
        yield Libraries.of(pathlib.Path(name))
        return
    with tempfile.TemporaryDirectory(prefix="posthaste-clients-") as folder:
        yield Libraries.of(earlier_release.clients_of(pathlib.Path(folder)))._replace(release=name)


class Result(NamedTuple):
    """Of a round of requests."""
    answered: int
    failed: int
    error: str
    seconds: float
    median: float  # seconds of an answered request

    def failures(self) -> str:
        return f"{self.failed} failed: {self.error}" if self.failed else ""


class Program:
    """A provider or a caller that is registered. Leaving `with` kills it."""

    def __init__(self, lab: Laboratory, host: Namespace, libraries: Libraries, client: str,
                 *words: object, script: pathlib.Path = AGENTS) -> None:
        command = ([str(lab.build / "tools/benchmark/client-agents")] if client == "C" else
                   [sys.executable, "-B", str(script), client])
        self.name = f"the {client} program '{words[0]}'"
        self.process = subprocess.Popen(
            host.command(*command, *words), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            bufsize=0, start_new_session=True,
            env={**os.environ, **libraries.environment()})
        lab.processes.append(self.process)
        self._patience = 0.0
        self.line(START_SECONDS)

    def __enter__(self: AnyProgram) -> AnyProgram:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.communicate()

    def prints_within(self, seconds: float) -> bool:
        """True at once if it prints a line or ends."""
        assert self.process.stdout is not None
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def line(self, seconds: float) -> bytes:
        assert self.process.stdout is not None
        if not self.prints_within(seconds):
            raise TimeoutError(f"{self.name} printed nothing for {seconds:.0f} s")
        if not (line := self.process.stdout.readline()):
            raise RuntimeError(f"{self.name} exited with status {self.process.wait()}")
        return line

    def cpu_seconds(self) -> float:
        """Of all its threads, in the kernel too."""
        return time.clock_gettime(~self.process.pid << 3 | 2)  # as clock_getcpuclockid() makes it

    def memory(self) -> int:
        """Resident bytes."""
        return usage.resident_bytes(self.process.pid)

    def peak_memory(self) -> int:
        return usage.peak_resident_bytes(self.process.pid)

    def descriptors(self) -> int:
        return len(os.listdir(f"/proc/{self.process.pid}/fd"))

    def threads(self) -> int:
        return len(os.listdir(f"/proc/{self.process.pid}/task"))

    def begin(self, requests: int, size: int, *, timeout: float, at_once: int = 1,
              seconds: float = FOREVER) -> None:
        """Begins a round of a caller. No request is begun after `seconds`."""
        assert self.process.stdin is not None
        self.process.stdin.write(f"{requests} {at_once} {size} {seconds} {timeout}\n".encode())
        self._patience = min(seconds + timeout, requests // at_once * timeout) + GRACE_SECONDS

    def result(self) -> Result:
        return Result(**json.loads(self.line(self._patience)))

    def ask(self, requests: int, size: int, *, timeout: float, at_once: int = 1,
            seconds: float = FOREVER) -> Result:
        self.begin(requests, size, timeout=timeout, at_once=at_once, seconds=seconds)
        return self.result()
