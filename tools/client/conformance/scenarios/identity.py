# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios for keys, cookies and tags, by routing/identity-protocol.md."""
from __future__ import annotations

import time

from fields import (
    ACKNOWLEDGE, CONFLICT, DEREGISTER, HEARTBEAT, INFORM, MESSAGE, REGISTER, is_request)
from harness import Bench
from proofs import ROUTER_PUBLIC, check_proofs, check_tag, session_key
from registry import on_bench, scenario


@scenario
@on_bench
def identity_is_proved_in_register_heartbeat_and_deregister(bench: Bench) -> None:
    register = bench.admit()
    heartbeat = bench.heartbeat(register)
    bench.acknowledge(heartbeat)
    bench.tell(b"send 0 0")
    assert 4 not in dict(bench.message_with(b"sent").tlvs), "the router has not asked for tags"
    bench.tell(b"end")
    check_proofs(bench.challenge(DEREGISTER))
    check_proofs(register, bench.secret)
    check_tag(heartbeat, register)


@scenario
@on_bench
def identity_has_a_new_secret_and_the_same_session_key(bench: Bench) -> None:
    first = bench.admit(ROUTER_PUBLIC)
    bench.change_secret()
    bench.refuse(bench.heartbeat(first), 7)
    second = bench.admit(ROUTER_PUBLIC)
    check_tag(bench.heartbeat(second), second)
    check_proofs(second, bench.secret)
    assert session_key(second) == session_key(first)


@scenario
@on_bench
def identity_tags_are_added_to_messages_on_their_way(bench: Bench) -> None:
    register = bench.admit()
    tagged = []
    for size in (1_388, 1_408, 5_000):  # a full frame over IPv6, one over IPv4, and fragments
        bench.tell(b"request conformance/other %d" % size)
        plain = bench.expect("a request", is_request)
        bench.refuse(plain, 7)
        bench.refuse(bench.heartbeat(register), 7)
        register = bench.admit(ROUTER_PUBLIC)
        again = bench.expect("a tag", lambda frame: is_request(frame) and 4 in dict(frame.tlvs))
        assert again.ids == plain.ids
        tagged.append((again, register))
        bench.tell(b"", ACKNOWLEDGE, performative=INFORM, conversation=plain.conversation,
                   message=plain.message)
        bench.refuse(bench.message_with(b"answer 0"), 7)
        bench.refuse(bench.heartbeat(register), 7)
        register = bench.admit()
    for frame, register in tagged:
        check_tag(frame, register)


@scenario
@on_bench
def identity_tags_end_at_a_router_without_cookies(bench: Bench) -> None:
    register = bench.admit(ROUTER_PUBLIC)
    bench.refuse(bench.heartbeat(register), 7)
    assert not bench.register().heartbeat(register).tlvs


@scenario
@on_bench
def identity_conflicts_get_a_heartbeat_at_once_but_not_each(bench: Bench) -> None:
    register = bench.admit()
    last = bench.heartbeat(register)  # without an answer, the client would only repeat it
    for _ in range(50):
        bench.refuse(last._replace(conversation=0, message=0), CONFLICT, "claimed by 192.0.2.7")
    bench.tell(b"send 0 0")
    heartbeats = [bench.heartbeat(last)]
    bench.quiet = True
    while (frame := bench.expect("more frames", bool)).type == HEARTBEAT:
        heartbeats.append(frame)
    assert frame.type == MESSAGE and len(heartbeats) < 25, f"{len(heartbeats)} heartbeats"
    check_tag(heartbeats[0], register)


@scenario
@on_bench
def identity_register_waits_while_the_holder_is_asked(bench: Bench) -> None:
    register = bench.challenge()
    until = time.monotonic() + 1.5
    while (frame := bench.receive(until - time.monotonic())) is not None:
        assert frame == register and bench.router is bench.sockets[0], "it has given up"
    bench.acknowledge(register)
    check_tag(bench.heartbeat(register), register)


@scenario
@on_bench
def identity_router_that_sends_only_cookies_is_left(bench: Bench) -> None:
    for _ in range(100):
        register = bench.expect("a registration", lambda frame: frame.type == REGISTER)
        if bench.router is bench.sockets[1]:
            return
        bench.send_cookie(register)
    raise AssertionError("100 cookies were returned")


@scenario
@on_bench
def identity_cookie_with_a_bad_key_is_ignored(bench: Bench) -> None:
    first = bench.expect("a registration", lambda frame: frame.type == REGISTER)
    for key in (bytes(32), ROUTER_PUBLIC[:31]):
        bench.send_cookie(first, key)
    cookie = bench.send_cookie(first, ROUTER_PUBLIC)
    assert cookie in bench.expect("a new request", lambda frame: frame != first).data
