# SPDX-License-Identifier: BSD-3-Clause
"""Limits on the router's memory."""
import base64
import os
import resource
import uuid

import pytest

from lab.cluster import Cluster
from lab.laboratory import TwoRouters, client
from lab.namespaces import run, wait_until


def test_a_limit_that_is_too_low_is_named_at_the_start(lab):
    west = TwoRouters(lab).west
    done = run("bash", "-c", 'ulimit -v 250000; exec "$0" "$1"', west.binary, west.ini,
               check=False)
    assert done.returncode == 1
    assert "not enough memory" in done.stderr and "ulimit -v" in done.stderr, done.stderr


def exhaust_address_space(pid):
    """From now on the kernel refuses any more."""
    with open(f"/proc/{pid}/statm", encoding="ascii") as pages:
        used = int(pages.read().split()[0]) * resource.getpagesize()
    resource.prlimit(pid, resource.RLIMIT_AS, (used, resource.RLIM_INFINITY))


def test_when_memory_runs_out_new_agents_are_refused_and_nothing_else(lab):
    network = TwoRouters(lab).start()
    west = network.west
    here, sender = network.registered("a1", lease_ms=60_000), network.registered("a2")
    stranger = network.agent("a1", agent=uuid.uuid4())
    pid = west.launched().pid
    exhaust_address_space(pid)
    west.await_logged("memory is low")
    with pytest.raises(client.Refused, match="overloaded: this router has no memory"):
        stranger.register()
    here.register(name="a1", lease_ms=60_000)  # as it was
    here.heartbeat()
    sender.send(here.id, b"goes on")
    assert here.receive(2.0).payload == b"goes on"
    sender.deregister()
    resource.prlimit(pid, resource.RLIMIT_AS, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    stranger.register_once_taken()


def test_a_thread_can_first_allocate_before_the_router_notices_that_memory_ran_out(lab):
    west = TwoRouters(lab).start().west
    exhaust_address_space(west.launched().pid)
    west.command("reload")  # the first job of the thread that builds configurations
    west.await_logged("memory is low")
    assert "memory_low" in west.findings()


def test_a_router_that_is_low_on_memory_can_start_threads(lab):
    keyring = lab.folder / "keys"
    old, new = (base64.b64encode(os.urandom(32)).decode() for _ in range(2))
    keyring.write_text(old + "\n", encoding="ascii")
    keyring.chmod(0o600)
    router = Cluster(lab, 1, {"keyring": keyring}).routers[1]
    exhaust_address_space(router.start().launched().pid)
    router.await_logged("memory is low")
    router.command("cluster", "keys", "install", new)  # a new thread writes the file
    wait_until(lambda: new in keyring.read_text(encoding="ascii"), what="the key is in the file")
    assert "memory_low" in router.findings()
