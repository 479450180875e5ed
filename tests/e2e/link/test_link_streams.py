# SPDX-License-Identifier: BSD-3-Clause
"""What posthaste-link does with TCP connections: bytes, half-close, reset and limits."""
import concurrent.futures
import random
import select
import socket

import pytest

from lab.link import link_program
from lab.namespaces import run, wait_until
from testkit.link_ends import NAME, Key, await_reset, both_ways, receive, reset, transfer

EACH_WAY = pytest.mark.parametrize("way", [1, -1], ids=["from_client", "from_server"])


def test_the_link_needs_no_dpdk(build):
    libraries = run("ldd", link_program(build)).stdout
    assert "libngtcp2" in libraries and "librte" not in libraries


def test_bytes_of_any_length_arrive_unchanged(laptop):
    near, far = laptop.caller().ends(laptop.provider())
    for count in (1, 1199, 1400, 65_536, 65_537, 30_000_000):
        both_ways(near, far, count)


def test_a_server_may_speak_first(laptop):
    server = laptop.provider()
    near = laptop.caller().dial()
    transfer(server.accept(), near)


@EACH_WAY
def test_after_a_half_close_the_other_direction_goes_on(laptop, way):
    one, other = laptop.caller().ends(laptop.provider())[::way]
    one.sendall(b"last")
    one.shutdown(socket.SHUT_WR)
    assert receive(other) == b"last"
    transfer(other, one, 1_000_000)
    other.close()
    assert receive(one) == b""


@EACH_WAY
def test_a_reset_follows_its_bytes_and_ends_no_other_stream(laptop, way):
    server, caller = laptop.provider(), laptop.caller()
    bystanders = caller.ends(server)
    one, other = caller.ends(server)[::way]
    one.sendall(b"why")
    reset(one)
    assert receive(other, 3) == b"why"
    await_reset(other)
    both_ways(*bystanders)


@EACH_WAY
def test_a_sender_learns_that_its_reader_has_closed(laptop, way):
    one, other = laptop.caller().ends(laptop.provider())[::way]
    one.close()
    with pytest.raises(ConnectionError):
        for _ in range(1000):
            other.sendall(bytes(100_000))


@pytest.mark.slow
@EACH_WAY
def test_a_stream_that_nobody_reads_stops_only_its_own_sender(laptop, way):
    server, caller = laptop.provider(), laptop.caller()
    one, other = caller.ends(server)[::way]
    sent = 0
    while select.select([], [one], [], 0.5)[1]:
        sent += one.send(bytes(1 << 20))
        assert sent < 100 << 20, "the link buffers without a limit"
    both_ways(*caller.ends(server), 3_000_000)
    one.close()
    assert len(receive(other)) == sent


def test_many_streams_share_a_connection_and_leave_nothing_behind(laptop):
    """There are more of them than QUIC allows at first."""
    server, caller = laptop.provider("--max-streams", 100), laptop.caller()
    caller.ends(server)
    links = server.link, caller.link
    before = [link.descriptors() for link in links]
    for _ in range(8):
        clients = [caller.dial(b"%03d" % number) for number in range(90)]
        for _client in clients:
            with server.accept() as far:
                far.sendall(receive(far, 3))
        for number, near in enumerate(clients):
            assert receive(near) == b"%03d" % number
            (reset if number % 2 else socket.socket.close)(near)
        wait_until(lambda: all(link.descriptors() <= count for link, count in zip(links, before)),
                   what="the links close their sockets")
    assert len(caller.link.lines("^connected to")) == 1


@pytest.mark.slow
def test_streams_that_end_in_any_way_under_loss_keep_their_bytes_and_are_freed(laptop):
    provider, caller = laptop.expose("--max-streams", 300, "--", "cat"), laptop.caller()
    assert receive(first := caller.dial(b"x"), 1) == b"x"
    first.close()
    laptop.space.run("nft", "table ip loss { chain in { type filter hook input priority 0; "
                     "udp sport 4747 numgen random mod 100 < 5 drop; }; }")

    def use(seed):
        dice = random.Random(seed)
        data = dice.randbytes(int(2 ** dice.uniform(0, 18)))
        with caller.dial(data) as near:
            if dice.random() < 0.5:
                near.shutdown(socket.SHUT_WR)
                return receive(near) == data
            count = dice.choice((0, dice.randrange(len(data))))
            part = receive(near, count)
            dice.choice((reset, socket.socket.close))(near)
            return part == data[:count]
    with concurrent.futures.ThreadPoolExecutor(16) as threads:
        assert [seed for seed, right in enumerate(threads.map(use, range(300))) if not right] == []
    for link in (provider, caller.link):
        assert link.stop(40) == 0 and not link.lines("end of the drain")


@pytest.mark.parametrize("verb", ["expose", "connect"])
def test_a_stream_beyond_the_limit_is_refused(laptop, verb):
    limit = {verb: ("--max-streams", 1)}
    server = laptop.provider(*limit.get("expose", ()))
    caller = laptop.caller(*limit.get("connect", ()))
    first = caller.ends(server)
    assert caller.is_refused("limit of .*; raise .*--max-streams")
    assert not server.is_called()
    both_ways(*first)


@pytest.mark.timed
@pytest.mark.smoke
def test_at_the_limit_the_id_with_most_streams_loses_its_idlest(lab, laptop):
    """Its two processes have one share. The commands are slow to end."""
    key = Key(lab, "greedy")
    laptop.expose("--max-streams", 4, "--", "sh", "-c", "trap '' TERM; cat; sleep 9")
    greedy, other = [laptop.caller(*key.option) for _ in range(2)], laptop.caller()
    held = [caller.dial() for caller in 2 * greedy]
    for near in reversed(held):
        transfer(near, near)
    for near in [other.dial(), other.dial()]:
        transfer(near, near)
    await_reset(*held[2:])
    assert greedy[0].link.await_line("disconnected us to admit another caller")
    assert other.is_refused("limit of streams") and greedy[0].is_refused("limit of streams")
    for near in held[:2]:
        transfer(near, near)


def test_only_a_listener_that_names_another_address_is_open_to_others(laptop):
    private = laptop.caller().link
    public = laptop.link("connect", NAME, "--listen", "0.0.0.0:0").listening()
    assert f" 127.0.0.1:{private.port} " in laptop.space.run("ss", "-Hltn").stdout
    assert public.lines("anyone who reaches") and not private.lines("anyone who reaches")
    second = laptop.link("connect", NAME, "--listen", private.port)
    assert second.wait() == 1 and second.lines("already in use; choose another port")


@pytest.mark.parametrize("words, status, cure", [
    ("expose a/b 3003", 2, "--allow FILE, or pass --allow-anyone"),
    ("expose a/b --allow-anyone", 2, "give its ADDRESS"),
    ("expose a/b --allow-anyone http://localhost:3003", 2, "not a URL"),
    ("expose a/b --allow-anyone cat", 2, "a command comes after --"),
    ("expose a/b --allow-anyone -- no-such-program", 1, "give its full path"),
    ("expose a/b --allow missing.txt 3003", 1, "missing.txt: No such file"),
    ("connect a/b --secret-file missing.txt", 1, "missing.txt"),
    ("connect a/b --listen :3003", 2, "write 3003 for this host only"),
    ("connect a//B!", 2, "is not a valid capability name"),
    ("connect a/b --trust=", 2, "--trust"),
    ("expose a/b --allow-anyone /bin/cat", 2, "a command comes after --"),
    ("expose a/b --allow-anyone unix:/" + 107 * "x", 2, "1 to 107 bytes"),
    ("expose a/b --allow-anyone --env A,B -- cat", 2, "repeat the option"),
    ("connect a/b --silence-timeout 1", 1, "no router answers at 127.0.0.1; start one"),
    ("id", 2, "--key-file"),
])
def test_a_start_that_fails_writes_one_line_with_the_cure(lab, words, status, cure):
    done = lab.namespace("alone").run(link_program(lab.build), *words.split(), check=False,
                                      cwd=lab.folder, input="", timeout=60)
    line, = done.stderr.splitlines()
    assert (done.returncode, done.stdout) == (status, "") and cure in line
