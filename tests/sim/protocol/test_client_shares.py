# SPDX-License-Identifier: BSD-3-Clause
"""One agent cannot harm another, in virtual time."""
import struct

import pytest

from fields import TLV_ORDER
from frames import HEADER
from sim.clients.calls import INBOX_BYTES, Call
from sim.protocol.test_client_simulation import MIB, Scene


@pytest.fixture(name="scene")
def caller_and_provider(core):
    scene = Scene(core).begin()
    yield scene
    scene.close()


def greedy(scene, count, tenant=b"", **link):
    agents = [scene.start(**link) for _ in range(count)]
    scene.script.tenants.update((each.id, tenant) for each in agents)
    scene.clock.run(1)
    return agents


def seconds_until_answer(scene, *arguments, **options):
    call = scene.ask("job", *arguments, **options)
    scene.clock.run(5, lambda: call.outcome)
    assert call.outcome == "ok"
    return call.ended_at - call.started_at


def test_the_hash_behind_message_ids_gives_the_reference_vector(core):
    assert core.c.siphash_of(bytes(range(16)), 0x0706050403020100) == 0x93f5f5799a932462


def forge_answer(scene, source, number):
    scene.caller.carry_down(0, HEADER.pack(0x5048, 0x14, 1, 8, 0, 0x50, 8, 256, 6, 0,
                                           scene.caller.id, source.id, 7, number) + b"forged")


@pytest.mark.parametrize("knows_the_id", [False, True])
def test_a_called_agent_cannot_answer_for_another(scene, knows_the_id):
    tool, = greedy(scene, 1)
    scene.seconds(tool.id, conversation=7)
    call = scene.ask(conversation=7, work=1)
    if knows_the_id:
        scene.await_begun(call)
        forge_answer(scene, tool, call.handle)
    for step in range(-20, 20):
        forge_answer(scene, tool, scene.calls[0].handle + step)
    scene.seconds(conversation=7)
    assert call.outcome == "ok" and tool.received == scene.calls[:1]


@pytest.mark.parametrize("ids, tenant, turns", [(1, b"", 3), (20, b"greedy", 3), (20, b"", 22)])
@pytest.mark.parametrize("is_request", [False, True])
@pytest.mark.sampled
def test_a_flood_delays_another_sender_by_one_turn(scene, ids, tenant, turns, is_request):
    scene.providers[0].read_pause = 0.02
    for agent in greedy(scene, ids, tenant):
        for _ in range(400 // ids):
            agent.call(Call("job", 1_000, is_request=is_request))
    scene.clock.run(0.5)
    assert max(seconds_until_answer(scene) for _ in range(3)) < turns * 0.02


def test_headers_count_and_one_sender_may_use_nearly_all(scene):
    scene.providers[0].reads_at = scene.clock.now + 100
    for _ in range(40):
        scene.ask(is_request=False, headers={"a": "x" * 10_000})
        scene.clock.run(0.01)
    assert 0.8 < sum(call.outcome == "ok" for call in scene.calls) * 10_000 / INBOX_BYTES <= 1


@pytest.mark.parametrize("ids, tenant", [(1, b""), (5, b"greedy")])
def test_a_long_message_finds_room_that_another_has_overfilled(scene, ids, tenant):
    scene.providers[0].reads_at = scene.clock.now + 100
    for agent in greedy(scene, ids, tenant):
        agent.call(Call("job", 300_000 // ids, is_request=False))
    scene.clock.run(1)
    assert seconds_until_answer(scene, 30_000, is_request=False) < 1


@pytest.mark.parametrize("ids, each, size", [(1, 8, 8 * MIB - 9_999), (64, 1, MIB - 2_000)])
def test_long_messages_at_a_trickle_give_way(scene, ids, each, size):
    for agent in greedy(scene, ids, bits_per_second=4e6 / ids):
        for _ in range(each):
            agent.call(Call(scene.providers[0].id, size, timeout=600))
    scene.clock.run(1)
    assert seconds_until_answer(scene, 2 * MIB) < 0.1


def test_a_conversation_stays_in_order_when_others_fill_the_table(scene):
    provider, = scene.providers
    scene.seconds(conversation=7)
    scene.caller.up.loss = scene.caller.down.loss = 0.2
    for _ in range(50):
        scene.ask("job", 1_000, is_request=False, conversation=7)
    assert scene.clock.run(5, lambda: len(provider.received) > 1) and len(provider.received) < 50
    late = struct.pack("!BBIII2x", TLV_ORDER, 12, 1, 0, 1)
    for conversation in range(70_000):
        provider.core.input(HEADER.pack(0x5048, 0x15, 1, 0, 0, 0x50, 8, 256 | 64, 0, 0, provider.id,
                                        b"o" * 16, conversation, 1) + late, scene.clock.now, 0)
    provider.core.output()
    scene.settle()
    assert provider.received == scene.calls and {call.outcome for call in scene.calls} == {"ok"}


@pytest.mark.parametrize("crashes_after", [0, 0.05])
@pytest.mark.parametrize("options, deaths", [
    ({}, 1), ({"repeat": "if-gone"}, 3), ({"repeat": "if-gone", "conversation": 1}, 3),
    ({"repeat": "if-silent"}, 3), ({"repeats_max": 4}, 5), ({"repeats_max": 0}, 1)])
@pytest.mark.sampled
def test_a_request_ends_few_providers(scene, crashes_after, options, deaths):
    scene.cluster.set_lease(30)
    for _ in range(6):
        scene.join()
    scene.clock.run(5)
    call = scene.ask(work=9, **options)
    while scene.clock.run(10, lambda: call.begun and call.begun[-1][1].alive):
        scene.clock.run(crashes_after)
        call.begun[-1][1].kill()
    assert (call.outcome, call.delivered, len(call.begun)) == ("Gone", None, deaths)


def test_a_lost_frame_after_a_crash_costs_no_further_retry(scene):
    scene.cluster.set_lease(30)
    scene.join()
    scene.clock.run(5)
    call, lost = scene.ask(work=2, repeats_max=1), []
    scene.await_begun(call).kill()
    scene.script.lose = lambda frame: frame.endswith(call.data) and not lost and \
        not lost.append(frame)
    scene.settle()
    assert (call.outcome, len(call.begun), len(lost)) == ("ok", 2, 1)


@pytest.mark.parametrize("fate, work, wanted", [
    ("dies", 4, False), ("restarts", 4, False), ("vanishes", 15, False), ("stalls", 9, True)])
def test_work_stops_only_if_its_caller_is_gone(scene, fate, work, wanted):
    call = scene.ask(work=work, timeout=600)
    scene.clock.run(2)
    scene.caller.up.cut = fate == "vanishes"
    scene.caller.stall(5) if fate == "stalls" else scene.caller.kill()
    if fate == "restarts":
        scene.start(like=scene.caller)
    scene.clock.run(work)
    assert call.was_wanted == wanted
