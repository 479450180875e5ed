# SPDX-License-Identifier: BSD-3-Clause
"""A router that is started with --listen. It needs no root."""
import os
import pathlib
import re
import select
import subprocess
from collections.abc import Mapping, Sequence

from lab.router import START_SECONDS, Router

LAST_WORDS = b" show agents\n\n"  # of what it prints when it is ready


class ListeningRouter(Router):
    """start() takes the command line. `prefix` are the words before the program, such as those of
    taskset. `folder` gets the log only."""

    def __init__(self, binary: pathlib.Path, name: str, folder: pathlib.Path,
                 prefix: Sequence[object] = (),
                 environment: Mapping[str, str] | None = None) -> None:
        super().__init__(binary, name, folder, [])
        self.prefix = prefix
        self.whole_environment = environment
        self.greeting = ""
        self.port = 0

    def configure(self, sections: object) -> None:
        """It has no file."""

    def launch(self, *arguments: object) -> "ListeningRouter":
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [str(word) for word in (*self.prefix, self.binary, *arguments)],
                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                env=self.whole_environment, start_new_session=True)
        return self

    def await_ready(self) -> "ListeningRouter":
        """Reads its greeting, and finds its port and its admin socket."""
        process = self.launched()
        assert process.stdout is not None
        text = b""
        with process.stdout as output:
            while not text.endswith(LAST_WORDS):
                is_readable = select.select([output], [], [], START_SECONDS)[0]
                part = os.read(output.fileno(), 4096) if is_readable else b""
                if not part:
                    raise AssertionError(f"{self.name} did not start\n{self.log_text()}")
                text += part
        self.greeting = text.decode()
        self.port = int(re.findall(r":(\d+) ", self.greeting)[0])
        files = (pathlib.Path(os.path.realpath(each))
                 for each in pathlib.Path(f"/proc/{process.pid}/fd").iterdir())
        self.socket = next(each for each in files if each.suffix == ".lock").with_suffix(".sock")
        return self

    def printed_commands(self) -> list[str]:
        """For a shell: serve, request, and show agents."""
        return re.findall(r"^    (.*)", self.greeting, re.MULTILINE)
