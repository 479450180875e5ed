# SPDX-License-Identifier: BSD-3-Clause
"""While a feed is stalled, subscribers keep waiting for a live publisher, with little traffic."""
import contextlib
import itertools

import pytest

from sim.clients.feeds import Audience
from sim.clients.seeds import FIRST_SEED
from sim.clients.wire import QUERY, REPORT, TO_PROVIDER, flags_of


@pytest.fixture(name="world")
def publisher_at_one_router(core):
    with contextlib.closing(Audience(1 + FIRST_SEED, core)) as world:
        yield world


def delay_queries(world, seconds):
    receive = world.cluster.receive
    world.cluster.receive = lambda process, router, datagram: world.clock.after(
        seconds * (datagram[3] == QUERY), receive, process, router, datagram)


def publish_with_a_gap(world):
    world.sender.send([8, 8])
    world.clock.run(1)
    world.sender.up.cut = True
    world.sender.send([8])
    world.sender.up.cut = False
    world.sender.send([8])


def test_a_fragmented_message_survives_a_slow_first_query(world):
    delay_queries(world.begin(3), 8)
    world.sender.send([100_000])
    assert 8 < world.seconds_until_all_have_all() < 9
    assert world.frames["status"] < 3 * 10


@pytest.mark.parametrize("seconds", [1, 2.5, 4])
def test_a_closing_publisher_repairs_a_gap_after_a_slow_first_query(world, seconds):
    delay_queries(world.begin(2), seconds)
    lossy, sender = world.listeners[0], world.sender
    lossy.down.cut = True
    sender.send([8])
    world.clock.run(0.01)
    lossy.down.cut = False
    world.clock.after(seconds - 0.02, setattr, lossy.down, "cut", True)  # for the first repairs
    world.clock.after(seconds + 0.3, setattr, lossy.down, "cut", False)
    sender.send([8])
    sender.core.finish(60, world.clock.now)
    sender.send([])
    assert world.clock.run(10, sender.core.has_ended)
    world.clock.run(0.1)
    assert lossy.has_all(sender)


def close_after_a_loss(world, rtt):
    """Returns the distant subscriber that loses the publisher's last message."""
    lossy, sender = world.begin(2, delay=rtt / 2).listeners[0], world.sender
    sender.send([8, 8])
    world.clock.run(3)
    lossy.down.cut = True
    world.clock.after(0.01, setattr, lossy.down, "cut", False)
    sender.send([8])
    sender.core.finish(60, world.clock.now)
    sender.send([])
    return lossy


@pytest.mark.parametrize("repairs_lost", [1, 3, 5])
@pytest.mark.parametrize("rtt", [0.4, 0.8])
def test_a_closing_publisher_waits_for_a_distant_subscriber_that_loses_repairs(
        world, rtt, repairs_lost):
    repairs = itertools.count(1)
    world.script.lose = lambda frame: frame[5] == TO_PROVIDER and next(repairs) <= repairs_lost
    lossy = close_after_a_loss(world, rtt)
    assert world.clock.run(15, world.sender.core.has_ended)
    assert next(repairs) > repairs_lost + 1 and lossy.has_all(world.sender)


def test_a_subscriber_that_only_repeats_its_gaps_cannot_keep_a_publisher_open(world):
    lossy, acks = close_after_a_loss(world, 0.4), []

    def is_lost(frame):
        if flags_of(frame) & REPORT and frame[32:48] == lossy.id:
            acks.append(frame)
            return True
        return frame[5] == TO_PROVIDER
    world.script.lose = is_lost
    assert world.clock.run(2, lambda: acks)
    for tenths in range(200):
        world.clock.after(tenths / 10, world.cluster.send, lossy, 0, acks[0])
    assert not world.clock.run(8, world.sender.core.has_ended)
    assert world.clock.run(3, world.sender.core.has_ended)


def test_a_subscriber_waits_longer_while_its_router_loses_heartbeats(world):
    delay_queries(world.begin(3), 10)
    world.sender.send([100_000])
    world.clock.run(0.1)
    world.listeners[0].up.cut = True
    world.clock.after(8, setattr, world.listeners[0].up, "cut", False)
    assert world.seconds_until_all_have_all() > 8


@pytest.mark.slow
def test_a_gap_survives_the_slow_query_before_a_shared_repair(world):
    publish_with_a_gap(world.begin(200))
    delay_queries(world, 1.2)
    assert world.seconds_until_all_have_all() > 6


@pytest.mark.slow
def test_a_large_audience_backs_off_and_gives_up_on_a_dead_publisher(world):
    publish_with_a_gap(world.begin(600))
    world.sender.kill()
    world.clock.run(2)
    world.frames.clear()
    world.clock.run(2)
    assert 0 < world.frames["report"] < 2 * 1_600
    world.clock.run(12)
    assert all((each.taken, each.told) == (3, 1) for each in world.listeners)


@pytest.mark.slow
def test_a_large_audience_backs_off_before_the_first_list(world):
    delay_queries(world.begin(600), 10)
    world.sender.send([100_000])
    world.clock.run(3)
    world.sender.stall(7)
    world.frames.clear()
    world.clock.run(7)
    assert 0 < world.frames["report"] < 7 * 1_600
    assert not any(each.core.missed() for each in world.listeners)


@pytest.mark.parametrize("seconds", [8, 25])
@pytest.mark.parametrize("sizes", [[300_000], [1_000] * 300], ids=["fragments", "messages"])
def test_the_history_is_kept_while_a_straggler_is_repaired(world, sizes, seconds):
    straggler = world.begin(2).listeners[0]
    world.sender.send([8, 8])
    world.clock.run(1)
    until = world.clock.now + seconds

    def is_lost(frame):  # its ACKs, and then its first repairs
        if world.clock.now < until:
            return flags_of(frame) & REPORT and straggler.id in frame
        return frame[5] == TO_PROVIDER and world.clock.now < until + 0.4
    world.script.lose = is_lost
    straggler.up.delay = 0.1
    straggler.down.cut = True
    world.clock.after(0.5, setattr, straggler.down, "cut", False)
    world.sender.send(sizes)
    assert world.seconds_until_all_have_all(limit=seconds + 5) > seconds
