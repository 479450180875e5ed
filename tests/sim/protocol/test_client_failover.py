# SPDX-License-Identifier: BSD-3-Clause
"""How a caller selects providers and finds lost messages while something fails."""
import contextlib

import pytest

from sim.clients.calls import Call
from sim.clients.wire import PROBE, REGISTER, REPORT, flags_of, payload_of
from sim.protocol.test_client_simulation import Scene

STRATEGIES = pytest.mark.parametrize("strategy", ["sticky", "weighted"])


@pytest.fixture(name="scene")
def three_providers(core):
    with contextlib.closing(Scene(core).begin(3)) as made:
        for _ in range(10):
            made.seconds()
        yield made


def steady_calls(scene, count, **options):
    calls = []
    for _ in range(count):
        calls.append(scene.ask(**options))
        scene.clock.run(0.01)
    return calls


def lost_call(scene, seconds, **options):
    scene.caller.up.cut = True
    scene.clock.after(seconds, setattr, scene.caller.up, "cut", False)
    return scene.ask(**options)


@pytest.mark.parametrize("options", [
    {}, {"strategy": "weighted"}, {"is_request": False}, {"parts": 3}, {"size": 5_000},
    {"repeat": "if-silent"}], ids=str)
@pytest.mark.sampled
def test_new_messages_avoid_a_silent_provider(scene, options):
    scene.providers[0].stall(60)
    calls = steady_calls(scene, 200, timeout=1.5, **options)
    scene.settle()
    assert 1 <= sum(call.outcome != "ok" for call in calls) <= 4
    assert all(len(call.begun) <= 1 for call in calls)


def test_slow_handlers_and_a_past_stall_cause_no_probes(scene):
    scene.providers[0].stall(0.3)
    steady_calls(scene, 32)
    scene.settle()
    frames = []
    scene.script.lose = frames.append
    steady_calls(scene, 50, work=0.3)
    scene.settle()
    agents = {process.id for process in scene.processes}
    assert frames and all(frame[16:32] in agents for frame in frames if flags_of(frame) & PROBE)


def test_a_request_is_sent_although_its_probes_get_no_ack(scene):
    scene.script.lose = lambda frame: True
    scene.ask(timeout=0.3)
    scene.settle()
    scene.script.lose = lambda frame: flags_of(frame) & PROBE and not payload_of(frame)
    assert 4 < scene.seconds() < 5.1
    assert scene.seconds() < 0.01


@STRATEGIES
def test_a_lost_request_is_answered_while_another_router_keeps_restarting(scene, strategy):
    for second in range(10):
        scene.clock.after(second, scene.cluster.restart, 1)
    scene.clock.run(1.5)
    call = lost_call(scene, 0.001, strategy=strategy, timeout=0.3)
    scene.settle()
    assert (call.outcome, len(call.begun)) == ("ok", 1)


def test_a_provider_that_lacks_a_lost_request_may_leave_without_notice(scene):
    scene.script.lose = lambda frame: not flags_of(frame) & (PROBE | REPORT)
    call = scene.ask(timeout=3)
    scene.clock.run(0.5)
    scene.cluster.command("remove", scene.providers[0])
    scene.providers[0].kill()
    scene.script.lose = lambda frame: False
    scene.settle()
    assert (call.outcome, len(call.begun)) == ("ok", 1)


@STRATEGIES
def test_a_request_backs_off_from_providers_that_are_closing(scene, strategy):
    """Each stays registered, since it cannot deliver a message of its own."""
    stalled = scene.start()
    scene.clock.run(0.5)
    stalled.stall(2)
    for provider in scene.providers:
        provider.call(Call(stalled.id, is_request=False))
        provider.core.finish(5, scene.clock.now)
    before = scene.caller.up.datagrams
    call = lost_call(scene, 0.001, strategy=strategy)
    scene.clock.run(0.8)
    assert not call.begun and scene.caller.up.datagrams - before < 40


@STRATEGIES
@pytest.mark.parametrize("down", [0, 0.02])
def test_an_instant_restart_of_the_providers_router_causes_no_duplicate(scene, strategy, down):
    scene.script.waits[0, REGISTER] = 60
    remote = scene.join()
    scene.clock.run(6)
    assert scene.cluster.sessions[remote.id].router == 1
    remote.up.cut = True
    calls = [scene.ask(strategy=strategy, work=0.1) for _ in range(20)]
    scene.clock.run(0.002)
    scene.cluster.crash(1)
    scene.clock.after(down, scene.cluster.restart, 1)
    scene.clock.after(1.5, setattr, remote.up, "cut", False)
    scene.settle()
    assert remote.received and {(call.outcome, len(call.begun)) for call in calls} == {("ok", 1)}


@pytest.mark.parametrize("size", [100, 5_000])
@pytest.mark.parametrize("to_id", [False, True])
def test_an_agent_does_not_take_requests_for_the_previous_user_of_its_port(core, to_id, size):
    with contextlib.closing(Scene(core).begin()) as scene:
        previous, successor = scene.providers[0], scene.start(["other"])
        scene.clock.run(1)
        previous.stall(60)
        previous.carry_down = successor.carry_down
        call = scene.ask(previous.id if to_id else "job", size=size, timeout=1)
        scene.settle()
        assert not call.begun and call.outcome != "ok"


@pytest.mark.parametrize("turns", [1, 4])
@pytest.mark.parametrize("delay", [0.001, 0.1])
def test_turns_without_retries_move_on_if_their_provider_has_left_unnoticed(core, delay, turns):
    with contextlib.closing(Scene(core).begin(2, delay=delay)) as scene:
        first = scene.await_begun(scene.ask(conversation=1, repeat="never"))
        scene.settle()
        scene.script.lose = lambda frame: True
        first.later(0, lambda: first.core.end(scene.clock.now))
        scene.clock.run(0.5)
        scene.script.lose = lambda frame: False
        calls = [scene.ask(conversation=1, repeat="never") for _ in range(turns)]
        scene.settle()
        assert [(call.outcome, len(call.begun)) for call in calls] == [("ok", 1)] * turns
