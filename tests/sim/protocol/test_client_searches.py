# SPDX-License-Identifier: BSD-3-Clause
"""A search for the provider that has a message concludes nothing from a partial list."""
import contextlib

import pytest

from sim.clients.processes import World
from sim.clients.routers import SETTLE_SECONDS
from sim.clients.wire import (
    QUERY, QUERY_REPLY, REGISTER, REPORT, UNREACHABLE, UNSETTLED, flags_of, with_flags)
from sim.protocol.test_client_failover import lost_call
from sim.protocol.test_client_simulation import Scene

SILENT, TABLE_FULL, NEW_CAUSE, TLV_FORMERS = 2, 4, 99, 54


class SoleRouter(Scene):
    def __init__(self, core):
        World.__init__(self, 1, core, routers=1)


@pytest.fixture(name="scene")
def two_routers(core):
    with contextlib.closing(Scene(core).begin(3)) as made:
        yield made


@pytest.fixture(name="sole")
def one_router_without_a_store(core):
    with contextlib.closing(SoleRouter(core).begin(2)) as made:
        yield made


def make_lists_partial(scene, cause, only=lambda query: True):
    def change(_, answer):
        query = next((each for each in scene.cluster.requests[::-1] if each.kind == QUERY), None)
        if answer[3] != QUERY_REPLY or not only(query):
            return answer
        partial = with_flags(answer, flags_of(answer) | UNREACHABLE | UNSETTLED)
        return partial[:4] + bytes([cause]) + partial[5:]
    scene.script.change = change


def crash_with_the_ack(scene, stall, **options):
    """A provider starts a request and stalls. Its ACK is lost, and the router restarts."""
    call = scene.ask(work=0.2, **options)
    assert scene.clock.run(1, lambda: call.begun)
    call.begun[0][1].stall(stall)
    scene.cluster.restart(0)
    scene.settle()
    return call


@pytest.mark.parametrize("cause, most", [(SILENT, 100), (TABLE_FULL, 20), (NEW_CAUSE, 100)])
def test_a_lost_request_waits_for_a_complete_list(scene, cause, most):
    make_lists_partial(scene, cause)
    before = len(scene.cluster.requests)
    short, long = (lost_call(scene, 0.001, timeout=timeout) for timeout in (1, 30))
    scene.clock.run(8)
    assert (short.outcome, short.delivered, long.outcome) == ("Incomplete", None, None)
    assert not short.begun and not long.begun
    assert sum(each.kind == QUERY for each in scene.cluster.requests[before:]) < most
    del scene.script.change
    scene.settle(1.5)
    assert (long.outcome, len(long.begun)) == ("ok", 1)


@pytest.mark.parametrize("is_lost", [False, True], ids=["partial", "lost"])
def test_a_recheck_must_be_complete_too(scene, is_lost):
    scene.script.waits[0, REGISTER] = 60
    scene.join()  # at the other router
    scene.clock.run(6)
    rechecks = []

    def is_recheck(query):
        return TLV_FORMERS not in query.tlvs and not rechecks.append(len(call.begun))

    def answers(router, datagram):
        return [] if datagram[3] == QUERY and is_recheck(scene.cluster.requests[-1]) else None
    if is_lost:
        scene.script.answers = answers
    else:
        make_lists_partial(scene, SILENT, is_recheck)
    call = lost_call(scene, 0.001, strategy="weighted")
    scene.settle()
    last = [each for each in scene.cluster.requests if each.kind == QUERY][-1]
    assert rechecks and TLV_FORMERS in last.tlvs and (call.outcome, len(call.begun)) == ("ok", 1)


def test_a_partial_list_finds_the_provider_that_has_the_message(scene):
    make_lists_partial(scene, TABLE_FULL)
    until = scene.clock.now + 0.01
    scene.script.lose = lambda frame: flags_of(frame) & REPORT and scene.clock.now < until
    calls = [scene.ask(is_request=False, strategy="weighted", timeout=0.15) for _ in range(10)]
    scene.settle()
    assert {(call.outcome, len(call.begun)) for call in calls} == {("ok", 1)}


def test_a_partial_list_can_replace_a_silent_provider(scene):
    make_lists_partial(scene, TABLE_FULL)
    call = scene.ask(work=0.2, repeat="if-silent")
    scene.await_begun(call).stall(20)
    scene.settle(3)
    assert (call.outcome, len(call.begun)) == ("ok", 2)


def test_a_restarted_router_cannot_vouch_for_an_older_request(sole):
    call = crash_with_the_ack(sole, 20)
    assert (call.outcome, call.delivered, len(call.begun)) == ("Incomplete", None, 1)
    assert call.ended_at - call.started_at < SETTLE_SECONDS + 0.5


@pytest.mark.parametrize("strategy", ["sticky", "weighted"])
def test_a_provider_that_returns_to_a_restarted_router_keeps_its_request(sole, strategy):
    call = crash_with_the_ack(sole, 1, strategy=strategy)
    assert (call.outcome, len(call.begun)) == ("ok", 1)


def test_a_request_that_may_run_twice_survives_a_restart(sole):
    call = crash_with_the_ack(sole, 20, repeat="if-silent")
    assert (call.outcome, len(call.begun)) == ("ok", 2)


@pytest.mark.parametrize("size", [8, 50_000])
def test_what_is_sent_to_a_silent_router_survives_its_restart(sole, size):
    sole.cluster.crash(0)
    sole.clock.run(1.5)
    calls = [sole.ask(size=size, is_request=is_request, conversation=conversation)
             for is_request in (True, False) for conversation in (None, 1, 1)]
    sole.clock.after(1, sole.cluster.restart, 0)
    sole.settle()
    assert {(call.outcome, len(call.begun)) for call in calls} == {("ok", 1)}


def test_a_steady_caller_loses_only_the_first_calls_after_a_crash(sole):
    sole.seconds()
    sole.cluster.crash(0)
    sole.clock.after(0.5, sole.cluster.restart, 0)
    calls = []
    for _ in range(300):
        calls.append(sole.ask())
        sole.clock.run(0.01)
    sole.settle()
    assert {call.outcome for call in calls[:3]} <= {"ok", "Incomplete"}
    assert {(call.outcome, len(call.begun)) for call in calls[3:]} == {("ok", 1)}


def test_another_router_vouches_for_a_lost_request(scene):
    scene.cluster.crash(0)
    scene.clock.after(0.05, scene.cluster.restart, 0)
    assert scene.seconds() < SETTLE_SECONDS + 1.5


def test_another_router_knows_the_provider_that_a_restart_has_forgotten(scene):
    call = crash_with_the_ack(scene, 8)
    assert (call.outcome, len(call.begun)) == ("ok", 1)


def test_a_call_fails_soon_if_all_routers_have_restarted(scene):
    scene.cluster.restart(1)
    call = crash_with_the_ack(scene, 20)
    assert (call.outcome, len(call.begun)) == ("Incomplete", 1)
    assert call.ended_at - call.started_at < 2 * SETTLE_SECONDS + 1
