# SPDX-License-Identifier: BSD-3-Clause
"""CPU time and memory usage of a process, from /proc."""
import os
import pathlib


def thread_cpu_ns(thread_id: int) -> int:
    """A process id selects the main thread, which in a router is the control thread."""
    return int(pathlib.Path(f"/proc/{thread_id}/schedstat").read_bytes().split()[0])


def cpu_ns(pid: int) -> int:
    """The sum over the threads that still exist."""
    return sum(int(path.read_bytes().split()[0])
               for path in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"))


def written_bytes(pid: int) -> int:
    """What the process has caused to be written to disks. Files in tmpfs do not count."""
    counters = pathlib.Path(f"/proc/{pid}/io").read_bytes()
    return int(counters.partition(b"\nwrite_bytes:")[2].split()[0])


def resident_bytes(pid: int) -> int:
    pages = pathlib.Path(f"/proc/{pid}/statm").read_bytes().split()[1]
    return int(pages) * os.sysconf("SC_PAGE_SIZE")


def peak_resident_bytes(pid: int) -> int:
    status = pathlib.Path(f"/proc/{pid}/status").read_bytes()
    return int(status.partition(b"VmHWM:")[2].split()[0]) * 1024
