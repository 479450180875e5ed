#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Checks whether a client keeps to routing/wire-format.md and routing/agent-protocol.md.

The suite plays the router and another agent, on loopback sockets. The client is a program, the
adapter, which is started as

    PROGRAM ARGUMENTS... 127.0.0.1,127.0.0.2 PORT

It registers with the capability conformance/echo and a lease of 3 s, at the first router that
answers. It answers each request to this capability with the same data. All others are orders:

    request NAME BYTES   sends a request of so many bytes to a capability, and waits 5 s; then sends
                         back the message "answer BYTES" or "error CODE"
    send COUNT BYTES     sends back so many acknowledged messages; then the message "sent"
    end                  deregisters and ends with status 0

The scenarios named "identity ..." check routing/identity-protocol.md, and need the command openssl.
For them the adapter has a key, the id of that key, and the secret in the file that the environment
variable SECRET_FILE names. Check a client that has no key with --skip identity.

The scenarios named "extended ..." check the rules for the flag extended, with the further orders
in README.md. One of them names only the first router. Check a basic client with --skip extended.

The scenarios named "extended pool ..." check the moves of queued requests. Check a client that does
not move requests, such as that of release 1.2.0, with --skip pool.
"""
from __future__ import annotations

import argparse
import functools
import importlib
import inspect
import struct
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from fields import (
    ACKNOWLEDGE, CONFLICT, DEREGISTER, HEARTBEAT, INFORM, MESSAGE, REGISTER, REQUEST, SHUTS_DOWN,
    is_request)
from frames import Frame, read_tlvs
from harness import ECHO, PATIENCE, ROUTER, Bench
from proofs import ROUTER_PUBLIC, check_proofs, check_tag, session_key
from registry import ALONE, EXTENDED_SCENARIOS, SCENARIOS, WITH_ONE_ROUTER, WITH_ONE_SLOT, scenario
from stage import Stage

THREADS = 6  # for the extended scenarios, which mostly wait for the client's timers

for topic in ("sending", "errors", "providers", "calling", "answering", "receiving", "congestion",
              "waits", "reports", "limits", "routers", "moves", "basic", "packs", "policies",
              "pool_caller", "pool_provider"):
    importlib.import_module(f"extended_{topic}")


def is_answer_to(request: Frame) -> Callable[[Frame], bool]:
    return lambda frame: frame.performative == INFORM and frame.ids == request.ids


@scenario
def registration_is_sent_again_and_renewed(bench: Bench) -> None:
    first = bench.expect("a registration", lambda frame: frame.type == REGISTER)
    assert first.destination == ROUTER and first.addressing == 0
    names = [value[4:] if kind == 36 else value for kind, value in read_tlvs(first.data)
             if kind in (1, 36)]
    assert names == [b"conformance/echo"], names
    again = bench.expect("the same again", lambda frame: frame.type == REGISTER, 1.0)
    assert again == first
    bench.quiet = True
    bench.acknowledge(again)
    bench.expect("a heartbeat within a third of the lease",
                 lambda frame: frame.type == HEARTBEAT, 1.3)


@scenario
def forgotten_agent_registers_again(bench: Bench) -> None:
    bench.register().quiet = True
    heartbeat = bench.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT)
    bench.refuse(heartbeat, 7, "not registered here, or the lease has ended: register")
    bench.expect("a registration", lambda frame: frame.type == REGISTER, 0.5)


@scenario
def silent_router_is_left_for_another(bench: Bench) -> None:
    bench.register().quiet = True
    other = bench.sockets[1]
    frame = bench.expect("a registration at the other router",
                         lambda frame: frame.type == REGISTER and bench.router is other)
    session = dict(read_tlvs(frame.data)).get(41, b"")
    assert len(session) == 5 and session[:4] != bytes(4), "the session needs a higher epoch"


@scenario
def router_that_shuts_down_is_left_at_once(bench: Bench) -> None:
    bench.register().quiet = True
    heartbeat = bench.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT)
    assert len(heartbeat.data) >= 3, "the ack needs room for the router's state"
    bench.acknowledge(heartbeat, told=SHUTS_DOWN)
    frame = bench.expect("a registration", lambda frame: frame.type == REGISTER, 0.5)
    assert bench.router is bench.sockets[1], "at the other router"
    session = dict(read_tlvs(frame.data)).get(41, b"")
    assert len(session) == 5 and session[:4] != bytes(4), "the session needs a higher epoch"


def is_answered_through(bench: Bench, router: int, client: tuple[str, int]) -> bool:
    """Sends a request through a router. False: the answer goes to the other one."""
    bench.router, bench.client = bench.sockets[router], client
    request = bench.tell(b"abc", ACKNOWLEDGE, performative=REQUEST, destination=ECHO, addressing=1)
    bench.report(bench.expect("the answer", is_answer_to(request)))
    return bench.router is bench.sockets[router]


def check_move(bench: Bench, shuts_down: bool) -> None:
    def is_at_new_router(frame: Frame) -> bool:
        return frame.type == REGISTER and bench.router is bench.sockets[1]

    bench.register().quiet = True
    heartbeat = bench.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT)
    old = bench.client
    if shuts_down:
        bench.acknowledge(heartbeat, told=SHUTS_DOWN)
    bench.expect("a registration at the other router", is_at_new_router)
    assert is_answered_through(bench, 0, old), "the new router has not acknowledged yet"
    bench.quiet = False
    bench.acknowledge(bench.expect("the registration again", is_at_new_router))
    assert is_answered_through(bench, 1, bench.client), "the new router has acknowledged"


@scenario
def old_router_that_shuts_down_is_used_until_the_new_one_acknowledges(bench: Bench) -> None:
    check_move(bench, shuts_down=True)


@scenario
def old_router_that_is_silent_is_used_until_the_new_one_acknowledges(bench: Bench) -> None:
    check_move(bench, shuts_down=False)


@scenario
def superseded_agent_does_not_come_back(bench: Bench) -> None:
    bench.register().quiet = True
    bench.refuse(bench.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT), 13)
    frame = bench.receive(1.5)
    assert frame is None or frame.type != REGISTER


@scenario
def end_deregisters(bench: Bench) -> None:
    bench.register().tell(b"end")
    bench.acknowledge(bench.expect("a deregistration", lambda frame: frame.type == DEREGISTER))
    assert bench.process.wait(PATIENCE) == 0


@scenario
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
def identity_has_a_new_secret_and_the_same_session_key(bench: Bench) -> None:
    first = bench.admit(ROUTER_PUBLIC)
    bench.change_secret()
    bench.refuse(bench.heartbeat(first), 7)
    second = bench.admit(ROUTER_PUBLIC)
    check_tag(bench.heartbeat(second), second)
    check_proofs(second, bench.secret)
    assert session_key(second) == session_key(first)


@scenario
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
def identity_tags_end_at_a_router_without_cookies(bench: Bench) -> None:
    register = bench.admit(ROUTER_PUBLIC)
    bench.refuse(bench.heartbeat(register), 7)
    assert not bench.register().heartbeat(register).tlvs


@scenario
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
def identity_register_waits_while_the_holder_is_asked(bench: Bench) -> None:
    register = bench.challenge()
    until = time.monotonic() + 1.5
    while (frame := bench.receive(until - time.monotonic())) is not None:
        assert frame == register and bench.router is bench.sockets[0], "it has given up"
    bench.acknowledge(register)
    check_tag(bench.heartbeat(register), register)


@scenario
def identity_router_that_sends_only_cookies_is_left(bench: Bench) -> None:
    for _ in range(100):
        register = bench.expect("a registration", lambda frame: frame.type == REGISTER)
        if bench.router is bench.sockets[1]:
            return
        bench.send_cookie(register)
    raise AssertionError("100 cookies were returned")


@scenario
def identity_cookie_with_a_bad_key_is_ignored(bench: Bench) -> None:
    first = bench.expect("a registration", lambda frame: frame.type == REGISTER)
    for key in (bytes(32), ROUTER_PUBLIC[:31]):
        bench.send_cookie(first, key)
    cookie = bench.send_cookie(first, ROUTER_PUBLIC)
    assert cookie in bench.expect("a new request", lambda frame: frame != first).data


def run_extended(command: list[str], cache: str, name: str) -> str:
    """The reason of the failure; empty if the scenario passed."""
    # Without a cache, an adapter in Python spends most of its time on compiling its modules.
    environment = {"PYTHONPYCACHEPREFIX": cache, "PYTHONDONTWRITEBYTECODE": "",
                   "ONE_SLOT": "1" if EXTENDED_SCENARIOS[name] in WITH_ONE_SLOT else ""}
    stage = Stage(command, environment, 1 if EXTENDED_SCENARIOS[name] in WITH_ONE_ROUTER else 2)
    try:
        stage.start()
        EXTENDED_SCENARIOS[name](stage)
        return ""
    except (AssertionError, KeyError, ValueError, struct.error) as error:  # or a field is missing
        places = [f"{place.name}:{place.lineno}"
                  for place in traceback.extract_tb(error.__traceback__)[1:3]]
        return f"{error} ({', '.join(places)})".lstrip()
    finally:
        stage.bench.close()


def run(command: list[str], only: str = "", skip: str = "") -> dict[str, str]:
    """Runs the scenarios; the reason of each failure, empty where it passed, by name."""
    def is_chosen(name: str) -> bool:
        return only in name and not any(word and word in name for word in skip.split(","))

    results = {}
    for check in SCENARIOS:
        if is_chosen(check.__name__):
            bench = Bench(command)
            try:
                check(bench)
                results[check.__name__] = ""
            except AssertionError as error:
                results[check.__name__] = str(error) or "line " + str(
                    inspect.trace()[-1].lineno)
            finally:
                bench.close()
    names = [*filter(is_chosen, EXTENDED_SCENARIOS)]
    with tempfile.TemporaryDirectory() as cache, ThreadPoolExecutor(THREADS) as pool:
        run_one = functools.partial(run_extended, command, cache)
        serial = {name: run_one(name) for name in names  # the first one fills the cache
                  if name == names[0] or EXTENDED_SCENARIOS[name] in ALONE}
        results.update(zip(names, pool.map(
            lambda name: serial[name] if name in serial else run_one(name), names)))
    return results


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", metavar="WORD",
                        help="scenarios with this in their name")
    parser.add_argument("--skip", default="", metavar="WORD[,WORD...]",
                        help="leave out scenarios with any of these in their name")
    parser.add_argument("program", nargs="+", help="the adapter and its arguments")
    options = parser.parse_args()
    results = run(options.program, options.only, options.skip)
    for name, reason in results.items():
        print(f"{'failed' if reason else 'passed'}  {name.replace('_', ' ')}"
              f"{': ' if reason else ''}{reason}")
    return 1 if any(results.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
