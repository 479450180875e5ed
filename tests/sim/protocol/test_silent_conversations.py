# SPDX-License-Identifier: BSD-3-Clause
"""Requests that are retried after silence keep the order of their conversation."""
import contextlib

import pytest

from sim.clients.calls import Call
from sim.clients.wire import MESSAGE
from sim.protocol.test_client_simulation import Scene


@pytest.fixture(name="scene")
def conversation_with_a_provider(core):
    with contextlib.closing(Scene(core).begin(2)) as scene:
        scene.silent = scene.await_begun(ask(scene))
        scene.other, = (each for each in scene.providers if each is not scene.silent)
        scene.silent.received.clear()
        yield scene


def ask(scene, repeat="if-silent", **options):
    return scene.ask(conversation=7, repeat=repeat, timeout=20, **options)


def lose_frames_for(scene, process, call, seconds):
    until, label = scene.clock.now + seconds, b"%07d:" % call.number
    scene.script.lose = lambda frame: (frame[3] == MESSAGE and frame[16:32] == process.id
                                       and label in frame and scene.clock.now < until)


@pytest.mark.parametrize("first_is_acknowledged", [False, True])
def test_turns_reach_the_next_provider_in_order(scene, first_is_acknowledged):
    scene.silent.down.cut = not first_is_acknowledged
    turns = [ask(scene, work=1)]
    scene.clock.run(0.1)
    scene.silent.down.cut = scene.silent.up.cut = True
    turns += [ask(scene) for _ in range(30)]
    lose_frames_for(scene, scene.other, turns[0], 3)
    scene.clock.run(5)
    assert scene.other.received == turns


def test_a_provider_that_resumes_starts_no_turn_while_an_earlier_one_is_on_its_way(scene):
    scene.silent.down.cut = True
    first, second = ask(scene), ask(scene, "if-gone")
    lose_frames_for(scene, scene.other, first, 20)
    scene.clock.after(2.8, setattr, scene.silent.down, "cut", False)
    scene.settle()
    assert scene.silent.received == [first, second]


def test_a_turn_does_not_wait_for_one_that_runs_at_the_silent_provider(scene):
    scene.await_begun(ask(scene, "if-gone", work=10))
    scene.silent.down.cut = scene.silent.up.cut = True
    second = ask(scene)
    scene.clock.run(3)
    assert (scene.other.received, second.outcome) == ([second], "ok")


def test_a_turn_waits_for_a_message_that_may_still_go_to_another_provider(scene):
    scene.script.lose = lambda frame: frame[3] == MESSAGE and frame[16:32] == scene.silent.id
    turns = [ask(scene, "if-gone", is_request=False), ask(scene)]
    scene.clock.run(3)
    scene.script.lose = lambda frame: False
    scene.silent.kill()
    scene.settle()
    assert scene.other.received == turns


@pytest.mark.parametrize("returns", [False, True])
def test_a_conversation_that_loses_its_provider_waits_for_a_turn_that_will_follow(scene, returns):
    first = ask(scene, work=10)
    scene.await_begun(first)
    scene.silent.up.cut = True
    scene.cluster.command("remove", scene.silent)
    second = ask(scene, "if-gone")
    scene.clock.after(0.7, setattr, scene.silent.up, "cut", not returns)
    scene.clock.run(4)
    assert second.outcome == "ok"
    assert first.begun[-1][0] <= second.begun[0][0] and len(first.begun) == 2 - returns


@pytest.mark.parametrize("loss", ["crash", "silence"])
def test_a_turn_that_has_left_one_provider_keeps_its_place_when_the_next_is_lost(scene, loss):
    scene.other.reads_at = 1_000
    scene.silent.down.cut = True
    first = ask(scene)
    scene.clock.run(3)
    scene.silent.down.cut = False
    scene.silent.kill()
    second = ask(scene, "if-gone" if loss == "crash" else "if-silent")
    scene.clock.run(2)
    third = scene.join()
    scene.clock.run(1)
    lose_frames_for(scene, third, first, 4)
    if loss == "crash":
        scene.other.kill()
    else:
        scene.other.down.cut = scene.other.up.cut = True
    scene.settle()
    assert third.received == [first, second]


def test_no_turn_passes_one_that_is_queued_at_a_provider_whose_registration_has_ended(scene):
    scene.silent.reads_at = 1_000
    first = ask(scene, "if-gone")
    scene.clock.run(0.5)
    scene.silent.up.cut = True
    scene.cluster.command("remove", scene.silent)
    second = ask(scene, "if-gone")
    scene.clock.run(1.5)
    scene.silent.up.cut = False
    scene.clock.run(3)
    scene.silent.kill()
    scene.settle()
    assert scene.other.received == [first, second]


@pytest.mark.parametrize("size", [8, 5_000])
def test_no_turn_passes_one_whose_return_by_a_closing_provider_was_lost(scene, size):
    closing, unstarted = scene.silent, []
    closing._handle = unstarted.append
    first = ask(scene, "if-gone")
    stalled = scene.start()
    scene.clock.run(0.5)
    stalled.stall(3)
    closing.call(Call(stalled.id, is_request=False))  # keeps the provider registered
    closing.up.cut = True
    closing.core.finish(5, scene.clock.now)
    closing.later(0, closing.core.return_request, unstarted[0].handle, scene.clock.now)
    scene.clock.run(0.01)
    closing.up.cut = False
    second = ask(scene, "if-gone", size=size)
    scene.settle()
    assert scene.other.received == [first, second]


@pytest.mark.parametrize("size", [8, 5_000])
def test_no_turn_passes_one_that_a_provider_has_dropped_unnoticed_as_it_deregisters(scene, size):
    closing = scene.silent
    closing.reads_at = 1_000
    first = ask(scene, "if-gone")
    scene.clock.run(0.5)
    closing.up.cut = True
    closing.later(0, closing.core.finish, 0, scene.clock.now)
    scene.clock.run(0.01)
    closing.up.cut = False
    second = ask(scene, "if-gone", size=size)
    scene.settle()
    assert scene.other.received == [first, second]


def test_a_late_reply_does_not_choose_the_provider_for_turns_that_are_on_their_way(scene):
    departed = ask(scene, work=5)
    scene.await_begun(departed)
    scene.silent.stall(3)
    scene.silent.later(3, lambda: scene.silent.core.withdraw("job", scene.clock.now))
    scene.clock.run(3.5)
    turns = [ask(scene, "if-gone", is_request=False) for _ in range(2)]
    until, label = scene.clock.now + 6, b"%07d:" % turns[0].number
    scene.script.lose = lambda frame: (frame[3] == MESSAGE and frame[16:32] != scene.silent.id
                                       and label in frame and scene.clock.now < until)
    assert scene.clock.run(3, lambda: departed.outcome == "ok")
    scene.silent.kill()
    scene.settle()
    assert scene.other.received == [departed, *turns]
