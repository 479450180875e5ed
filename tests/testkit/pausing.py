# SPDX-License-Identifier: BSD-3-Clause
"""Pauses a process."""
import contextlib
import os
import pathlib
import signal
from collections.abc import Iterator

from lab.namespaces import wait_until


@contextlib.contextmanager
def paused(pid: int) -> Iterator[None]:
    """No thread of the process runs within this context."""
    def states() -> set[str]:
        return {path.read_text().rpartition(") ")[2][0]
                for path in pathlib.Path(f"/proc/{pid}/task").glob("*/stat")}

    os.kill(pid, signal.SIGSTOP)
    try:
        wait_until(lambda: states() == {"T"}, what="all threads have stopped")
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)
