# SPDX-License-Identifier: BSD-3-Clause
"""Limits on the router's memory."""
import resource
import uuid

import pytest

from lab.laboratory import TwoRouters, client
from lab.namespaces import run


def test_a_limit_that_is_too_low_is_named_at_the_start(lab):
    west = TwoRouters(lab).west
    done = run("bash", "-c", 'ulimit -v 250000; exec "$0" "$1"', west.binary, west.ini,
               check=False)
    assert done.returncode == 1
    assert "not enough memory" in done.stderr and "ulimit -v" in done.stderr, done.stderr


def address_space(pid):
    with open(f"/proc/{pid}/statm", encoding="ascii") as pages:
        return int(pages.read().split()[0]) * resource.getpagesize()


def test_when_memory_runs_out_new_agents_are_refused_and_nothing_else(lab):
    network = TwoRouters(lab).start()
    west = network.west
    here, sender = network.registered("a1", lease_ms=60_000), network.registered("a2")
    stranger = network.agent("a1", agent=uuid.uuid4())
    pid = west.launched().pid
    # From now on the kernel refuses any more.
    resource.prlimit(pid, resource.RLIMIT_AS, (address_space(pid), resource.RLIM_INFINITY))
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
