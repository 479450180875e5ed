# SPDX-License-Identifier: BSD-3-Clause
"""Whom posthaste-link lets call, and whom it lets answer."""
import signal

import pytest

from lab.link_site import Program
from lab.socket_routers import socket_port
from testkit.c_programs import program_of
from testkit.link_ends import NAME, Host, Key, Server, await_reset, both_ways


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

    friend.list.unlink()
    server.link.signal(signal.SIGHUP)
    server.link.await_line("No such file.*previous list remains in use")
    both_ways(*of_guest)

    rewrite(server.link, friend.list, f"guest\n{friend.id}\n", "line 1: invalid id")
    assert laptop.link("--check", "expose", NAME, "--allow", friend.list, 1).wait() == 1
    await_reset(*of_guest)
    both_ways(*of_friend)

    rewrite(server.link, friend.list, "", "lists no ids")
    await_reset(*of_friend)


def test_one_trusted_provider_is_found_among_many_others(lab, laptop):
    """No provider is listed under the id of its key, and the routers prefer the untrusted ones."""
    key, foreign, stranger = Key(lab, "trusted"), Key(lab, "foreign"), Server(laptop)
    links = [laptop.link("expose", f"{NAME}@{50 + number // 2}*1000", "--allow-anyone",
                         *(foreign.option if number % 2 else ()), stranger.port)
             for number in range(24)]
    for link in links:
        link.offering()
    server = laptop.provider(*key.option, name=f"{NAME}@10*1")
    assert laptop.caller("--trust", key.list).reach(server, stranger)[0] is server


@pytest.mark.slow
def test_only_a_trusted_provider_gets_a_stream(lab, laptop):
    key = Key(lab, "trusted")
    stranger = laptop.provider(name=f"{NAME}@1000*1000")
    caller = laptop.caller("--trust", key.list, "--timeout", 8)
    assert caller.is_refused(f"{stranger.link.id} offers it, but is not in")
    ends = caller.ends(laptop.provider(*key.option))
    assert not stranger.is_called()

    rewrite(caller.link, key.list, stranger.link.id, ": 1 id")
    await_reset(*ends)
    both_ways(*caller.ends(stranger))


@pytest.mark.parametrize("routers", [
    ["10.9.0.1"], ["[fd09::1]:4747"], ["127.0.0.1", "10.9.0.1"], ["127.0.0.1,10.9.0.1"],
    ["127.0.0.1.test"], ["localhost.test"], ["ws://127.0.0.1:4748"], ["wss://localhost"]], ids=str)
def test_beyond_loopback_connect_must_be_told_whom_to_trust(lab, routers):
    host = Host(lab, lab.namespace("alone"), *(f"--router={router}" for router in routers))
    for words in ([], ["--check"], ["--listen", 0]):
        refused = host.link("connect", NAME, *words)
        assert refused.wait() == 2
        line, = refused.lines()
        assert "--trust FILE" in line and "--trust-anyone" in line
    trust = "--trust", Key(lab, "server").list
    assert [host.link("--check", "connect", NAME, *words).wait()
            for words in (trust, ["--trust-anyone"], [*trust, "--trust-anyone"])] == [0, 0, 2]


@pytest.mark.namespaces
@pytest.mark.parametrize("hosts, router, status", [
    ("127.0.0.1 localhost\n::1 localhost", "localhost:4747", 0),
    ("127.0.0.1 localhost", "localhost", 0),
    ("::1 localhost\n10.9.0.1 localhost", "localhost", 2),
    ("127.0.0.1 router.test", "router.test", 2)])
def test_localhost_is_the_only_name_that_can_count_as_loopback(lab, hosts, router, status):
    file = lab.folder / "hosts"
    file.write_text(f"{hosts}\n")
    link = Host(lab, lab.namespace("alone"), "--router", router).link(
        "--check", "connect", NAME,
        prefix=["sh", "-c", f'mount --bind "{file}" /etc/hosts && exec "$@"', "sh"])
    assert link.wait() == status


def test_only_a_caller_that_was_told_nothing_warns(lab, laptop):
    warning = f"^warning: anyone who may offer {NAME} can answer"
    assert [bool(laptop.caller(*words).link.lines(warning))
            for words in ([], ["--trust-anyone"], ["--trust", Key(lab, "server").list])] == [
                True, False, False]


def test_several_callers_share_a_key_file(lab, laptop):
    key = Key(lab, "shared")
    server = laptop.provider("--allow", key.list)
    for ends in [laptop.caller(*key.option).ends(server) for _ in range(3)]:
        both_ways(*ends)


def test_a_new_key_file_is_named(laptop, tmp_path):
    for times in (1, 0):
        link = laptop.link("id", "--key-file", "key.pem", cwd=tmp_path)
        assert link.wait() == 0
        assert len(link.lines(f"^created a new private key in {tmp_path}/key.pem")) == times


def test_the_owner_sees_who_calls(lab, laptop):
    key = Key(lab, "friend")
    key.list.write_text(f"{key.id} build\x1b[2J host\n")
    server, caller = laptop.provider("--allow", key.list), laptop.caller(*key.option)
    for _ in range(2):
        caller.ends(server)
    who = rf"^caller {key.id} \(build[^\x1b]+ host\)"
    figures = r"2 streams in \d+ s, 10 bytes received, 200 bytes sent"
    assert server.link.lines(f"{who} has connected")
    assert laptop.router.agents()[key.id]["name"] == f"connect {NAME}"
    server.link.signal(signal.SIGUSR1)
    server.link.await_line(f"{who} is active with 2 open streams: {figures}")
    caller.link.signal(signal.SIGUSR1)
    caller.link.await_line(f"^provider {server.link.id} has 2 open streams")
    caller.link.signal(signal.SIGINT)
    caller.link.stop()
    server.link.await_line(f"{who} has disconnected: {figures}")


@pytest.fixture(name="between", scope="module")
def compiled_program(build):
    return program_of("between", build)


@pytest.mark.parametrize("wrong", [None, "provider", "caller"])
def test_each_end_checks_that_the_tls_key_yields_the_id_of_the_frames(lab, laptop, between, wrong):
    """An agent in between passes the packets on, under the id of their sender or under its own."""
    keys = {name: Key(lab, name) for name in ("provider", "caller")}
    shown = {**keys, wrong: Key(lab, "between")}
    # The tenant admits only the id of the key file, so the provider runs under that id.
    second, secret = "127.0.0.2", lab.folder / "a.secret"
    secret.touch(0o600)
    secret.write_text("s" * 32)
    tenant = {"secret_file": secret, "ids": keys["provider"].id, "accept_from": "@anyone"}
    router = lab.router("far", [socket_port("edge", "edge", [second], identity="open"),
                                ("tenant a", tenant)], laptop.space).start()
    far = Host(lab, laptop.space, "--router", second, "--secret-file", secret, router=router)
    server = far.provider(*keys["provider"].option, "--allow", shown["caller"].list)
    Program(lab, laptop.space, between, NAME, "127.0.0.1",
            shown["provider"].file, second, shown["caller"].file,
            keys["provider"].file).await_text("registered", 2)
    caller = laptop.caller(*keys["caller"].option, "--trust", shown["provider"].list)
    if wrong is None:
        both_ways(*caller.ends(server))
    else:
        whose = "its" if wrong == "provider" else "our"
        assert caller.is_refused(f"{whose} TLS key does not match {whose} id")
        assert not server.is_called()
