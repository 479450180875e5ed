# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which a router refuses a running client, is cut off, or is well again."""
from __future__ import annotations

from fields import (
    COOKIE, HEARTBEAT, ID_TAKEN, OVERLOADED, REGISTER, SHUTS_DOWN, UNAUTHORISED, UNREACHABLE)
from frames import Frame
from harness import ROUTER, router_ack
from registry import scenario
from scenarios.errors import unanswered_heartbeat
from scenarios.routers import shut_down
from stage import Stage

HELLO, TLV_CONDITION = 23, 49
WELL, NO_MOVES, CUT_OFF = range(3)


def request_at(stage: Stage, kind: int, router: int) -> Frame:
    return stage.expect(f"a request of type {kind} at router {router}", lambda frame: (
        frame.type == kind and stage.router_of(frame) == router))


def answer_hello(stage: Stage, router: int, condition: int) -> None:
    hello = request_at(stage, HELLO, router)
    stage.send(Frame(COOKIE, 0, 0, 0, hello.source, ROUTER, *hello.ids,
                     data=bytes((44, 24, *bytes(24), TLV_CONDITION, 1, condition))))


def register_after_loss(stage: Stage) -> Frame:
    """The first router has forgotten the client. Returns its register, which is not answered."""
    stage.error(unanswered_heartbeat(stage), UNAUTHORISED)
    return request_at(stage, REGISTER, 0)


def is_register(frame: Frame) -> bool:
    return frame.type == REGISTER


@scenario
def running_client_that_all_routers_refuse_goes_on_asking(stage: Stage) -> None:
    stage.error(register_after_loss(stage), UNAUTHORISED)
    refused = request_at(stage, REGISTER, 1)
    stage.error(refused, UNAUTHORISED, ID_TAKEN | UNREACHABLE)  # the holder's router is down
    again = stage.expect("the next round", lambda frame: (
        is_register(frame) and frame.message > refused.message))
    assert stage.router_of(again) == 0, "it does not begin with the first router"
    assert stage.time_of(again) > stage.time_of(refused) + 1.0, "it makes no pause"


@scenario
def router_that_stays_overloaded_is_left(stage: Stage) -> None:
    register = register_after_loss(stage)
    while stage.router_of(register) == 0:
        stage.error(register, OVERLOADED)
        register = stage.expect("the next register", is_register)
        assert len(stage.history) < 100, "it stays"


@scenario
def router_that_is_cut_off_is_left_only_for_one_that_is_not(stage: Stage) -> None:
    for condition in (CUT_OFF, NO_MOVES):
        assert not any(map(is_register, stage.frames)), "it moves to a router that is cut off"
        stage.send(router_ack(unanswered_heartbeat(stage),
                              told=SHUTS_DOWN + bytes((TLV_CONDITION, 1, CUT_OFF))))
        answer_hello(stage, 1, condition)
        if condition == CUT_OFF:
            request_at(stage, HEARTBEAT, 0)
    request_at(stage, REGISTER, 1)


@scenario
def first_router_gets_the_client_back_when_it_is_well(stage: Stage) -> None:
    shut_down(stage)
    stage.silent = False
    request_at(stage, REGISTER, 1)
    answer_hello(stage, 0, NO_MOVES)
    answer_hello(stage, 0, WELL)
    returned = request_at(stage, REGISTER, 0)
    hellos = [frame for frame in stage.history if frame.type == HELLO]
    assert returned.message > hellos[1].message, "it has returned to a router that was not well"
    stage.expect("a heartbeat at the first router", lambda frame: (
        frame.type == HEARTBEAT and frame.message > returned.message and
        stage.router_of(frame) == 0))
