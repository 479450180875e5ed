# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client's router is far away, shuts down, is crowded or full."""
from __future__ import annotations

import statistics
import struct
import time

from fields import (
    ERROR, EXTENDED, HEARTBEAT, OVERLOADED, QUERY, REGISTER, SHUTS_DOWN, UNAUTHORISED, attempt_of,
    name_of)
from frames import Frame, read_tlvs
from harness import ROUTER, router_ack
from registry import scenario, with_one_router
from scenarios.errors import unanswered_heartbeat
from scenarios.providers import WITH_UNAVAILABLE, query_flags
from stage import BOB, OTHER_NAME, Stage

TLV_SESSION, TLV_HEARTBEAT, TLV_RETRY = 41, 50, 51


def shut_down(stage: Stage) -> Frame:
    """The router says so in the ack of the heartbeat that is returned. Then all are silent."""
    heartbeat = unanswered_heartbeat(stage)
    stage.send(router_ack(heartbeat, told=SHUTS_DOWN))
    return heartbeat


@scenario
def router_that_is_far_away_gets_the_name_from_the_start(stage: Stage) -> None:
    stage.forget()
    stage.silent = True
    answered: set[tuple[int, int]] = set()
    for _ in range(3):
        heartbeat = stage.expect("a new heartbeat", lambda frame: (
            frame.type == HEARTBEAT and frame.ids not in answered))
        answered.add(heartbeat.ids)
        stage.pause(0.1)
        stage.bench.acknowledge(heartbeat)
    request = stage.call()
    assert (attempt_of(request), name_of(request)) == (1, OTHER_NAME.encode()), "it has no name"


@scenario
def router_change_makes_a_search_list_all_providers(stage: Stage) -> None:
    request = stage.call()
    old = stage.router_of(shut_down(stage))
    stage.silent = False
    copy = stage.expect("a copy at the other router", lambda frame: (
        frame.ids == request.ids and stage.router_of(frame) != old))
    stage.deny(copy, BOB, 60_000)
    # A query without flags may come before: it notes the providers of a silent message.
    query = stage.expect("the query of the search", lambda frame: (
        frame.type == QUERY and query_flags(frame) != 0))
    assert query_flags(query) == WITH_UNAVAILABLE, "only unavailable ones are listed"


@scenario
@with_one_router
def router_that_shuts_down_alone_is_asked_every_100_ms(stage: Stage) -> None:
    shut_down(stage)
    stage.forget()
    times = [stage.time_of(stage.expect("a request to the router", lambda frame: (
        frame.type in (HEARTBEAT, REGISTER)))) for _ in range(16)]
    waits = [round(later - earlier, 3) for earlier, later in zip(times, times[1:])]
    # A slow machine makes some waits longer. Without this rule, the least is 0.25 s less a quarter.
    assert statistics.median(waits) > 0.07 and sorted(waits)[3] < 0.16, waits


@scenario
@with_one_router
def crowded_router_gets_few_heartbeats_until_there_is_work(stage: Stage) -> None:
    stage.lease_ms, stage.told = 600_000, struct.pack("!BBI", TLV_HEARTBEAT, 4, 15_000)
    stage.offer()
    until = time.monotonic() + 45
    while time.time() < stage.time_of(stage.history[-1]) + 1.5:
        assert time.monotonic() < until, "the idle client sends a heartbeat every second"
        stage.read(0.1)
    stage.frames.clear()
    stage.call()
    for _ in range(3):  # the told interval is longer than the stage's patience
        stage.expect("a heartbeat while a request is open", lambda frame: frame.type == HEARTBEAT)


@scenario
@with_one_router
def full_router_is_asked_again_at_its_time(stage: Stage) -> None:
    """A slow suite answers too late, which is silence. So the client gets several tries."""
    stage.error(unanswered_heartbeat(stage), UNAUTHORISED)
    register = stage.expect("a register", lambda frame: frame.type == REGISTER)
    waits = []
    for _ in range(5):
        named_at = time.time()
        stage.send(Frame(ERROR, OVERLOADED, 0, EXTENDED, register.source, ROUTER, *register.ids,
                         data=struct.pack("!BBBBBI", 5, 1, OVERLOADED, TLV_RETRY, 4, 1_500)))
        stage.forget()
        before, register = register, stage.expect("the next one", lambda frame: (
            frame.type == REGISTER))
        waits.append(round(stage.time_of(register) - named_at, 3))
        epochs = {dict(read_tlvs(each.data)).get(TLV_SESSION) for each in (before, register)}
        if waits[-1] >= 1.5 and len(epochs) == 1:
            return
    raise AssertionError(f"it comes before its time, or with another epoch: {waits}")


@scenario
@with_one_router
def only_router_that_was_silent_gets_the_same_epoch(stage: Stage) -> None:
    """A higher one would outrank a successor that this router has not heard of yet."""
    unanswered_heartbeat(stage)
    asked: set[tuple[int, int]] = set()
    for _ in range(2):
        register = stage.expect("a new register", lambda frame: (
            frame.type == REGISTER and frame.ids not in asked))
        asked.add(register.ids)
        session = dict(read_tlvs(register.data)).get(TLV_SESSION, bytes(5))
        assert session[:4] == bytes(4), f"its epoch has risen: {session[:4].hex()}"
