# SPDX-License-Identifier: BSD-3-Clause
"""Prints an event for each time that the machine holds up a processor or the disk.

    stall_meter.py CPU      sleeps on this processor, and measures how late it wakes
    stall_meter.py FILE     measures how long a write to this file takes to reach the disk
"""
from __future__ import annotations

import os
import sys
import time

STALL_SECONDS = 0.05
CPU_STEP_SECONDS, DISK_STEP_SECONDS = 0.025, 0.25


def report_if_late(due: float) -> None:
    now = time.monotonic()
    if now - due > STALL_SECONDS:
        print(f"{now:.4f} stall [{due:.4f}]", flush=True)


def watch_cpu(cpu: int, parent: int) -> None:
    os.sched_setaffinity(0, {cpu})
    while os.getppid() == parent:
        due = time.monotonic() + CPU_STEP_SECONDS
        time.sleep(CPU_STEP_SECONDS)
        report_if_late(due)


def watch_disk(path: str, parent: int) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)
    while os.getppid() == parent:
        time.sleep(DISK_STEP_SECONDS)
        due = time.monotonic()
        os.pwrite(descriptor, b"x", 0)
        os.fdatasync(descriptor)
        report_if_late(due)


if __name__ == "__main__":
    if sys.argv[1].isdigit():
        watch_cpu(int(sys.argv[1]), os.getppid())
    else:
        watch_disk(sys.argv[1], os.getppid())
