# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-link on networks that fail, come late, are narrow or lose much."""
import signal

import pytest

from lab.emulated_path import EmulatedPath, Shape
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.link_ends import Host, await_reset, both_ways, dropping, receive, transfer, two_hosts


@pytest.mark.slow
def test_streams_outlive_an_outage_the_end_of_the_lease_and_a_new_address(lab):
    """The host that goes has the caller of one stream, and the provider of another."""
    home, away = two_hosts(lab)
    at_home, calls_home = home.provider(), away.caller()
    streams = [calls_home.ends(at_home)]
    abroad, calls_abroad = away.provider(name="a/other"), home.caller(name="a/other")
    streams.append(calls_abroad.ends(abroad))
    with dropping(away.space):
        for end in (calls_home, abroad):
            home.router.command("agent", "remove", end.link.id)
        for end in (*streams[0], *streams[1]):
            end.sendall(bytes(50_000))
        for end in (at_home, calls_home, abroad, calls_abroad):
            end.link.await_line("^no answer from .* kept for 600 s")
        away.space.ip("address", "flush", "eth0")
        away.space.ip("link", "set", "eth0", "mtu", 1280)
        away.space.address("eth0", "10.9.0.3/24")
    for near, far in streams:
        assert receive(near, 50_000) == receive(far, 50_000) == bytes(50_000)
        both_ways(near, far, 1_000_000)


@pytest.mark.slow
def test_streams_end_after_the_silence_timeout(laptop):
    server, caller = laptop.provider(), laptop.caller("--silence-timeout", 6)
    near, _ = caller.ends(server)
    server.link.signal(signal.SIGSTOP)
    await_reset(near)
    assert caller.link.await_line("^lost the provider .* it is unresponsive")


@pytest.mark.slow
def test_a_silent_provider_keeps_its_streams_but_gets_no_new_one(laptop):
    server, caller = laptop.provider(), laptop.caller("--max-streams", 3)
    oldest, kept = caller.ends(server), caller.ends(server)
    other = laptop.provider()
    before = len(laptop.router.log_text())
    server.link.signal(signal.SIGSTOP)
    wait_until(lambda: "gets no new work" in laptop.router.log_text()[before:],
               what="the router notices the silent provider")
    caller.ends(other)
    caller.ends(other)
    await_reset(oldest[0])
    server.link.signal(signal.SIGCONT)
    both_ways(*kept)


@pytest.mark.slow
def test_at_the_limit_a_new_stream_displaces_one_of_a_silent_caller(laptop):
    server, sleeper = laptop.provider("--max-streams", 1), laptop.caller()
    near, far = sleeper.ends(server)
    sleeper.link.signal(signal.SIGSTOP)
    far.sendall(b"?")
    wait_until(lambda: server.link.signal(signal.SIGUSR1) or
               server.link.lines("is unresponsive with"), pause=0.25)
    both_ways(*laptop.caller().ends(server))
    sleeper.link.signal(signal.SIGCONT)
    await_reset(far)
    with pytest.raises(ConnectionResetError):
        receive(near)


@pytest.mark.slow
def test_a_link_that_starts_before_its_network_waits_for_it(lab):
    home, away = two_hosts(lab)
    home.expose("--", "echo", "here")
    away.space.ip("address", "flush", "eth0")
    hosts = lab.folder / "hosts"
    hosts.touch()
    by_address = away.stdio()
    by_name = Host(lab, away.space, "--router", "router.test").stdio(
        prefix=["sh", "-c", f'mount --bind {hosts} /etc/hosts && exec "$@"', "sh"])
    by_address.await_line("^no router answers .* after 600 s")
    by_name.await_line("^cannot find the router .* after 600 s")
    hosts.write_text("10.9.0.1 router.test\n")
    away.space.address("eth0", "10.9.0.2/24")
    for link in (by_address, by_name):
        assert (link.wait(), link.process.stdout.read()) == (0, b"here\n")


@pytest.mark.slow
@pytest.mark.parametrize("address", ["10.9.0.1", "fd09::1"])
@pytest.mark.parametrize("way", [1, -1], ids=["at_caller", "at_provider"])
@pytest.mark.parametrize("mtu", [1280, 1500], ids=["known", "silent"])
def test_a_path_with_an_mtu_of_1280_carries_streams(lab, address, way, mtu):
    hosts = two_hosts(lab, mtu, address)
    provides, calls = hosts[::way]
    for host in hosts:
        host.space.run("ethtool", "-K", "eth0", "tx-udp-segmentation", "off")
        host.space.run("nft", "table inet narrow { chain in { type filter hook input priority 0; "
                       "iifname eth0 meta length > 1280 drop; }; }")
    both_ways(*calls.caller("--timeout", HANG_SECONDS).ends(provides.provider()), 1_000_000)


@pytest.mark.timed
def test_a_long_and_fast_path_may_lose_every_other_packet_for_a_second(lab):
    home, _ = two_hosts(lab)
    path = EmulatedPath(lab, home.space, Shape(200, 400).with_queue_of(200))
    near, far = Host(lab, path.host, "--router", path.gateway_address).caller().ends(
        home.provider())

    def lose():
        path.host.run("nft", "table ip loss { chain in { type filter hook input priority 0; "
                      "udp length > 1000 numgen inc mod 2 0 drop; }; }")
        lab.clock.let_pass(1)
        path.host.run("nft", "delete table ip loss")
    transfer(far, near, 20_000_000)
    transfer(far, near, 20_000_000, lose)
