# SPDX-License-Identifier: BSD-3-Clause
"""The simulator's process. It is the clock of a virtual laboratory."""
from __future__ import annotations

import contextlib
import json
import pathlib
import select
import signal
import subprocess
from collections.abc import Callable, Iterator
from typing import Any

from lab.clock import Clock
from lab.timing import HANG_SECONDS

PROGRAM = "tests/sim/simulator/simulator"
FOLDER = "/proc/self/cwd"  # the run's folder, by a name that is the same in each run
# jemalloc keeps freed pages. In virtual time it would release and refault them many times a second.
ENVIRONMENT = {"TZ": "UTC0", "MALLOC_CONF": "dirty_decay_ms:-1"}


class Crashed(Exception):
    """A simulated program has ended the simulator, or runs without ever waiting."""


class Simulator(Clock):
    is_real = False

    def __init__(self, build: pathlib.Path, folder: pathlib.Path, seed: int) -> None:
        self.lines: list[str] = []  # all that has happened: "SECONDS NAME WORD TEXT"
        self.statuses: dict[int, int] = {}  # of the processes that have ended, by pid
        self.on_line: Callable[[str, float, str, str], None] = lambda *_: None  # of an agent
        self.on_log: Callable[[str, float, str], None] = lambda *_: None  # of a router
        # It is called while time passes, and returns when it wants the next call.
        self.watch: Callable[[], float] = lambda: float("inf")
        # Generators that run while time passes, and when each is due. They yield their pauses.
        self.tasks: dict[Iterator[float], float] = {}
        self._folder = str(folder)
        self._errors = folder / "simulator.txt"
        with self._errors.open("wb") as errors:
            self._process = subprocess.Popen([build / PROGRAM, str(seed)], cwd=folder,
                                             stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                             stderr=errors, env=ENVIRONMENT, process_group=0)
        self._now = 0.0
        self.frames_digest = self.do("run", seconds=0)

    def close(self) -> None:
        self._process.kill()
        with contextlib.suppress(BrokenPipeError):
            self._process.communicate()

    def with_fixed_paths(self, text: str) -> str:
        return text.replace(self._folder, FOLDER)

    def do(self, command: str, **arguments: object) -> Any:
        """Executes a command of simulator/world.h, and returns its result."""
        text = self.with_fixed_paths(json.dumps({"do": command, **arguments}, default=str))
        return json.loads(self._ask(text.encode() + b"\n"))

    def exchange(self, datagrams: bytes, end: float, lookahead: float) -> bytes:
        return self._ask(b"%d %d %d\n%b" % (end * 1e9, lookahead * 1e9, len(datagrams), datagrams))

    def _ask(self, command: bytes) -> bytes:
        commands, answers = self._process.stdin, self._process.stdout
        assert commands is not None and answers is not None
        with contextlib.suppress(BrokenPipeError):
            commands.write(command)
            commands.flush()
        if not select.select([answers], [], [], HANG_SECONDS)[0]:
            self._process.kill()
            raise Crashed(f"a thread has run for {HANG_SECONDS:.0f} s of real time")
        if not (head := answers.readline()):
            raise Crashed(f"the simulator has ended with status {self._process.wait()}: "
                          + self._errors.read_text(errors="replace")[-1_000:].strip())
        now, result_bytes, said_bytes = map(int, head.split())
        self._now, result = now / 1e9, answers.read(result_bytes)
        self._take(answers.read(said_bytes).decode(errors="replace").splitlines())
        return result

    def _take(self, lines: list[str]) -> None:
        self.lines += lines
        for line in lines:
            at, name, word, rest = (line + " ").split(" ", 3)
            if word == "exit":
                pid, status = rest.split()
                self.statuses[int(pid)] = int(status)
            elif word == "log":
                self.on_log(name, float(at), rest)
            else:
                self.on_line(name, float(at), word, rest[:-1])

    def now(self) -> float:
        return self._now

    def let_pass(self, seconds: float) -> None:
        end = self._now + seconds
        while end - self._now > 1e-7:
            for task, due in self.tasks.items():
                if due <= self._now:
                    self.tasks[task] = self._now + next(task, float("inf"))
            until = min(end, self.watch(), *self.tasks.values())
            self.frames_digest = self.do("run", seconds=max(until - self._now, 1e-6))


class VirtualProcess:
    """A simulated process, with the methods of a subprocess.Popen."""

    def __init__(self, simulator: Simulator, pid: int) -> None:
        self.pid = pid
        self.is_paused = False
        self._simulator = simulator

    def poll(self) -> int | None:
        return self._simulator.statuses.get(self.pid)

    returncode = property(poll)

    def wait(self, timeout: float = HANG_SECONDS) -> int | None:
        self._simulator.wait_until(lambda: self.poll() is not None, timeout,
                                   f"the end of process {self.pid}", 0.05)
        return self.poll()

    def send_signal(self, number: int) -> None:
        self.is_paused = number == signal.SIGSTOP or self.is_paused and number != signal.SIGCONT
        self._simulator.do("signal", pid=self.pid, number=number)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)
