# SPDX-License-Identifier: BSD-3-Clause
"""A shell on a machine of its own, into which tests type the commands of a page."""
from __future__ import annotations

import os
import re
import subprocess

from lab.laboratory import ROOT, Laboratory
from lab.namespaces import wait_until

# By a part of a command in the background: the line for which a user waits.
READY = {"posthaste --listen": "show agents", ".ini ": "ready: ", " serve ": "registered",
         " listen ": "registered", "posthaste-link expose": "offering ",
         "posthaste-link connect": "listening on ", "posthaste-gate --": " answers",
         "PORT=": "listening on port"}
RELOADED = "reloaded the certificates"
TO_JOURNAL = ">>~/journal.txt 2>&1"
# The home folder looks like a checkout. Its programs are built already.
SET_UP = """mount -t tmpfs none /run
export XDG_RUNTIME_DIR=/run/user && mkdir -m 700 /run/user
hostname {name}
ln -s '{root}/tools' '{root}/configs' .
tools/quickstart() {{ ln -s '{build}' build-release; }}
sudo() {{ "$@"; }}
"""
INSTALL = """export PATH='{build}/controlplane:{build}/tools:{root}/tools/packaging':$PATH
export PATH='{build}/tools/gate':$PATH
export PYTHONPATH='{root}/tools/client'
"""


class Terminal:
    """All that it starts ends with it."""

    def __init__(self, lab: Laboratory, name: str) -> None:
        self.lab, self.space, self.home = lab, lab.namespace(name), lab.folder / name
        self.home.mkdir()
        self.log = self.home / "terminal.txt"
        with open(self.log, "ab") as log:
            self.shell = subprocess.Popen(
                self.space.command("unshare", "--uts", "--pid", "--kill-child", "--mount-proc",
                                   "bash"),
                stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0, cwd=self.home,
                env={"HOME": str(self.home), "PATH": f"{os.defpath}:{os.environ['PATH']}",
                     "POSTHASTE_LIBRARY": os.environ["POSTHASTE_LIBRARY"]},
                start_new_session=True)
        lab.processes.append(self.shell)
        self.type(SET_UP.format(name=name, root=ROOT, build=lab.build))

    def install(self) -> Terminal:
        """Provides the commands of the packages."""
        self.type(INSTALL.format(root=ROOT, build=self.lab.build))
        return self

    def type(self, block: str) -> str:
        """Runs the commands one by one, and returns their output. Each must succeed."""
        return "".join(map(self.run, re.split(r"(?m)\n(?! |done$)", block.strip())))

    def run(self, command: str, status: int | None = 0, ready: str = "") -> str:
        """`status`: None takes any. `ready`: the line to wait for, if READY has none."""
        begin = self.log.stat().st_size

        def output() -> str:
            return self.log.read_bytes()[begin:].decode(errors="replace")

        def awaited(pattern: str) -> re.Match[str]:
            return wait_until(lambda: re.search(pattern, output()), 120,
                              lambda: f"{pattern!r} after {command}\n{output()}")
        self.shell.stdin.write(f'{command}\necho "[status $?]"\n'.encode())
        assert status in (None, int(awaited(r"\[status (\d+)]")[1])), f"{command}\n{output()}"
        if command.endswith("&"):
            line = ready or next(line for part, line in READY.items() if part in command)
            awaited(rf"(?m)(?<!not ){line}.*\n")
        return output()


class Server(Terminal):
    """It stands in for the package: its folders lie below the home folder, and `systemctl` starts
    and stops a process of root. Services log to the file `journal`, so their lines never mix with
    the output of a command. tests/appliance runs the real service."""

    INI = "/etc/posthaste/posthaste.ini"

    def __init__(self, lab: Laboratory, name: str) -> None:
        super().__init__(lab, name)
        self.serves = False
        self.journal = self.home / "journal.txt"
        self.journal.touch()
        self.install()
        self.run("mkdir -p /etc/posthaste /etc/posthaste-gate /var/lib/posthaste /run/posthaste")

    def localised(self, text: str) -> str:
        return re.sub(r"/(etc|var/lib)/posthaste", lambda path: f"{self.home}{path[0]}",
                      text.replace(" -o posthaste", ""))

    def save(self, path: str, text: str) -> None:
        (self.home / path.lstrip("/")).write_text(self.localised(text))

    def run(self, command: str, status: int | None = 0, ready: str = "") -> str:
        """For `systemctl`, it returns the service's new log lines."""
        if command == "systemctl enable --now posthaste-gate":
            self.run(". /etc/posthaste-gate/gate.conf")
            return self._until_logged(
                f"posthaste-gate --cert $CERT --key $KEY $ARGUMENTS {TO_JOURNAL} & gate=$!",
                READY["posthaste-gate --"])
        if command == "systemctl reload posthaste-gate":
            return self._until_logged("kill -HUP $gate", RELOADED)
        if not (verb := re.fullmatch("systemctl (start|stop|restart) posthaste", command)):
            return super().run(self.localised(command), status, ready)
        output = self._until_logged("kill $service && wait $service", "") if self.serves else ""
        self.serves = verb[1] != "stop"
        if self.serves:
            self.run(f"posthaste --check {self.INI}")
            output += self._until_logged(f"posthaste {self.INI} {TO_JOURNAL} & service=$!",
                                         READY[".ini "])
        return output

    def _until_logged(self, command: str, line: str) -> str:
        """Runs the command, waits for `line` in the journal, and returns the journal's new text."""
        begin = self.journal.stat().st_size

        def logged() -> str:
            return self.journal.read_bytes()[begin:].decode(errors="replace")
        self.run(command)
        wait_until(lambda: re.search(rf"(?<!not ){line}", logged()), 120,
                   lambda: f"{line!r} after {command}\n{logged()}")
        return logged()
