# SPDX-License-Identifier: BSD-3-Clause
"""Several `expose` with one key, and the links of the first release that had them."""
import shutil
import signal

import pytest

from lab.namespaces import wait_until
from testing import earlier_release
from testkit.link_ends import Host, Key, await_reset, both_ways, reset, two_hosts
from testkit.releases import commit_of


@pytest.fixture(name="key")
def key_of_the_service(lab):
    return Key(lab, "service")


def released(host):
    with commit_of(earlier_release.FIRST_WITH_LINK) as commit:
        return Host(host.lab, host.space, *host.words, router=host.router,
                    binary=earlier_release.link_of(commit))


def test_replicas_share_a_key_and_each_counts_once(laptop, key, tmp_path):
    files = [key.file, key.file, shutil.copy(key.file, tmp_path)]
    servers = {laptop.provider("--key-file", file) for file in files}
    caller = laptop.caller("--trust", key.list, "--spread")
    assert {caller.reach(*servers)[0] for _ in range(60)} == servers
    offer, = laptop.router.command("show", "capabilities")["capabilities"]
    assert offer["providers"] == 3


def test_a_successor_serves_while_its_predecessor_drains(laptop, key):
    words = *key.option, "--drain-timeout", 600
    old, caller = laptop.provider(*words), laptop.caller("--trust", key.list, "--timeout", 60)
    session = caller.ends(old)
    old.link.signal(signal.SIGTERM)
    old.link.await_line("^draining")
    between = caller.dial()
    new = laptop.provider(*words)
    both_ways(between, new.accept())
    both_ways(*session)
    reset(session[0])
    assert old.link.wait() == 0
    both_ways(*caller.ends(new))


@pytest.mark.slow
def test_a_silent_replica_loses_the_id_but_not_its_streams(lab, key):
    """A replica on its host and one on another are asked whether it has ended."""
    home, away = two_hosts(lab)
    holder, caller = home.provider(*key.option), home.caller("--trust", key.list)
    near, far = caller.ends(holder)
    wait_until(lambda: key.id in home.router.agents())
    holder.link.signal(signal.SIGSTOP)
    near.sendall(b"!")
    for agent in (key.id, holder.link.await_line(r"with the agent (\S+)")[1]):
        home.router.command("agent", "remove", agent)
    for host in (home, away):
        host.provider(*key.option)
    wait_until(lambda: key.id in home.router.agents())
    caller.link.await_line("^no answer from")
    holder.link.signal(signal.SIGCONT)
    assert far.recv(1) == b"!"
    both_ways(near, far)


@pytest.mark.timed
@pytest.mark.parametrize("end", ["drains", "is killed", "loses its server"])
def test_released_callers_reach_the_replica_that_has_the_id(laptop, key, end):
    first, caller = laptop.provider(*key.option), released(laptop).caller("--trust", key.list)
    near, far = caller.ends(first)
    second = laptop.provider(*key.option, name="a/stream@1000*1000")
    reset(released(laptop).caller().ends(first)[0])
    if end == "drains":
        first.link.signal(signal.SIGTERM)
        first.link.await_line("^draining")
    both_ways(near, far, 1_000_000)
    if end == "is killed":
        first.link.kill()
    else:
        first.socket.close()
        reset(far)
    await_reset(near)
    both_ways(*caller.ends(second))


@pytest.mark.timed
def test_a_released_expose_keeps_its_id_and_streams_beside_its_successor(laptop, key):
    old = released(laptop).provider(*key.option)
    callers = [host.caller("--trust", key.list) for host in (laptop, released(laptop))]
    sessions = [caller.ends(old) for caller in callers]
    old.link.signal(signal.SIGTERM)
    new = laptop.provider(*key.option)
    both_ways(*callers[0].ends(new))
    for near, far in sessions:
        both_ways(near, far, 1_000_000)
        reset(near)
    assert old.link.wait() == 0
    both_ways(*callers[1].ends(new))


@pytest.mark.timed
@pytest.mark.parametrize("old", ["caller", "provider"])
def test_a_released_link_ignores_the_pieces_of_a_slow_handshake(lab, old):
    home, away = two_hosts(lab)
    provides, calls = (home, released(away)) if old == "caller" else (released(away), home)
    home.space.run("ethtool", "-K", "eth0", "tx-udp-segmentation", "off")
    away.space.run("nft", "table ip slow { chain in { type filter hook input priority 0; "
                   "udp length > 1200 numgen inc mod 1000000 < 4 drop; }; }")
    both_ways(*calls.caller().ends(provides.provider()))
