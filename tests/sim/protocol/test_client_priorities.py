# SPDX-License-Identifier: BSD-3-Clause
"""Message priorities on the wire and at the receiver, on lossy links in virtual time."""
import random

import pytest

from frames import HEADER
from sim.clients.c_core import micro
from sim.clients.calls import number_of
from sim.clients.history import History
from sim.clients.wire import FRAGMENT, PACKED, PROBE, REPORT, flags_of
from sim.protocol.test_client_simulation import Scene

PRIORITIES = 1, 5, 8, 10


@pytest.fixture(name="mixing")
def cores_that_mix_priorities(core):
    """Calls get random priorities, in runs. Each receiver checks the one that arrives."""
    dice = random.Random(1)

    class Mixing(core):
        sent, checked, priority = {}, set(), 5

        def _arguments(self, call):
            self.priority = dice.choice(PRIORITIES) if dice.random() < 0.15 else self.priority
            call.priority = self.sent[call.number] = self.priority
            return super()._arguments(call)

        def receive(self, now):
            if (message := super().receive(now)) is not None:
                priority = self.c.ph_priority_of(message.handle)
                assert priority == self.sent[number_of(message.data)]
                self.checked.add(priority)
            return message

    yield Mixing
    assert Mixing.checked == set(PRIORITIES)


@pytest.fixture(name="begin")
def maker_of_a_scene():
    """Returns the scene, and a list that collects all its message frames."""
    made = []

    def begin(core):
        scene, frames = Scene(core).begin(2), []
        made.append(scene)
        scene.script.lose = frames.append
        scene.caller.up.loss = scene.caller.down.loss = 0.05
        return scene, frames
    yield begin
    for scene in made:
        scene.close()


@pytest.mark.parametrize("priority", PRIORITIES)
def test_every_frame_of_a_call_has_its_priority(core, begin, priority):
    scene, frames = begin(core)
    kinds = [{}, {"size": 50_000, "answer_size": 50_000}, {"parts": 20}, {"work": 2},
             {"headers": {"a": "b"}}, {"gathers": True},
             *[{"is_request": False, "conversation": 1}] * 100]
    calls = [scene.ask(priority=priority, **kind) for kind in kinds]
    scene.settle()
    assert {call.outcome for call in calls} == {"ok"}
    assert {frame[6] >> 4 for frame in frames} == {priority}
    for flag in (FRAGMENT, PACKED, PROBE, REPORT):
        assert any(flags_of(frame) & flag for frame in frames), flag


@pytest.mark.parametrize("by, conversation", [("id", 1), ("name", 1), ("name", None)])
def test_batches_keep_priorities_apart_and_conversations_in_order(mixing, begin, by, conversation):
    scene, frames = begin(mixing)
    to = "job" if by == "name" else scene.providers[0].id
    scene.seconds(to)
    calls = [scene.ask(to, is_request=False, conversation=conversation) for _ in range(800)]
    scene.settle()
    assert {(call.outcome, len(call.begun)) for call in calls} == {("ok", 1)}
    assert any(flags_of(frame) & (PACKED | REPORT) == PACKED for frame in frames)
    times = [call.begun[0][0] for call in calls]
    assert conversation is None or times == sorted(times)


def test_unanswered_requests_of_a_basic_caller_are_forgotten(core, begin):
    scene, _ = begin(core)
    provider, start = scene.providers[0], scene.clock.now
    library, core = provider.core.c, provider.core.core

    def ask(number, now):
        frame = HEADER.pack(0x5048, 0x14, 1, 0x13, 0, 0x80, 8, 0, 0, 0, provider.id,
                            bytes([7] * 16), 1, number)
        assert library.ph_core_input_late(core, frame, len(frame), micro(now), micro(now))
        return provider.core.receive(now).handle

    old, now = ask(1, start), start + 31
    recent = [ask(number, now) for number in range(2, 1100)][0]
    for request in (old, recent):
        assert library.ph_core_reply_with(core, request, b"reply", 5, None, micro(now)) == 0
    library.ph_core_due(core, micro(now))
    assert [frame[6] >> 4 for _, frame in provider.core.output() if frame.endswith(b"reply")] == [
        5, 8]


@pytest.mark.slow
def test_seeded_histories_keep_the_contract_with_mixed_priorities(mixing):
    for seed in range(2):
        History(seed, mixing).run()
