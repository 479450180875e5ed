# SPDX-License-Identifier: BSD-3-Clause
"""Clients on mobile networks, in virtual time: outages, refusals and slow links."""
import math

import pytest

from sim.clients.calls import Call
from sim.clients.gates import ABSENT, BUSY, REFUSES, UNCLEAR, GatedProcess
from sim.clients.processes import Process, World
from sim.clients.wire import HEARTBEAT, MESSAGE, REGISTER

REGISTERED, LOST = 1, 2  # ph_state


class Scene(World):
    """A backend on UDP, and a phone."""

    def __init__(self, core, process=GatedProcess, routers=1, offers=(), seed=1, **link):
        super().__init__(seed, core, routers=routers, lease=30)
        self.backend = self.start(["job"])
        self.process = process
        self.phone = self.start(offers, **link)
        self.clock.run(4)

    def stream(self, caller, provider):
        call = caller.call(Call(provider.id, parts=700, part_pause=0.02, timeout=100))
        self.clock.run(1)
        return call

    def seconds_until_registered(self):
        begun = self.clock.now
        assert self.clock.run(15, lambda: self.phone.core.states[-1] == REGISTERED)
        return self.clock.now - begun


@pytest.fixture(name="scenes")
def maker_of_scenes(core):
    made = []

    def make(*arguments, **options):
        made.append(Scene(core, *arguments, **options))
        return made[-1]
    yield make
    for scene in made:
        scene.close()


@pytest.mark.parametrize("failure", [ABSENT, BUSY, UNCLEAR])
@pytest.mark.parametrize("direction", [1, -1])
@pytest.mark.sampled
def test_a_stream_survives_an_outage_of_nearly_the_lease(scenes, failure, direction):
    scene = scenes()
    call = scene.stream(*(scene.phone, scene.backend)[::direction])
    scene.phone.lose_gate(0, 28, failure)
    scene.settle(100)
    assert (call.outcome, call.parts_taken) == ("ok", 700)


@pytest.mark.parametrize("offers, closes, is_stopped",
                         [([], True, True), (["page"], False, True), ([], False, False)])
def test_a_close_frame_or_a_dead_provider_does_not_wait_for_the_lease(scenes, offers, closes,
                                                                      is_stopped):
    scene = scenes(offers=offers)
    call = scene.backend.call(Call(scene.phone.id, work=60))
    scene.clock.run(1)
    if closes:
        scene.phone.send_close_frame(0)
    scene.phone.kill()
    scene.clock.run(7.5)
    assert (call.outcome is not None) == is_stopped


def test_a_provider_deregisters_although_its_connection_breaks(scenes):
    scene = scenes(offers=["page"])
    phone = scene.phone
    phone.lose_gate(0, 0)
    phone.later(0.0, phone.core.end, scene.clock.now)
    scene.clock.run(1)
    assert phone.core.has_ended() and phone.id not in scene.cluster.sessions


@pytest.mark.parametrize("failure, at_first", [(REFUSES, 4), (BUSY, 13), (UNCLEAR, 13)])
def test_a_refused_client_backs_off_until_it_is_admitted(scenes, failure, at_first):
    scene = scenes()
    phone, begun = scene.phone, scene.clock.now
    phone.lose_gate(0, 120, failure)
    scene.clock.run(120)
    assert sum(begun < at < begun + 5 for at in phone.attempts) >= at_first
    late = [at for at in phone.attempts if at > begun + 60]
    pauses = {round(second - first, 2) for first, second in zip(late, late[1:])}
    assert len(pauses) > 2 and 8 < min(pauses) and max(pauses) < 11.1
    assert scene.seconds_until_registered() < 11.1
    phone.lose_gate(0, 1, UNCLEAR)
    scene.clock.run(1)
    assert scene.seconds_until_registered() < 0.55


@pytest.mark.parametrize("failure, seconds", [(ABSENT, 50), (UNCLEAR, 25), (BUSY, 5)])
def test_the_backoff_does_not_delay_the_return_to_a_restarted_gate(scenes, failure, seconds):
    scene = scenes()
    scene.phone.lose_gate(0, seconds, failure)
    scene.clock.run(seconds)
    assert scene.seconds_until_registered() < 0.55


def test_the_backoff_does_not_delay_a_failover(scenes):
    scene = scenes(routers=2)
    scene.phone.lose_gate(0, 40, BUSY)
    scene.clock.run(40)
    scene.phone.lose_gate(1, 40)
    scene.clock.run(0.1)
    assert scene.seconds_until_registered() < 0.55


@pytest.mark.parametrize("process, queue", [(Process, 1), (GatedProcess, math.inf)])
@pytest.mark.parametrize("routers", [1, 2])
@pytest.mark.sampled
def test_a_slow_link_is_no_lost_router(scenes, process, queue, routers):
    scene = scenes(process, routers, bits_per_second=500e3, queue=queue, delay=0.03)
    for sizes in {"answer_size": 700_000}, {"size": 700_000}, {"answer_size": 900, "parts": 700}:
        call = scene.phone.call(Call("job", timeout=60, **sizes))
        scene.settle(60)
        assert call.outcome == "ok" and scene.phone.core.states == [REGISTERED]
        assert scene.cluster.sessions[scene.phone.id].router == 0


@pytest.mark.parametrize("ignored", [(HEARTBEAT, REGISTER), (HEARTBEAT, REGISTER, MESSAGE)])
def test_messages_from_a_failed_router_do_not_delay_the_failover(scenes, ignored):
    scene = scenes(Process, 2)
    phone = scene.phone
    scene.script.answers = lambda router, frame: \
        [] if router == 0 and frame[32:48] == phone.id and frame[3] in ignored else None
    for number in range(100):
        scene.backend.later(number / 30, scene.backend.call,
                            Call(phone.id, is_request=False, bare=True))
    assert scene.clock.run(2.05, lambda: scene.cluster.sessions[phone.id].router == 1)
    assert len(phone.received) > 20


@pytest.mark.parametrize("routers, seconds", [(1, 7.5), (2, 2.1)])
def test_a_router_that_dies_during_a_transfer_is_reported(scenes, routers, seconds):
    scene = scenes(Process, routers, bits_per_second=5e6, queue=0.02)
    scene.phone.call(Call("job", answer_size=1_000_000))
    scene.clock.run(0.5)
    scene.cluster.crash(0)
    assert scene.clock.run(seconds, lambda: LOST in scene.phone.core.states)
