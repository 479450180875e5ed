# SPDX-License-Identifier: BSD-3-Clause
"""dpdk-testpmd with one forwarding core, between pairs of devices. It forwards only on demand."""
import contextlib
import os
import pty
import re
import select
import subprocess
from collections.abc import Iterator

from benchmark.forward.findings import WARM_UP_SHARE
from lab import clock
from lab.laboratory import Laboratory
from lab.namespaces import Namespace, wait_until
from lab.timing import HANG_SECONDS

PROMPT = b"testpmd> "
PATIENCE_SECONDS = 120.0
MBUF_BYTES = 2_600  # with its header, and its place in rings


def let_pass(seconds: float) -> None:
    end = clock.now() + seconds
    wait_until(lambda: clock.now() >= end, seconds + HANG_SECONDS, pause=seconds)


class Testpmd:
    """Ends with the laboratory. `cores`: of its command line, and the forwarding one."""

    def __init__(self, lab: Laboratory, program: str, devices: list[str], mbufs: int,
                 cores: tuple[int, int], namespace: Namespace | None = None) -> None:
        # Both pools have their buffers side by side. The af_xdp driver needs them within the mbufs.
        pool = (["--mp-alloc=anon", "--no-iova-contig"]
                if any("af_xdp" in each for each in devices) else ["--mp-alloc=xbuf"])
        self.output, terminal = pty.openpty()  # it prints to a terminal without buffering
        self.process = subprocess.Popen(
            [*(namespace.command(program) if namespace else [program]),
             "--no-pci", "--no-telemetry", "--no-huge", "--no-shconf",
             "-m", str(256 + mbufs * MBUF_BYTES // 2**20), "--file-prefix", lab.prefix,
             "--lcores", f"0@{cores[0]},1@{cores[1]}", *(f"--vdev={each}" for each in devices),
             "--", "-i", "--nb-cores=1", "--burst=64", f"--total-num-mbufs={mbufs}",
             "--no-lsc-interrupt", "--no-flush-rx", "--no-mlockall", "--disable-link-check",
             *pool],
            stdin=subprocess.PIPE, stdout=terminal, stderr=terminal, bufsize=0)
        os.close(terminal)
        lab.processes.append(self.process)
        lab.closing.append(self)
        self.until_prompt()

    def close(self) -> None:
        assert self.process.stdin is not None
        self.process.stdin.close()
        os.close(self.output)

    def until_prompt(self) -> str:
        text = b""
        while PROMPT not in text:
            ready = select.select([self.output], [], [], PATIENCE_SECONDS)[0]
            try:
                more = os.read(self.output, 4096) if ready else b""
            except OSError:  # the process has ended
                more = b""
            if not more:
                raise RuntimeError("dpdk-testpmd does not answer; last output: "
                                   + text[-300:].decode(errors="replace"))
            text += more
        return text.decode(errors="replace")

    def command(self, line: str) -> str:
        assert self.process.stdin is not None
        self.process.stdin.write(f"{line}\n".encode())
        return self.until_prompt()

    @contextlib.contextmanager
    def running_now(self, mode: str = "io") -> Iterator[None]:
        self.command(f"set fwd {mode}")
        self.command("start")
        yield
        self.command("stop")

    def ns_per_frame(self, mode: str, seconds: float, device: int = 0) -> float:
        """Of the frames that a device receives. Measures again while none come."""
        def rate() -> int:
            let_pass(seconds * WARM_UP_SHARE)
            self.command(f"show port stats {device}")
            let_pass(seconds)
            shown = self.command(f"show port stats {device}")  # the rate since the last time
            found = re.search(r"Rx-pps:\s*(\d+)", shown)
            if found is None:
                raise RuntimeError(f"dpdk-testpmd reported no throughput: {shown}")
            return int(found[1])

        with self.running_now(mode):
            return 1e9 / int(wait_until(rate, what=f"frames on port {device} of dpdk-testpmd"))
