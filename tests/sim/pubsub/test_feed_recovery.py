# SPDX-License-Identifier: BSD-3-Clause
"""Pub/sub returns to normal after a fault, also near a rate limit or the capacity of an uplink."""
import contextlib
import struct

import pytest

from frames import HEADER, read_tlvs
from sim.clients.feeds import Audience
from sim.clients.policies import Policies
from sim.clients.seeds import FIRST_SEED
from sim.clients.wire import FRAGMENT, QUERY, TO_ALL, flags_of, payload_of

RATE_LIMITED = 8
TLV_FRAGMENT = 2
CAPACITY = {"limit": 100, "uplink": 190}  # messages of 200 bytes per second


@pytest.fixture(name="world")
def publisher_at_one_router(core, request):
    seed = getattr(request, "param", 1) + FIRST_SEED
    with contextlib.closing(Audience(seed, core)) as world:
        yield world


def constrain(world, bottleneck, **keys):
    if bottleneck == "limit":
        keys["agent_messages_per_second"] = CAPACITY["limit"]
        world.cluster.reload({"port edge": keys})
    else:
        link = world.sender.up
        link.bits_per_second, link.queue, link.delay = 500_000, 0.5, 0.02
    world.clock.run(1)


def publish(world, per_second, seconds, topics=None):
    for number in range(round(per_second * seconds)):
        if topics is None:
            world.sender.send([200])
        else:
            world.sender.core.send_to_all(f"user/{number % topics}", bytes(200), world.clock.now)
            world.sender.send([])
        world.clock.run(1 / per_second)


def cut(world, links, seconds):
    for link in links:
        link.cut = True
        world.clock.after(seconds, setattr, link, "cut", False)


FAULTS = {
    "outage": lambda world: cut(world, [world.sender.up], 0.8),
    "restart": lambda world: world.cluster.restart(0),
    "burst": lambda world: world.sender.send([200] * 200),
    "half": lambda world: cut(world, [each.down for each in world.listeners[::2]], 0.8)}


def assert_normal(world, per_second):
    """The delay and the traffic of the next two seconds."""
    before = world.sender.up.datagrams
    for listener in world.listeners:
        listener.longest_wait = 0
    publish(world, per_second, 2)
    assert world.seconds_until_all_have_all(limit=0.2) < 0.2
    assert max(each.longest_wait for each in world.listeners) < 0.2
    assert world.sender.up.datagrams - before < 1.05 * 2 * per_second + 8  # and queries


@pytest.mark.parametrize("load, seconds, fault", [
    (0.2, 3, "restart"), (0.8, 8, "outage"), (0.8, 12, "burst"), (0.8, 8, "half")])
@pytest.mark.parametrize("bottleneck", CAPACITY)
@pytest.mark.sampled
def test_delay_and_traffic_return_to_normal(world, bottleneck, load, seconds, fault):
    constrain(world.begin(20), bottleneck)
    per_second = load * CAPACITY[bottleneck]
    publish(world, per_second, 1)
    FAULTS[fault](world)
    publish(world, per_second, seconds)
    assert_normal(world, per_second)


@pytest.mark.parametrize("subscribers", [1, 2, 10])
@pytest.mark.parametrize("bottleneck", CAPACITY)
@pytest.mark.sampled
def test_an_overload_keeps_the_throughput_and_ends(world, bottleneck, subscribers):
    constrain(world.begin(subscribers), bottleneck)
    capacity = CAPACITY[bottleneck]
    publish(world, 1.1 * capacity, 20)
    assert min(each.taken for each in world.listeners) > 0.9 * 20 * capacity
    assert world.cluster.errors[RATE_LIMITED] < 0.2 * len(world.sender.sent)
    publish(world, 0.5 * capacity, 8)
    assert_normal(world, 0.5 * capacity)


@pytest.mark.parametrize("bottleneck", CAPACITY)
@pytest.mark.parametrize("world", [1, 3], indirect=True)
@pytest.mark.slow
def test_more_subscribers_than_the_capacity_recover_too(world, bottleneck):
    constrain(world.begin(200), bottleneck)
    publish(world, 10, 1)
    FAULTS["outage"](world)
    publish(world, 10, 6)
    assert_normal(world, 10)


@pytest.mark.parametrize("bottleneck", CAPACITY)
@pytest.mark.parametrize("world", [1, 2], indirect=True)
@pytest.mark.slow
def test_many_topics_recover_too(world, bottleneck):
    subscribers = [world.start(["user/*"]) for _ in range(4)]
    for subscriber in subscribers:
        subscriber.checks = False
    world.clock.run(3)
    constrain(world, bottleneck)
    publish(world, 50, 2, topics=100)
    cut(world, [world.sender.up], 2)
    publish(world, 50, 16, topics=100)
    before = world.sender.up.datagrams
    publish(world, 50, 2, topics=100)
    assert min(each.taken for each in subscribers) >= 995
    assert world.sender.up.datagrams - before < 220  # a message and a query for each topic


def test_a_topic_is_awaited_while_its_publisher_serves_another(world):
    (subscriber := world.start(["news", "user/0"])).checks = False
    world.clock.run(3)
    publish(world, 10, 1)
    lost = [True, False]  # leaves a gap, and all later frames of the topic are lost too
    world.script.lose = lambda frame: b"news" in frame and (not lost or lost.pop(0))
    publish(world, 100, 0.02)
    publish(world, 20, 8, topics=1)
    world.script.lose = lambda frame: False
    world.clock.run(3)
    assert (subscriber.taken, subscriber.core.missed()) == (10 + 2 + 160, 0)


@pytest.mark.parametrize("variant", ["basic", "dead", "distant", "no errors", "first frame"])
@pytest.mark.parametrize("bottleneck", CAPACITY)
@pytest.mark.sampled
def test_other_audiences_recover_too(world, bottleneck, variant):
    constrain(world.begin(20), bottleneck, **{"error_rate": 0} if variant == "no errors" else {})
    if variant == "basic":  # so each member needs its own repair
        world.listeners.pop().become_basic()
    for number, listener in enumerate(world.listeners if variant == "distant" else ()):
        listener.up.delay = listener.down.delay = 0.001 + 0.004 * number
    per_second = 0.3 * CAPACITY[bottleneck]
    publish(world, per_second, 0 if variant == "first frame" else 1)
    if variant == "dead":
        cut(world, [(dead := world.listeners.pop(0)).up, dead.down], 100)
    FAULTS["outage"](world)
    publish(world, per_second, {"limit": 15, "uplink": 25}[bottleneck] if variant == "basic" else 8)
    assert_normal(world, per_second)


def test_a_feed_with_a_basic_subscriber_finds_a_lifted_limit(world):
    constrain(world.begin(4), "limit")
    world.listeners.pop().become_basic()
    publish(world, 150, 3)
    assert world.cluster.errors[RATE_LIMITED] > 0
    world.cluster.reload({"port edge": {"agent_messages_per_second": 0}})
    publish(world, 400, 11)
    assert world.seconds_until_all_have_all() < 0.2


@pytest.mark.parametrize("subscribers", [3, 20])
def test_a_loss_before_the_fan_out_is_repaired_once(world, subscribers):
    publish(world.begin(subscribers), 20, 1)
    world.script.lose = lambda frame: frame[5] == TO_ALL
    publish(world, 100, 0.1)
    world.script.lose = lambda frame: False
    world.frames.clear()
    publish(world, 20, 1)
    world.seconds_until_all_have_all()
    assert world.frames["to all"] <= 20 + 10 and world.frames["repeated"] == 0
    assert world.frames["status"] <= 2


def test_a_basic_subscriber_that_has_just_joined_gets_no_duplicate(world):
    publish(world.begin(5), 20, 1)
    world.clock.run(1)
    world.join().become_basic()
    basic, first = world.listeners.pop(), len(world.sender.sent)
    cut(world, [each.down for each in world.listeners], 0.01)
    publish(world, 20, 0.5)
    world.seconds_until_all_have_all()
    assert [*map(payload_of, basic.frames)] == world.sender.sent[first:]


def test_the_loss_of_one_subscriber_costs_the_others_nothing(world):
    publish(world.begin(20), 20, 1)
    world.frames.clear()
    cut(world, [world.listeners[0].down], 0.12)
    publish(world, 20, 1)
    world.seconds_until_all_have_all()
    assert world.frames["to all"] == 20 and 1 <= world.frames["repeated"] <= 3


def test_the_backlog_of_a_few_laggards_is_not_sent_to_all(world):
    publish(world.begin(7), 20, 1)
    cut(world, [each.down for each in world.listeners[:3]], 3)
    for _ in range(30):
        world.sender.send([1_000] * 15)
        world.clock.run(0.1)
    world.frames.clear()
    publish(world, 20, 1)
    world.seconds_until_all_have_all()
    assert world.frames["to all"] < 350  # of 470; only the last 256 are no backlog


@pytest.mark.parametrize("topics, error_rate", [(1, 0), (3_000, 0), (15_000, 10_000)])
@pytest.mark.sampled
def test_topics_without_subscribers_are_cheap_and_no_error(world, topics, error_rate):
    world.cluster.reload({"port edge": {"error_rate": error_rate}})
    world.sender.up.delay = world.sender.down.delay = 0.05
    world.clock.run(4)
    before, core = world.sender.up.bytes, world.sender.core
    publish(world, 1_000, topics / 1_000, topics)
    core.finish(60, world.clock.now)
    world.sender.send([])
    assert world.clock.run(1, core.has_ended) and core.failure() == 0
    assert world.sender.up.bytes - before < 650 * topics + 500
    assert sum(each.kind == QUERY for each in world.cluster.requests) == topics


def test_idle_feeds_are_released_and_can_continue(world):
    subscriber = world.begin(1).listeners[0]
    passer_by = world.start()
    world.clock.run(1)
    for publisher in (world.sender, passer_by):
        publisher.send([8])
    passer_by.later(0, passer_by.core.finish, 5, world.clock.now)
    publish(world, 10, 1, topics=10)
    world.clock.run(135)
    assert [each.core.c.pubsub_entries_of(each.core.core) for each in (world.sender, subscriber)] \
        == [1, 0]  # the numbering of the feed that had a subscriber
    world.sender.send([8])
    assert world.seconds_until_all_have_all() < 0.01


@pytest.mark.parametrize("pause, outage", [(0, 0), (0, 45), (70, 45), (140, 45)])
@pytest.mark.sampled
def test_a_message_after_a_long_pause_reports_the_gap_before_it(world, pause, outage):
    subscriber = world.begin(1).listeners[0]
    world.cluster.forbid(b"<forbidden>")
    publish(world, 10, 1)
    world.clock.run(pause)
    cut(world, [subscriber.up, subscriber.down], outage)
    world.clock.run(outage * 0.9)
    world.sender.send([8], b"" if outage else b"<forbidden>")
    world.clock.run(200)
    publish(world, 1, 1)
    assert (subscriber.taken, subscriber.told, subscriber.core.missed()) == (11, 1, 1)


def test_a_feed_is_retained_after_an_outage_while_a_later_one_is_released(world):
    """A release limits how far back the subscriber counts the gaps of unknown feeds."""
    subscriber, later = world.begin(1).listeners[0], world.start()
    publish(world, 10, 1)
    cut(world, [subscriber.up, subscriber.down], 45)
    world.clock.run(40)
    world.sender.send([8])
    world.clock.run(20)
    later.send([8])
    world.clock.run(140)
    publish(world, 1, 1)
    assert (subscriber.taken, subscriber.told, subscriber.core.missed()) == (12, 1, 1)


def test_a_subscriber_that_is_deregistering_delivers_no_duplicate(core):
    with contextlib.closing(Audience(1, core)) as world:
        subscriber, frames = world.begin(1, delay=0.02).listeners[0], []
        world.script.lose = frames.append
        world.sender.send([8])
        world.clock.run(0.1)
        subscriber.core.end(world.clock.now)
        subscriber.carry_down(0, frames[0])
        world.clock.run(1)
        assert subscriber.taken == 1


@pytest.mark.parametrize("restarts", [1, 2, 3])
def test_a_long_message_arrives_although_routers_repeatedly_lose_its_scan(world, restarts):
    policies = Policies(world.cluster)
    world.begin(2)
    reloaded_at = {}  # by fragment count, which rises with each restart

    def lose_last_fragment_until_reloaded(frame):
        if not flags_of(frame) & FRAGMENT:
            return False
        tlvs = dict(read_tlvs(frame[HEADER.size:len(frame) - len(payload_of(frame))]))
        index, count = struct.unpack("!HH", tlvs[TLV_FRAGMENT])
        if index + 1 < count:
            return False
        if count not in reloaded_at and len(reloaded_at) < restarts:
            reloaded_at[count] = world.clock.now + 0.025
            policies.reload()
        return world.clock.now < reloaded_at.get(count, 0)
    world.script.lose = lose_last_fragment_until_reloaded
    world.sender.send([100, 3_000, 100])
    assert world.seconds_until_all_have_all() < 1
    assert len(reloaded_at) == restarts
