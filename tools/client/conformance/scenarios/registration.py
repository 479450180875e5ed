# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client registers, fails over and deregisters."""
from __future__ import annotations

from collections.abc import Callable

from fields import (
    ACKNOWLEDGE, CONFLICT, DEREGISTER, HEARTBEAT, INFORM, MESSAGE, NEW_SOCKET, REGISTER, REQUEST,
    SHUTS_DOWN)
from frames import Frame, read_tlvs
from harness import ECHO, PATIENCE, ROUTER, Bench
from registry import on_bench, scenario


def is_answer_to(request: Frame) -> Callable[[Frame], bool]:
    return lambda frame: frame.performative == INFORM and frame.ids == request.ids


@scenario
@on_bench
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
@on_bench
def forgotten_agent_registers_again(bench: Bench) -> None:
    bench.register().quiet = True
    heartbeat = bench.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT)
    bench.refuse(heartbeat, 7, "not registered here, or the lease has ended: register")
    bench.expect("a registration", lambda frame: frame.type == REGISTER, 0.5)


@scenario
@on_bench
def silent_router_is_left_for_another(bench: Bench) -> None:
    bench.register().quiet = True
    other = bench.sockets[1]
    frame = bench.expect("a registration at the other router",
                         lambda frame: frame.type == REGISTER and bench.router is other)
    session = dict(read_tlvs(frame.data)).get(41, b"")
    assert len(session) == 5 and session[:4] != bytes(4), "the session needs a higher epoch"


@scenario
@on_bench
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
@on_bench
def old_router_that_shuts_down_is_used_until_the_new_one_acknowledges(bench: Bench) -> None:
    check_move(bench, shuts_down=True)


@scenario
@on_bench
def old_router_that_is_silent_is_used_until_the_new_one_acknowledges(bench: Bench) -> None:
    check_move(bench, shuts_down=False)


def request_echo(bench: Bench, data: bytes) -> Frame:
    return bench.tell(data, ACKNOWLEDGE, performative=REQUEST, destination=ECHO, addressing=1,
                      conversation=bench.message)


def check_next_answer_is_own(bench: Bench) -> None:
    own = request_echo(bench, b"own")
    while not is_answer_to(own)(frame := bench.expect("the answer", bool)):
        assert frame.performative != INFORM, "it has answered a request for another agent"


def check_change_of_port(bench: Bench) -> None:
    register = bench.expect("a registration", lambda frame: frame.type == REGISTER)
    assert register.flags & NEW_SOCKET, "the register lacks the flag new socket"
    refused, router = bench.client, bench.router
    request_echo(bench, b"before")
    bench.refuse(register, CONFLICT)
    request_echo(bench, b"after")
    while bench.client == refused:
        register = bench.expect("a registration from another port", bool)
        assert register.type != MESSAGE, "it has responded to a request for another agent"
    assert register.type == REGISTER and register.flags & NEW_SOCKET and bench.router is router
    bench.acknowledge(register)
    check_next_answer_is_own(bench)


@scenario
@on_bench
def port_of_another_agent_is_replaced(bench: Bench) -> None:
    check_change_of_port(bench)


@scenario
@on_bench
def port_of_another_agent_is_replaced_after_a_refused_heartbeat(bench: Bench) -> None:
    bench.register().quiet = True
    bench.refuse(bench.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT), 7)
    bench.quiet = False
    check_change_of_port(bench)


@scenario
@on_bench
def port_of_another_agent_at_an_unused_router_gives_no_messages(bench: Bench) -> None:
    bench.register().router = bench.sockets[1]
    request_echo(bench, b"other")
    bench.router = bench.sockets[0]
    check_next_answer_is_own(bench)


@scenario
@on_bench
def superseded_agent_does_not_come_back(bench: Bench) -> None:
    bench.register().quiet = True
    bench.refuse(bench.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT), 13)
    frame = bench.receive(1.5)
    assert frame is None or frame.type != REGISTER


@scenario
@on_bench
def end_deregisters(bench: Bench) -> None:
    bench.register().tell(b"end")
    bench.acknowledge(bench.expect("a deregistration", lambda frame: frame.type == DEREGISTER))
    assert bench.process.wait(PATIENCE) == 0
