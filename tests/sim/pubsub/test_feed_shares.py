# SPDX-License-Identifier: BSD-3-Clause
"""No sender or listener of a feed harms the others."""
import struct

import pytest

from sim.clients.feeds import NAME, Audience, number_of
from sim.clients.wire import (
    EXTENDED, FRAGMENT, HEADER, MESSAGE, PROBE, REPORT, TO_ALL, TO_PROVIDER, payload_of)

PART, OTHER = 32768, b"o" * 16


@pytest.fixture(name="world")
def sender_and_two_listeners(core):
    world = Audience(1, core).begin(2)
    world.carried = []
    world.script.lose = world.carried.append
    world.sender.send([1_000] * 100)
    world.clock.run(1)
    world.feed = HEADER.unpack_from(world.carried[0])[13]
    yield world
    world.close()


def give(process, source, number, flags, tlvs, data=b"", conversation=1):
    """A frame of a feed."""
    tail = b"".join(bytes((kind, len(value))) + value for kind, value in tlvs.items())
    tail += bytes(-len(tail) % 16)
    head = HEADER.pack(0x5048, 0x14 + len(tail) // 16, MESSAGE, 0, 0 if flags & REPORT else
                       TO_PROVIDER, 0x50, 8, EXTENDED | PART | flags, len(data), 0, process.id,
                       source, conversation, number)
    process.core.input(head + tail + data, process.clock.now, 0)


def report_all_missing(world, source, room, times):
    """Each millisecond, as a new process."""
    tlvs = {67: struct.pack("!BQHIIHQQ", 0, 0, room, 9_000, 0, 0, 0, 2**40)}
    for step in range(times):
        world.sender.later(step / 1_000, give, world.sender, source, world.feed, REPORT, tlvs, b"",
                           step + 1)


def lose_one_of_a_burst(world):
    world.script.lose = lambda frame: frame[5] == TO_ALL and number_of(payload_of(frame)) == 100
    world.sender.send([1_000] * 20)


def test_the_id_of_one_feed_does_not_tell_those_of_the_others(world):
    world.carried.clear()
    for number in range(20):
        world.sender.core.send_to_all(f"other/{number}", b"x", world.clock.now)
    world.sender.send([])
    world.clock.run(0.01)
    ids = sorted({HEADER.unpack_from(each)[13] >> 40 for each in world.carried})
    assert len(ids) == 20 and ids[-1] - ids[0] > 2**20


def test_an_agent_that_is_no_listener_learns_nothing_and_holds_nothing_back(world):
    report_all_missing(world, OTHER, 0, 500)
    world.clock.run(0.01)
    world.sender.send([1_000] * 300)
    assert world.seconds_until_all_have_all() < 0.1
    world.clock.run(1)
    assert not any(each[8] << 8 & PROBE and each[16:32] == OTHER for each in world.carried)


def test_a_listener_cannot_hold_a_feed_back_by_beginning_again(world):
    (bad := world.listeners.pop()).frames = []
    report_all_missing(world, bad.id, 0, 5_000)
    world.clock.run(0.01)
    world.sender.send([1_000] * 300)
    assert world.seconds_until_all_have_all() < 3


def test_a_listener_gets_only_its_share_of_repetitions(world):
    (bad := world.listeners.pop()).frames = []
    report_all_missing(world, bad.id, 500, 2_200)
    lose_one_of_a_burst(world)
    assert world.seconds_until_all_have_all() < 2.2
    world.clock.run(3)
    assert len(bad.frames) < 26_000


def test_a_frame_to_an_id_cannot_name_what_its_receiver_does_not_offer(world):
    listener = world.listeners[0]
    give(listener, OTHER, 0, 0, {1: b"billing/refund"}, b"x")
    assert listener.core.receive(world.clock.now) is None


def test_the_sender_that_holds_most_frames_loses_them(world):
    for number, size in enumerate([60_000] * 560 + [1_000] * 100, 1):
        give(world.listeners[0], OTHER, number, 0, {1: NAME.encode()}, bytes(size))
    lose_one_of_a_burst(world)
    world.seconds_until_all_have_all()
    assert world.frames["repeated"] == 2


def test_the_sender_with_most_feeds_loses_them(world):
    listener = world.listeners[0]
    lose_one_of_a_burst(world)
    world.clock.run(0.0005)
    for feed in range(16_400):
        give(listener, OTHER, feed << 40, 0, {1: NAME.encode()}, b"x")
    assert listener.core.missed() == 0


@pytest.mark.parametrize("ids, tenant, seconds", [
    (1, b"", 0.3), (256, b"", 1.5), (256, b"greedy", 0.7)])
def test_long_messages_that_stand_still_give_way(world, ids, tenant, seconds):
    world.script.tenants.update((OTHER[1:] + bytes([each]), tenant) for each in range(ids))
    tlvs = {1: NAME.encode(), 2: struct.pack("!HH", 0, 256), 64: struct.pack("!II", 0, 2**18)}
    for feed in range(256):
        give(world.listeners[0], OTHER[1:] + bytes([feed % ids]), feed << 40, FRAGMENT, tlvs,
             bytes(1_024))
    world.sender.send([300_000])
    assert world.seconds_until_all_have_all() < seconds
