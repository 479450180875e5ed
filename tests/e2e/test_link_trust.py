# SPDX-License-Identifier: BSD-3-Clause
"""Whom posthaste-link lets call, and whom it lets answer."""
import signal

import pytest

from c_programs import program_of
from lab.link import key_id
from lab.link_site import Program, listening_router
from link_ends import NAME, Host, await_reset, both_ways


class Key:
    """A key file, and a file that lists its id."""

    def __init__(self, lab, name):
        self.file, self.list = lab.folder / f"{name}.pem", lab.folder / f"{name}.txt"
        self.id = key_id(lab.build, self.file)
        self.list.write_text(self.id + "\n")
        self.option = "--key-file", self.file


def rewrite(link, file, text, line):
    times = len(link.lines(line)) + 1
    file.write_bytes(text.encode())
    link.signal(signal.SIGHUP)
    link.await_line(line, times)


def test_a_key_reaches_the_server_only_while_it_is_listed(lab, laptop):
    friend, guest = Key(lab, "friend"), Key(lab, "guest")
    server = laptop.provider("--allow", friend.list)
    caller = laptop.caller(*guest.option)
    assert caller.is_refused(f"it does not allow {guest.id}; add")
    assert server.link.await_line(f"^refused {guest.id}") and not server.is_called()

    rewrite(server.link, friend.list,
            f"\ufeff# callers\r\n\r\n {friend.id}\r\n{guest.id.upper()}  # a guest", ": 2 ids")
    of_guest, of_friend = caller.ends(server), laptop.caller(*friend.option).ends(server)

    rewrite(server.link, friend.list, f"{friend.id}\nguest\n", "line 2: .*previous list stays")
    both_ways(*of_guest)

    rewrite(server.link, friend.list, friend.id, ": 1 id")
    await_reset(*of_guest)
    both_ways(*of_friend)

    rewrite(server.link, friend.list, "", "lists nobody")
    await_reset(*of_friend)


@pytest.mark.timed
def test_only_a_trusted_provider_gets_a_stream(lab, laptop):
    key = Key(lab, "trusted")
    stranger = laptop.provider(name=f"{NAME}@1000*1000")
    caller = laptop.caller("--trust", key.list, "--timeout", 2)
    assert caller.is_refused(f"{stranger.link.id} offers it, but is not in")
    ends = caller.ends(laptop.provider(*key.option))
    assert not stranger.is_called()

    rewrite(caller.link, key.list, stranger.link.id, ": 1 id")
    await_reset(*ends)
    both_ways(*caller.ends(stranger))
    warning = f"^warning: anyone who may offer {NAME} can answer"
    assert laptop.caller().link.lines(warning) and not caller.link.lines(warning)


def test_several_callers_share_a_key_file(lab, laptop):
    key = Key(lab, "shared")
    server = laptop.provider("--allow", key.list)
    for ends in [laptop.caller(*key.option).ends(server) for _ in range(3)]:
        both_ways(*ends)


@pytest.mark.timed
def test_a_second_expose_with_one_key_replaces_the_first(lab, laptop):
    key = Key(lab, "shared")
    first, second = laptop.provider(*key.option), laptop.provider(*key.option)
    assert first.link.wait() == 1 and first.link.lines("a key file of its own")
    both_ways(*laptop.caller().ends(second))


@pytest.fixture(name="between", scope="module")
def compiled_program(build):
    return program_of("between", build)


@pytest.mark.parametrize("wrong", [None, "provider", "caller"])
def test_each_end_checks_that_the_tls_key_yields_the_id_of_the_frames(lab, laptop, between, wrong):
    """An agent in between passes the packets on, under the id of their sender or under its own."""
    keys = {name: Key(lab, name) for name in ("provider", "caller")}
    shown = {**keys, wrong: Key(lab, "between")}
    second = "127.0.0.1:4748"
    far = Host(lab, laptop.space, "--router", second,
               router=listening_router(lab, laptop.space, second))
    server = far.provider(*keys["provider"].option, "--allow", shown["caller"].list)
    Program(lab, laptop.space, between, NAME, "127.0.0.1",
            shown["provider"].file, second, shown["caller"].file,
            keys["provider"].file).await_text("registered", 2)
    caller = laptop.caller(*keys["caller"].option, "--trust", shown["provider"].list)
    if wrong is None:
        both_ways(*caller.ends(server))
    else:
        whose = "its" if wrong == "provider" else "our"
        assert caller.is_refused(f"{whose} TLS key does not yield {whose} id")
        assert not server.is_called()
