# SPDX-License-Identifier: BSD-3-Clause
"""The CPUs of the store's thread. The unit tests cover isolated CPUs."""
import os
import pathlib

import pytest

from lab.socket_routers import socket_port


@pytest.fixture(name="cpus")
def two_cpus():
    cpus = sorted(os.sched_getaffinity(0))[:2]
    if len(cpus) < 2 or pathlib.Path("/sys/devices/system/cpu/isolated").read_text().strip():
        pytest.skip("needs two CPUs, and a kernel without isolcpus")
    return cpus


def cpus_by_thread(lab, cpus, **eal):
    """Starts a router with a store that may use only `cpus`."""
    router = lab.router("r", [socket_port("local", "edge", ["127.0.0.1"]), ("eal", eal),
                              ("store", {"path": lab.folder / "store.db"})], lab.namespace("r"))
    allowed = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cpus)
    try:
        router.start()
    finally:
        os.sched_setaffinity(0, allowed)
    return {(task / "comm").read_text().strip(): os.sched_getaffinity(int(task.name))
            for task in pathlib.Path(f"/proc/{router.process.pid}/task").iterdir()}


def test_the_store_runs_on_the_cpus_of_the_spare_threads(lab, cpus):
    threads = cpus_by_thread(lab, cpus, cores=cpus[0])
    assert threads["store"] == threads["spare"] == {cpus[1]}


def test_without_a_spare_cpu_the_store_leaves_the_workers_cpu_after_loading(lab, cpus):
    assert cpus_by_thread(lab, cpus, cores=cpus, share_cores="no")["store"] == {cpus[0]}
