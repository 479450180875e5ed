# SPDX-License-Identifier: BSD-3-Clause
"""How posthaste-link chooses a provider, and when it leaves one."""
import select
import signal
import socket

import pytest

from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.link_ends import NAME, Server, await_reset, both_ways, receive


@pytest.fixture(name="two")
def two_providers(laptop):
    """A caller, the server that it has chosen, the other one, and the ends of a connection."""
    endless = "--drain-timeout", 600  # so that no drain ends by its timeout during a test
    servers, caller = {laptop.provider(*endless) for _ in range(2)}, laptop.caller(*endless)
    chosen, *ends = caller.reach(*servers)
    other, = servers - {chosen}
    return caller, chosen, other, ends


def test_all_connections_go_to_one_provider_also_when_another_joins(laptop, two):
    caller, chosen, other, _ = two
    third = laptop.provider(name=f"{NAME}@1000")
    assert {caller.reach(chosen, other, third)[0] for _ in range(30)} == {chosen}


def test_first_connections_that_come_at_once_go_to_one_provider(laptop):
    for digit in range(3):
        laptop.expose("--", "echo", digit)
    caller = laptop.caller()
    answer, = {receive(near) for near in [caller.dial() for _ in range(30)]}
    assert int(answer) in range(3)


def test_spread_chooses_for_each_connection(laptop):
    servers, caller = {laptop.provider(), laptop.provider()}, laptop.caller("--spread")
    assert {caller.reach(*servers)[0] for _ in range(40)} == servers
    assert len(caller.link.lines("^connected to")) == 2


@pytest.mark.slow
def test_a_stream_waits_for_its_provider_until_the_timeout(laptop):
    patient = laptop.caller("--timeout", 60).dial(b"early")
    status, _, line = laptop.call("--timeout", 4.5)
    assert status == 1 and "no provider offers that name" in line
    assert receive(laptop.provider().accept(), 5) == b"early"
    patient.close()


def test_a_name_is_offered_only_while_its_server_listens(laptop):
    def await_offer(wanted):
        wait_until(lambda: wanted == any(
            row["providers"] for row in laptop.router.command("show", "capabilities")[
                "capabilities"]))
    server = Server(laptop)
    server.socket.close()
    provider = laptop.link("expose", NAME, "--allow-anyone", f"localhost:{server.port}")
    for times in (1, 2):
        provider.await_line("^not offering .* accepts no connections", times)
        await_offer(False)
        server.listen()
        provider.offering(times)
        await_offer(True)
        server.socket.close()


def test_a_refused_opening_goes_to_another_provider_and_stays_there(two):
    caller, chosen, other, ends = two
    chosen.socket.close()
    both_ways(*caller.ends(other))
    both_ways(*ends)
    chosen.listen()
    chosen.link.offering(2)
    assert caller.reach(chosen, other)[0] is other


@pytest.mark.slow
def test_bytes_that_a_server_has_got_go_to_no_other(laptop, two):
    """The caller never hears that the stream was accepted."""
    caller, chosen, other, ends = two
    port = laptop.router.agents()[chosen.link.id]["udp_port"]
    laptop.space.run("nft", "table ip mute { chain in { type filter hook input priority 0; }; }")
    both_ways(*ends)
    laptop.space.run("nft", f"add rule ip mute in udp sport {port} drop")
    near = caller.dial(b"pay")
    far = chosen.accept()
    chosen.link.signal(signal.SIGTERM)
    chosen.link.await_line("^draining")
    chosen.link.stop()
    try:
        assert far.recv(3) == b"pay"
    except ConnectionResetError:
        # On a slow machine, no bytes left with the opening, or the link stopped before its write.
        is_moved = other.socket in select.select([near, other.socket], [], [], HANG_SECONDS)[0]
    else:
        is_moved = False
    if is_moved:
        assert receive(other.accept(), 3) == b"pay"
    else:
        await_reset(near)
    assert not other.is_called()


def test_streams_of_a_killed_provider_are_reset_and_new_ones_go_to_another(two):
    caller, chosen, other, (near, _) = two
    chosen.link.kill()
    await_reset(near)
    # The other provider may confirm the exit before the closed port resets the stream.
    assert caller.link.await_line(
        f"^lost the provider {chosen.link.id} .*(process has exited|its port .* is closed).*; ")
    both_ways(*caller.ends(other))


@pytest.mark.timed
def test_a_provider_that_restarts_with_its_key_is_kept(laptop, tmp_path):
    key = "--key-file", tmp_path / "key.pem"
    server, caller = laptop.provider(*key), laptop.caller()
    near, _ = caller.ends(server)
    other = laptop.provider(name=f"{NAME}@1000")
    caller.link.signal(signal.SIGSTOP)  # so no router learns that the port is closed
    server.link.kill()
    laptop.router.command("agent", "remove", server.link.await_line(r"with the agent (\S+)")[1])
    laptop.expose(*key, server.port)
    caller.link.signal(signal.SIGCONT)
    await_reset(near)
    assert caller.link.await_line("it has restarted")
    assert caller.reach(server, other)[0] is server


def test_a_provider_that_drains_ends_after_its_last_stream(two):
    caller, chosen, other, (near, far) = two
    chosen.link.signal(signal.SIGTERM)
    chosen.link.await_line("^draining 1 stream")
    assert caller.reach(chosen, other)[0] is other
    both_ways(near, far, 1_000_000)
    near.shutdown(socket.SHUT_WR)
    far.sendall(b"last")
    far.close()
    assert receive(near) == b"last"
    assert chosen.link.wait() == 0 and not chosen.link.lines("^reset")


def test_a_caller_drains_until_a_second_signal(laptop, two):
    caller, _, _, ends = two
    caller.link.signal(signal.SIGTERM)
    caller.link.await_line("^draining 1 stream")
    with pytest.raises(ConnectionRefusedError):
        caller.dial()
    both_ways(*ends)
    assert caller.link.stop() == 0
    await_reset(*ends)
    assert caller.link.id not in laptop.router.agents()


def test_the_end_of_the_drain_resets_what_is_open(laptop):
    server, caller = laptop.provider("--drain-timeout", 0.1), laptop.caller()
    ends = caller.ends(server)
    assert server.link.stop() == 0
    await_reset(*ends)
    assert caller.link.await_line("longer --drain-timeout")
