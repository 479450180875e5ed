# SPDX-License-Identifier: BSD-3-Clause
"""Receipts, gathering, waiting for a destination, and finishing, in virtual time."""
import types

import pytest

from sim.clients.calls import data_of
from sim.clients.network import Link
from sim.clients.wire import DRAINING, QUERY
from sim.protocol.test_client_simulation import Scene


@pytest.fixture(name="scene")
def caller_and_two_providers(core):
    scene = Scene(core).begin(2)
    yield scene
    scene.close()


def seconds_of(call):
    return call.ended_at - call.started_at


def finish(scene, process, timeout):
    """Returns the seconds until it has deregistered."""
    start = scene.clock.now
    process.later(0.0, lambda: process.core.finish(timeout, start))
    assert scene.clock.run(40, lambda: process.id not in scene.cluster.sessions)
    return scene.clock.now - start


@pytest.mark.parametrize("repeat, outcome, begun", [("never", "Gone", 1), ("if-gone", "ok", 2)])
def test_a_provider_that_has_closed_is_gone_also_if_pings_get_lost(scene, repeat, outcome, begun):
    call = scene.ask(work=3, repeat=repeat, timeout=30)
    provider = scene.await_begun(call)
    scene.clock.run(0.1)
    scene.caller.up.cut = True
    finish(scene, provider, 1)
    scene.clock.after(0.7, setattr, scene.caller.up, "cut", False)
    scene.settle()
    assert (call.outcome, len(call.begun)) == (outcome, begun) and seconds_of(call) < 6


def test_a_stream_that_resumes_during_the_search_for_another_provider_stays(scene):
    call = scene.ask(work=3.2, parts=600, part_pause=0.005, repeat="if-silent")
    provider = scene.await_begun(call)
    provider.up.cut = True
    scene.script.answers = lambda _, frame: [] if frame[3] == QUERY and not call.parts_taken \
        else None
    scene.clock.after(3, setattr, provider.up, "cut", False)
    scene.settle()
    assert (call.outcome, len(call.begun)) == ("ok", 1)


def test_a_message_that_awaits_its_second_provider_ends_as_closed(scene):
    call = scene.ask(is_request=False, headers={"needs": "a probe"})
    scene.script.lose = lambda datagram: call.begun and datagram[16:32] == scene.caller.id
    scene.await_begun(call).kill()
    for provider in scene.providers:
        provider.stall(10)
    finish(scene, scene.caller, 2)
    scene.settle()
    assert call.outcome == "Closed"


@pytest.mark.parametrize("by, conversation", [("id", None), ("id", 1), ("name", 1), ("name", None)])
def test_each_message_of_a_stream_has_its_own_timeout(scene, by, conversation):
    to = "job" if by == "name" else scene.providers[0].id
    scene.seconds(to)
    scene.caller.up.cut = True
    calls = [scene.ask(to, is_request=False, conversation=conversation,
                       timeout=(0.5, 9)[number // 50 % 2]) for number in range(600)]
    scene.clock.after(1, setattr, scene.caller.up, "cut", False)
    scene.settle()
    for call in calls:
        assert (call.outcome, len(call.begun)) == (("ok", 1) if call.timeout == 9 else
                                                   ("NoAnswer", 0))
        assert call.timeout == 9 or seconds_of(call) == pytest.approx(0.5, abs=0.002)


@pytest.mark.parametrize("delay", [0.025, 0.035, 0.1])
def test_lost_fragments_are_repeated_after_the_round_trip_has_outgrown_the_timeout(scene, delay):
    to, link = scene.providers[0].id, scene.caller.up
    scene.seconds(to)
    link.cut, link.delay = True, delay
    scene.clock.after(0.01, setattr, link, "cut", False)
    assert scene.seconds(to, 20_000, timeout=8) < 1


@pytest.mark.parametrize("outage", [2.0, 2.3, 2.6, 2.9])
def test_an_answer_after_an_outage_does_not_hold_up_later_repetitions(scene, outage):
    provider, to = scene.providers[0], scene.providers[0].id
    provider.up.cut = True
    scene.clock.after(outage, setattr, provider.up, "cut", False)
    scene.seconds(to, 5_000)
    scene.caller.up.cut = True
    scene.clock.after(0.01, setattr, scene.caller.up, "cut", False)
    assert scene.seconds(to) < 1.6


def test_messages_of_named_conversations_share_frames_and_keep_their_order(scene):
    provider = scene.providers[0]
    scene.seconds(provider.id)
    before = scene.caller.up.datagrams
    calls = [scene.ask(provider.id, is_request=False, conversation=1 + number // 100)
             for number in range(300)]
    scene.settle()
    assert scene.caller.up.datagrams - before < 20 and provider.received[1:] == calls


def test_a_gathering_has_a_result_for_each_provider_by_its_timeout(scene):
    first, second = scene.providers
    second.stall(2)
    call = scene.ask(gathers=True, timeout=1, headers={"a": "b"})
    scene.settle()
    assert call.results == {first.id: ("ok", (data_of(0, 8), {"a": "b"})),
                            second.id: ("NoAnswer", False)}
    assert seconds_of(call) == pytest.approx(1, abs=0.002) and not scene.caller.core.leftovers()


def test_a_gathering_without_a_list_or_without_providers_ends(scene):
    nobody = scene.ask("mistyped", gathers=True)
    scene.settle(0.5)
    scene.caller.up.cut = True
    unlisted = scene.ask(gathers=True, timeout=0.5)
    scene.settle(0.51)
    assert (nobody.results, unlisted.outcome) == ({}, "NoAnswer")
    assert not scene.caller.core.leftovers()


def test_a_forgotten_gathering_tells_its_providers(scene):
    call = scene.ask(gathers=True, work=1)
    scene.caller.later(0.5, scene.caller.cancel, call)
    scene.clock.run(2)
    assert len(call.begun) == 2 and not call.was_wanted and not scene.caller.core.leftovers()


@pytest.mark.parametrize("by", ["name", "id"])
@pytest.mark.parametrize("headers", [{}, {"a": "b"}])
def test_calls_wait_for_their_destination_and_hold_up_no_other(scene, by, headers):
    late = types.SimpleNamespace(id=bytes(15) + b"l", up=Link(scene.clock), down=Link(scene.clock))
    to = "late" if by == "name" else late.id
    calls = [scene.ask(to, size, waits=True, is_request=is_request, conversation=1, headers=headers)
             for size in (8, 50_000) for is_request in (True, False)]
    short = scene.ask(to, waits=True, timeout=2)
    scene.clock.run(10)
    hasty = scene.ask(to)
    scene.clock.run(0.25)
    assert hasty.delivered is False and short.delivered is False
    assert seconds_of(short) == pytest.approx(2, abs=0.002)
    provider = scene.start(["late"], late)
    scene.settle(1.5)
    assert provider.received == calls and {call.outcome for call in calls} == {"ok"}


def test_a_call_that_does_not_wait_finds_a_provider_that_others_wait_for(scene):
    scene.ask("late", waits=True)
    scene.clock.run(10)
    scene.start(["late"])
    scene.clock.run(0.01)
    assert scene.seconds("late") < 0.25


def test_an_agent_finishes_when_its_messages_have_arrived(scene):
    scene.caller.up.loss = 0.1
    messages = [scene.ask("job", 3_000, is_request=False) for _ in range(20)]
    unanswered = scene.ask(gathers=True, work=20), scene.ask(work=20)
    assert finish(scene, scene.caller, 30) < 5
    assert all(call.outcome == "ok" and call.begun for call in messages)
    assert unanswered[1].outcome == "Closed" and unanswered[0].outcome
    assert not scene.caller.core.leftovers()


def test_an_agent_that_finishes_slowly_drains_and_gives_up_at_its_timeout(scene):
    leaver, stalled = scene.providers
    scene.caller, caller = leaver, scene.caller
    request = scene.ask(stalled.id, work=20)
    scene.clock.run(0.1)
    stalled.stall(2.5)
    message = scene.ask(stalled.id, is_request=False)
    states = []
    scene.clock.after(1.1, lambda: states.append(scene.cluster.sessions[leaver.id].state))
    scene.caller = caller
    refused = scene.ask(leaver.id, timeout=0.5)
    assert finish(scene, leaver, 2) == pytest.approx(2, abs=0.01)
    assert states == [DRAINING] and not refused.begun
    assert (request.outcome, seconds_of(request)) == ("Closed", pytest.approx(1.1, abs=0.01))
    assert (message.outcome, message.delivered) == ("Closed", None)
