# SPDX-License-Identifier: BSD-3-Clause
"""One posthaste-link process, and the lines that it writes."""
from __future__ import annotations

import os
import pathlib
import re
import subprocess
from collections.abc import Sequence
from typing import Any

from .laboratory import Laboratory, program
from .namespaces import Namespace, run, wait_until
from .router import Router
from .timing import HANG_SECONDS

PATIENCE_SECONDS = HANG_SECONDS
ID = r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}"


def link_program(build: pathlib.Path) -> pathlib.Path:
    return program(build, "link/posthaste-link")


def key_id(build: pathlib.Path, key_file: pathlib.Path) -> str:
    """The id of a key. A missing file is created."""
    return str(run(link_program(build), "id", "--key-file", key_file).stdout).strip()


def await_offers(router: Router) -> None:
    """Waits until the workers know all offers that the router has acknowledged."""
    wait_until(lambda: router.command("show", "capabilities")["waiting"] == 0, PATIENCE_SECONDS,
               "workers know the offers")


class Link:
    """Starts `posthaste-link WORDS` and returns at once. The laboratory kills it at its end.

    `prefix` are the words before the program, such as those of taskset. `options` are for Popen;
    standard input and output are /dev/null without them. Standard error goes to `log`."""

    PREFIX = "posthaste-link: "

    def __init__(self, lab: Laboratory, *words: object, space: Namespace | None = None,
                 prefix: Sequence[object] = (), binary: pathlib.Path | None = None,
                 **options: Any) -> None:
        self.log = lab.folder / f"link{len(lab.processes)}.log"
        self.id = ""  # known after offering() or listening()
        self.port = 0  # known after listening()
        command = [str(word) for word in (*prefix, binary or link_program(lab.build), *words)]
        options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, **options}
        with open(self.log, "ab") as log:
            self.process: subprocess.Popen[bytes] = subprocess.Popen(
                space.command(*command) if space else command, stderr=log,
                start_new_session=True, **options)
        lab.processes.append(self.process)

    def text(self) -> str:
        """Its standard error so far, with that of its commands."""
        return self.log.read_text(errors="replace")

    def lines(self, pattern: str = "") -> list[str]:
        """Its own complete lines that contain the pattern, without the program's name."""
        own = (line.removeprefix(self.PREFIX) for line in self.text().split("\n")[:-1]
               if line.startswith(self.PREFIX))
        return [line for line in own if re.search(pattern, line)]

    def await_line(self, pattern: str, times: int = 1,
                   seconds: float = PATIENCE_SECONDS) -> re.Match[str]:
        """Waits until that many lines contain the pattern. Returns the match in the last one."""
        def is_decided() -> bool:
            return self.process.poll() is not None or len(self.lines(pattern)) >= times

        def what() -> str:
            return f"{times} x {pattern!r} from {self.process.args!r}\n{self.text()}"
        wait_until(is_decided, seconds, what)
        matches = [match for line in self.lines() if (match := re.search(pattern, line))]
        assert len(matches) >= times, f"status {self.process.returncode} before {what()}"
        return matches[times - 1]

    def offering(self, times: int = 1) -> Link:
        """Waits until `expose` offers its name."""
        self.id = self.await_line(rf"^offering \S+ as ({ID})", times)[1]
        return self

    def listening(self) -> Link:
        """Waits until `connect --listen` accepts connections."""
        found = self.await_line(rf"^listening on \S+:(\d+) for \S+ as ({ID})")
        self.port, self.id = int(found[1]), found[2]
        return self

    def signal(self, number: int) -> None:
        self.process.send_signal(number)

    def wait(self, seconds: float = PATIENCE_SECONDS) -> int:
        """Its exit status."""
        try:
            return self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"{self.process.args!r} did not exit within {seconds} s\n"
                                 f"{self.text()}") from None

    def stop(self, seconds: float = PATIENCE_SECONDS) -> int:
        """SIGTERM, and its exit status."""
        self.process.terminate()
        return self.wait(seconds)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def memory_kib(self, field: str = "VmRSS") -> int:
        """A field of /proc/PID/status. VmHWM is the peak of resident memory."""
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.findall(rf"^{field}:\s+(\d+)", status, re.MULTILINE)[0])

    def descriptors(self) -> int:
        return len(os.listdir(f"/proc/{self.process.pid}/fd"))
