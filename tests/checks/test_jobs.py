# SPDX-License-Identifier: BSD-3-Clause
"""The job count follows the CPUs, the memory and the cgroup's limits."""
import os
import subprocess
import sys

import pytest

from testing import jobs

GB = 10**9
V1, V2 = "4:memory:/a/b\n2:cpu,cpuacct:/a/b\n0::/\n", "0::/a/b\n"


@pytest.mark.parametrize("available, membership, files, expected", [
    (200 * GB, "", {}, 32),
    (8 * GB, V2, {"a/b/memory.max": "max", "a/b/cpu.max": "max 100000"}, 3),
    (1 * GB, V2, {}, 1),
    (200 * GB, V2, {"a/b/memory.max": 4 * GB}, 1),
    (200 * GB, V2, {"a/b/memory.max": 90 * GB, "a/memory.high": 10 * GB}, 4),
    (200 * GB, V2, {"memory.max": 10 * GB, "memory.stat": f"file {5 * GB}\nanon {4 * GB}"}, 2),
    (200 * GB, V2, {"a/cpu.max": "250000 100000"}, 3),
    (200 * GB, V1, {"memory/a/b/memory.limit_in_bytes": 2**63 - 4096,
                    "cpu/a/b/cpu.cfs_quota_us": -1, "cpu/a/b/cpu.cfs_period_us": 100_000}, 32),
    (200 * GB, V1, {"memory/memory.limit_in_bytes": 8 * GB,
                    "memory/memory.stat": f"rss 0\ntotal_rss {GB}"}, 2),
    (200 * GB, V1, {"cpu/cpu.cfs_quota_us": 50_000, "cpu/cpu.cfs_period_us": 100_000}, 1)])
def test_the_lowest_limit_decides(tmp_path, monkeypatch, available, membership, files, expected):
    monkeypatch.delenv(jobs.VARIABLE, raising=False)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(32))
    for name, text in {"proc/meminfo": f"MemTotal: {GB} kB\nMemAvailable:  {available // 1024} kB",
                       "proc/self/cgroup": membership,
                       **{f"sys/fs/cgroup/{name}": text for name, text in files.items()}}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(str(text))
    assert jobs.Resources(tmp_path).jobs(jobs.COMPILER_BYTES) == expected


@pytest.mark.parametrize("value, status, output", [
    ("77", 0, "77"),
    ("0", 2, "POSTHASTE_JOBS must be a whole number above 0, not '0'"),
    ("many", 2, "POSTHASTE_JOBS must be a whole number above 0, not 'many'")])
def test_the_variable_overrides_the_limits(value, status, output):
    done = subprocess.run([sys.executable, jobs.__file__], env={jobs.VARIABLE: value},
                          capture_output=True, text=True)
    assert (done.returncode, done.stdout + done.stderr) == (status, output + "\n")
