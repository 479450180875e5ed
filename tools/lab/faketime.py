# SPDX-License-Identifier: BSD-3-Clause
"""Gives the date of faketime to child processes, which cannot load libfaketime itself.

libfaketime 0.9.10 deadlocks with jemalloc, the router's allocator, since each calls the other while
it initializes. It also shifts deadlines on the monotonic clock, even if told to leave that clock
alone. So children get a library that adds the same offset to the date, and does nothing else.
"""
from __future__ import annotations

import contextlib
import os
import tempfile
from collections.abc import Iterator

from lab import clock
from lab.namespaces import run

SHIFTED_DATE = """
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* now) {
    const int result = syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) now->tv_sec += OFFSET;
    return result;
}

int gettimeofday(struct timeval* now, void* zone) {
    const int result = syscall(SYS_gettimeofday, now, zone);
    now->tv_sec += OFFSET;
    return result;
}

time_t time(time_t* copy) {
    const time_t now = syscall(SYS_time, NULL) + OFFSET;
    if (copy) *copy = now;
    return now;
}
"""


def build_shifted_date(folder: str | os.PathLike[str], offset_seconds: int) -> str:
    """Returns a library for LD_PRELOAD. It does not shift the times of files."""
    library = os.path.join(folder, "shifted_date.so")
    run("cc", "-shared", "-fPIC", f"-DOFFSET={offset_seconds}L", "-xc", "-", "-o", library,
        input=SHIFTED_DATE)
    return library


@contextlib.contextmanager
def faking_only_the_date() -> Iterator[None]:
    """Does nothing without faketime."""
    if "libfaketime" not in os.environ.get("LD_PRELOAD", ""):
        yield
        return
    del os.environ["LD_PRELOAD"]
    offset = int(clock.unix_time()) - int(run("date", "+%s").stdout)
    with tempfile.TemporaryDirectory(prefix="posthaste-faketime-") as folder:
        os.chmod(folder, 0o755)  # some tests start programs as another user
        os.environ["LD_PRELOAD"] = build_shifted_date(folder, offset)
        yield
