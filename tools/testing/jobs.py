#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Prints how many compilers fit the available CPUs and memory, within the limits of the cgroup.

POSTHASTE_JOBS overrides the number. The cgroup files are described in Linux's
Documentation/admin-guide/cgroup-v2.rst, cgroup-v1/memory.rst and scheduler/sched-bwc.rst.
"""
from __future__ import annotations

import math
import os
import pathlib
import re
import sys
from collections.abc import Iterator

VARIABLE = "POSTHASTE_JOBS"
COMPILER_BYTES = 2_500_000_000  # what g++ needs for the largest translation unit
TEST_BYTES = 1_000_000_000  # for a Python test with its routers, and a C++ test beside it
# With transparent huge pages for malloc, clang needs an eighth less CPU time. Where the kernel uses
# them only on request, glibc 2.35 and later can make that request.
COMPILER_ENVIRONMENT = {"GLIBC_TUNABLES": os.environ.get(
    "GLIBC_TUNABLES", f"glibc.malloc.hugetlb=1:glibc.malloc.top_pad={16 << 20}")}


def text_of(path: pathlib.Path) -> str:
    """Empty if the file cannot be read."""
    try:
        return path.read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def number_in(path: pathlib.Path, key: str = "") -> int | None:
    """The number after a key at the start of a line. None also for "max" and -1: no limit."""
    found = re.search(rf"^{key} *(\d+)", text_of(path), flags=re.M)
    return int(found[1]) if found else None


class Resources:
    """What this process may use. `root` is the folder that has proc/ and sys/."""

    def __init__(self, root: pathlib.Path = pathlib.Path("/")) -> None:
        self.root = root

    def cgroups(self, controller: str) -> Iterator[pathlib.Path]:
        """The process's cgroups and their ancestors, whose limits also apply. In a container, only
        the last of these folders may exist."""
        for line in text_of(self.root / "proc/self/cgroup").splitlines():
            _, controllers, name = line.split(":", 2)
            if not controllers or controller in controllers.split(","):
                mount = self.root / "sys/fs/cgroup" / (controller if controllers else "")
                own = pathlib.Path(name.lstrip("/"))
                yield from (mount / each for each in (own, *own.parents))

    def cpus(self) -> int:
        limits = [len(os.sched_getaffinity(0))]
        for group in self.cgroups("cpu"):
            quota = number_in(group / "cpu.max") or number_in(group / "cpu.cfs_quota_us")
            period = number_in(group / "cpu.max", r"\w+ ") or number_in(group / "cpu.cfs_period_us")
            if quota and period:
                limits.append(math.ceil(quota / period))
        return min(limits)

    def memory_bytes(self) -> int:
        """The page cache counts as available, since the kernel reclaims it."""
        available_kb = number_in(self.root / "proc/meminfo", "MemAvailable:")
        limits = [sys.maxsize if available_kb is None else 1024 * available_kb]
        for group in self.cgroups("memory"):
            used = number_in(group / "memory.stat", "(?:anon|total_rss) ") or 0
            for name in ("memory.max", "memory.high", "memory.limit_in_bytes"):
                if limit := number_in(group / name):
                    limits.append(limit - used)
        return min(limits)

    def jobs(self, bytes_each: int) -> int:
        if not (chosen := os.environ.get(VARIABLE, "").strip()):
            return max(1, min(self.cpus(), self.memory_bytes() // bytes_each))
        if not chosen.isdecimal() or int(chosen) == 0:
            print(f"{VARIABLE} must be a whole number above 0, not {chosen!r}", file=sys.stderr)
            sys.exit(2)
        return int(chosen)


COMPILE_JOBS = Resources().jobs(COMPILER_BYTES)
TEST_JOBS = Resources().jobs(TEST_BYTES)

if __name__ == "__main__":
    print(__doc__ if sys.argv[1:] else COMPILE_JOBS)
