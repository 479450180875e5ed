# SPDX-License-Identifier: BSD-3-Clause
"""What a core does while its router may not know all providers of a name."""
import ctypes
import struct

import pytest

from sim.clients.c_core import ANSWER, Event
from sim.clients.calls import Call
from sim.clients.feeds import Audience
from sim.clients.wire import (
    ACK, ERROR, EXTENDED, HEADER, MESSAGE, NO_PROVIDER, OVERLOADED, QUERY, QUERY_REPLY, REGISTER,
    ROUTER, UNAUTHORISED, UNKNOWN_CAPABILITY, flags_of, payload_of, read_tlvs, tlvs_of)
from sim.protocol.test_client_offers import AGENT, OTHER, Wire, page
from sim.protocol.test_client_simulation import Scene

STARTING, SILENT, LAGGING, TABLE_FULL, NEW_CAUSE = 1, 2, 3, 4, 77
TLV_CURSOR, TLV_FLAGS, TLV_CAUSE, TLV_AGE, TLV_AFTER, TLV_SUBSCRIBER = 39, 40, 62, 63, 69, 70
UNREACHABLE, UNSETTLED, ACCEPTS_PARTIAL, BY_ID = 512, 1_024, 32, 64
NO_ANSWER, INCOMPLETE = 100, 118
STEP = 0.002


@pytest.fixture(name="wire")
def registered_core(core):
    made = Wire(core)
    yield made
    made.core.close()


def refuse(wire, frame, code, cause):
    flags = EXTENDED | flags_of(frame) & 0x7000 | UNSETTLED * bool(cause)
    wire.give(ERROR, code, flags, AGENT, ROUTER, HEADER.unpack_from(frame)[12:],
              bytes((TLV_CAUSE, 1, cause)) * bool(cause))


def refuse_until_the_end(wire, kind, code, cause):
    """Returns the call's error, its duration, and when which frames were sent."""
    began, sent, event = wire.now, [], Event()
    while wire.now < began + 60:
        wire.core.c.ph_core_due(wire.core.core, round(wire.now * 1e6))
        for _, frame in wire.core.output():
            if frame[3] == kind:
                sent.append((wire.now - began, frame))
                refuse(wire, frame, code, cause)
            elif frame[3] != MESSAGE:
                wire.answer(frame, ACK, frame[3])
        while wire.c.ph_core_event(wire.core.core, ctypes.byref(event)):
            wire.c.ph_free(event.message)
            if event.kind == ANSWER:
                return event.error, wire.now - began, sent
        wire.now += STEP
    raise AssertionError("the call does not end")


def start(wire, operation, **options):
    call = Call("job", timeout=5, **options)
    call.data = b""
    if operation == "providers":
        wire.call(wire.c.ph_core_providers, b"job", 5 * 10**6)
    else:
        getattr(wire.core, operation)(call, wire.now)


@pytest.mark.parametrize("cause", [STARTING, NEW_CAUSE])
@pytest.mark.parametrize("operation", ["providers", "gather"])
def test_a_refused_query_is_repeated_with_its_age_and_a_backoff(wire, operation, cause):
    start(wire, operation)
    error, seconds, sent = refuse_until_the_end(wire, QUERY, OVERLOADED, cause)
    assert (error, seconds) == (INCOMPLETE, pytest.approx(5, abs=0.01))
    assert sent[1][0] < 0.02 and len(sent) < 35
    assert 4.2 < sent[-1][0] <= 4.51, "the requests of a gathering need time"
    for at, query in sent:
        assert not tlvs_of(query)[TLV_FLAGS][0] & ACCEPTS_PARTIAL
        assert int.from_bytes(tlvs_of(query)[TLV_AGE], "big") == pytest.approx(1_000 * at, abs=1)


@pytest.mark.parametrize("operation", ["providers", "gather"])
def test_a_full_table_fails_a_query_at_once(wire, operation):
    start(wire, operation)
    error, _, sent = refuse_until_the_end(wire, QUERY, OVERLOADED, TABLE_FULL)
    assert (error, len(sent)) == (INCOMPLETE, 1) and not wire.c.ph_may_have_arrived(error)


def test_a_query_succeeds_once_the_router_is_complete(wire):
    start(wire, "providers")
    refuse(wire, wire.sent(QUERY)[0], OVERLOADED, STARTING)
    wire.now += 0.02
    wire.answer(wire.sent(QUERY)[0], QUERY_REPLY, payload=page(OTHER))
    assert wire.providers() == [OTHER]


def test_the_known_providers_come_at_once_and_are_marked_as_partial(wire):
    wire.call(wire.c.ph_core_known_providers, b"job", 10**7)
    query, = wire.sent(QUERY)
    assert tlvs_of(query)[TLV_FLAGS][0] & ACCEPTS_PARTIAL
    wire.give(QUERY_REPLY, SILENT, EXTENDED | UNSETTLED | UNREACHABLE, AGENT, ROUTER,
              HEADER.unpack_from(query)[12:], page(OTHER))
    event = Event()
    while wire.c.ph_core_event(wire.core.core, ctypes.byref(event)) and event.kind != ANSWER:
        pass
    assert (event.error, ctypes.string_at(event.message[0].data, 16)) == (INCOMPLETE, OTHER)
    wire.c.ph_free(event.message)


def test_pages_continue_after_an_id(wire):
    start(wire, "providers")
    first, = wire.sent(QUERY)
    assert tlvs_of(first)[TLV_FLAGS][0] & BY_ID and TLV_AFTER not in tlvs_of(first)
    wire.answer(first, QUERY_REPLY, payload=page(AGENT) + bytes((TLV_AFTER, 16)) + AGENT)
    second, = wire.sent(QUERY)
    assert tlvs_of(second)[TLV_AFTER] == AGENT
    wire.answer(second, QUERY_REPLY, payload=page(OTHER))
    assert wire.providers() == [AGENT, OTHER]


def test_a_list_starts_again_after_a_new_registration(wire):
    start(wire, "providers")
    wire.answer(wire.sent(QUERY)[0], QUERY_REPLY, payload=page(AGENT, cursor=1))
    for _ in range(400):
        wire.now += 0.01
        wire.core.due(wire.now)
        frames = {frame[3]: frame for _, frame in wire.core.output()}
        if REGISTER in frames:
            wire.answer(frames[REGISTER], ACK, REGISTER)
            break
        for frame in frames.values():
            wire.answer(frame, ERROR, UNAUTHORISED if frame[3] == QUERY else 1)
    wire.now += 1.1
    query = wire.sent(QUERY)[-1]
    assert tlvs_of(query)[TLV_CURSOR] == bytes(4)
    wire.answer(query, QUERY_REPLY, payload=page(OTHER))
    assert wire.providers() == [OTHER]


@pytest.mark.parametrize("code", [UNKNOWN_CAPABILITY, NO_PROVIDER])
@pytest.mark.parametrize("options", [{}, {"size": 9, "conversation": 7}, {"repeat": "never"}])
@pytest.mark.parametrize("operation", ["request", "send"])
@pytest.mark.parametrize("cause, waits, seconds", [
    (STARTING, False, 5), (TABLE_FULL, False, None), (TABLE_FULL, True, 5)])
def test_a_message_never_ends_as_no_provider(wire, code, options, operation, cause, waits, seconds):
    start(wire, operation, **options)
    plain, promptly, _ = refuse_until_the_end(wire, MESSAGE, code, 0)
    wire.now += 1
    start(wire, operation, waits=waits, **options)
    assert plain == code
    assert refuse_until_the_end(wire, MESSAGE, code, cause)[:2] == \
        (INCOMPLETE, pytest.approx(seconds or promptly, abs=0.1))


# With routers.

@pytest.fixture(name="scene")
def site_of_two_routers(core):
    made = Scene(core)
    yield made
    made.close()


@pytest.mark.parametrize("offer", ["job", "j*"])
def test_providers_that_leave_between_two_pages_hide_no_other(scene, offer):
    scene.begin(0, delay=0.1)
    providers = sorted((scene.start([offer]) for _ in range(80)), key=lambda each: each.id)
    scene.clock.run(3)
    call = scene.ask(gathers=True)
    assert scene.clock.run(1, lambda: scene.cluster.requests[-1].kind == QUERY)
    for each in providers[:3]:
        each.later(0.01, each.core.withdraw, offer, scene.clock.now)
    scene.settle()
    assert {each.id for each in providers[3:]} <= set(call.results)


def test_an_empty_request_learns_the_cause_too(scene):
    scene.begin(1)
    scene.providers[0].later(0, scene.providers[0].core.drain, scene.clock.now)
    scene.clock.run(1)
    scene.cluster.crash(1)
    scene.clock.run(1.5)
    call = Call("job", timeout=0.5)
    call.begin(0, scene.caller)
    call.data = b""
    scene.caller.later(0, scene.caller.core.request, call, scene.clock.now)
    scene.clock.run(1)
    assert (call.outcome, call.delivered) == ("Incomplete", False)


# Publishers.

@pytest.fixture(name="world")
def publisher_with_two_subscribers(core):
    world = Audience(1, core).begin(2)
    yield world
    world.close()


def give_partial_lists(world, cause, without=()):
    """Until `world.script.change` is deleted."""
    hidden = {each.id for each in without}

    def change(_, answer):
        if answer[3] != QUERY_REPLY:
            return answer
        payload = b"".join(bytes((kind, len(value))) + value
                           for kind, value in read_tlvs(payload_of(answer))
                           if kind != TLV_SUBSCRIBER or value[:16] not in hidden)
        marks = struct.pack("!HH", flags_of(answer) | UNSETTLED | UNREACHABLE, len(payload))
        return answer[:4] + bytes((cause,)) + answer[5:8] + marks + answer[12:64] + payload
    world.script.change = change


def close(world, within):
    core = world.sender.core
    core.finish(60, world.clock.now)
    world.sender.send([])
    assert world.clock.run(within, core.has_ended), "closing takes too long"
    return core.failure()


def queries_since(world, at):
    return [each for each in world.cluster.requests if each.kind == QUERY and each.at >= at]


@pytest.mark.parametrize("cause", [SILENT, TABLE_FULL])
def test_a_new_feed_runs_on_partial_lists_but_its_close_fails(world, cause):
    give_partial_lists(world, cause)
    world.sender.send([100] * 2_000)
    assert world.seconds_until_all_have_all() < 0.5
    began = world.clock.now
    assert close(world, 11) == NO_ANSWER and world.clock.now > began + 9
    queries = queries_since(world, began)
    assert 10 < len(queries) < 50
    assert all(each.tlvs[TLV_FLAGS][0] & ACCEPTS_PARTIAL for each in queries)
    assert int.from_bytes(queries[-1].tlvs[TLV_AGE], "big") > 9_000


@pytest.mark.parametrize("seconds", [0.1, 8, 20])
def test_a_subscriber_that_partial_lists_lack_gets_the_history(world, seconds):
    late = world.listeners[0]
    give_partial_lists(world, LAGGING, without=[late])
    late.down.cut = True
    world.sender.send([100] * 50)
    world.clock.run(0.1)
    late.down.cut = False
    world.clock.run(seconds)
    del world.script.change
    world.clock.run(1.5)
    assert late.has_all(world.sender) and close(world, 0.5) == 0


def test_a_member_that_partial_lists_lack_still_gets_retransmissions(world):
    world.sender.send([8])
    world.clock.run(1)
    give_partial_lists(world, TABLE_FULL, without=world.listeners[:1])
    world.sender.send([8])
    world.clock.run(2)
    world.listeners[0].down.loss = 0.2
    world.sender.send([1_000] * 200)
    assert world.seconds_until_all_have_all() < 2
