# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-crowd on a memif port of a router. See tools/benchmark/crowd/README.md."""
import json
import os
import pathlib
import select
import subprocess
from collections.abc import Callable
from typing import Any

from lab.laboratory import Laboratory
from lab.namespaces import wait_until
from lab.replay import Section

RING_BITS = 13
ANSWER_SECONDS = 60.0
Counts = dict[str, Any]


def crowd_port(socket: pathlib.Path, **keys: object) -> Section:
    """The port that a crowd expects."""
    device = f"net_memif0,role=server,id=0,rsize={RING_BITS},socket-abstract=no,socket={socket}"
    return ("port agents", {"device": device, "role": "edge", "addresses": "10.1.0.1/16",
                            "mac": "02:00:00:00:00:01", **keys})


class Crowd:
    """The laboratory ends it after the routers, because memif may crash a router whose peer
    dies."""

    def __init__(self, lab: Laboratory, socket: pathlib.Path, agents: int, *words: object) -> None:
        program = lab.build / "tools/benchmark/crowd/posthaste-crowd"
        if not program.exists():
            raise FileNotFoundError(f"{program}: build it first (ninja -C {lab.build})")
        command = [program, socket, "--agents", agents, "--ring-bits", RING_BITS, *words]
        self.process = subprocess.Popen([str(word) for word in command], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, start_new_session=True)
        lab.processes.append(self.process)

    def tell(self, *words: object) -> Counts:
        """One command. Returns the counters."""
        assert self.process.stdin and self.process.stdout
        print(*words, file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], ANSWER_SECONDS)[0]:
            raise TimeoutError(f"the crowd did not answer within {ANSWER_SECONDS} s")
        line = self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"the crowd exited with status {self.process.wait()}")
        counts: Counts = json.loads(line)
        if "error" in counts:
            raise RuntimeError(counts["error"])
        return counts

    def counts(self) -> Counts:
        return self.tell("show")

    def until(self, condition: Callable[[Counts], object], seconds: float, what: str) -> Counts:
        """The first counters for which the condition holds. No agent may give up meanwhile."""
        def reached() -> Counts | None:
            counts = self.counts()
            if counts["given_up"]:
                raise RuntimeError(f"{what}: {counts['given_up']} agents were permanently refused: "
                                   f"{counts['refusal']}")
            return counts if condition(counts) else None

        def state() -> str:
            counts = self.counts()
            shown = ("link", "size", "settled", "served", "delays", "silences")
            return f"{what} ({', '.join(f'{key} {counts[key]}' for key in shown)})"
        found: Counts = wait_until(reached, seconds, state, pause=0.02)
        return found

    def resize(self, agents: int, window: int, seconds: float) -> float:
        """Agents come or go, `window` at a time; 0: all at once. Returns the seconds it took."""
        self.until(lambda counts: counts["link"], seconds, "the link of the crowd")
        self.tell("resize", agents, window)
        done = self.until(lambda counts: counts["resize_us"], seconds, f"{agents} agents")
        return float(done["resize_us"] / 1e6)

    def await_served(self, seconds: float) -> Counts:
        """Until each agent is registered, and has had an ack since the last mark."""
        return self.until(lambda counts: counts["served"] == counts["settled"] == counts["size"],
                          seconds, "an ack for each agent")

    def pin(self, cpus: set[int]) -> None:
        for thread in pathlib.Path(f"/proc/{self.process.pid}/task").iterdir():
            os.sched_setaffinity(int(thread.name), cpus)
