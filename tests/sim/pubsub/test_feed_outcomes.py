# SPDX-License-Identifier: BSD-3-Clause
"""Pub/sub delivers, or says that it did not: to the subscriber, or to the closing publisher."""
import pytest

from sim.clients.feeds import NAME, Audience
from sim.clients.wire import (
    QUERY, QUERY_REPLY, REGISTER, REPORT, TO_ALL, payload_of, tlvs_of, with_tlvs)

NO_ANSWER, TLV_SUBSCRIBER, NOTIFIED = 100, 70, 64
MANY_OFFERS = [f"{'x' * 90}/{number}" for number in range(40)]


@pytest.fixture(name="world")
def publisher_at_the_first_of_two_routers(core):
    world = Audience(1, core, routers=2)
    world.clock.run(3)
    yield world
    world.close()


def close(world, within):
    """Returns the publisher's error."""
    core = world.sender.core
    core.finish(60, world.clock.now)
    world.sender.send([])
    assert world.clock.run(within, core.has_ended), "closing takes too long"
    return core.failure()


def cut_off(world, process, seconds):
    for link in (process.up, process.down):
        link.cut = True
        world.clock.after(seconds, setattr, link, "cut", False)


def subscriber_at(world, router, offers=(NAME,)):
    subscriber = world.start(offers)
    subscriber.unreachable = {0} if router else set()
    world.clock.run(6)
    assert world.cluster.sessions[subscriber.id].router == router
    return subscriber


def without_the_promise_of_notices(_, answer):
    """The list of one subscriber, as if its client had not promised outage notices (TLV 55)."""
    entry = tlvs_of(answer).get(TLV_SUBSCRIBER) if answer[3] == QUERY_REPLY else None
    return answer if entry is None else \
        with_tlvs(answer, {TLV_SUBSCRIBER: entry[:16] + bytes([entry[16] & ~NOTIFIED, entry[17]])})


def lose_published_frames(world):
    world.script.lose = lambda frame: frame[5] & 15 == TO_ALL


@pytest.mark.parametrize("sizes", [[8], [8] * 50, [200_000]], ids=["one", "burst", "long"])
def test_subscribers_that_lose_every_frame_get_all_before_close(world, sizes):
    subscribers = [subscriber_at(world, 0, ["n*"]), subscriber_at(world, 1)]
    lose_published_frames(world)
    world.sender.send(sizes)
    assert close(world, 1) == 0
    assert all(each.has_all(world.sender) for each in subscribers)


@pytest.mark.parametrize("delay", [0, 0.7])
@pytest.mark.parametrize("fault", ["crash", "restart"])
@pytest.mark.parametrize("router", [0, 1], ids=["publisher's", "subscriber's"])
@pytest.mark.sampled
def test_a_single_message_survives_the_failure_of_a_router(world, router, fault, delay):
    subscribers = [subscriber_at(world, 0), subscriber_at(world, 1, [*MANY_OFFERS, NAME])]
    getattr(world.cluster, fault)(router)
    subscribers[1].unreachable = set()
    world.clock.run(delay)
    world.sender.send([8])
    assert close(world, 5) == 0
    assert all(each.has_all(world.sender) for each in subscribers)


def test_a_registration_in_several_frames_keeps_the_subscription(world):
    subscriber = subscriber_at(world, 0, [*MANY_OFFERS, NAME])
    subscriber.down.delay = 0.1
    before = len(world.cluster.requests)
    subscriber.later(0, subscriber.core.offer, f"{MANY_OFFERS[0]}@7", world.clock.now)
    world.clock.run(0.25)
    lose_published_frames(world)
    world.sender.send([8])
    assert close(world, 2) == 0 and subscriber.has_all(world.sender)
    assert sum(each.kind == REGISTER for each in world.cluster.requests[before:]) > 2


@pytest.mark.parametrize("seconds", [1, 6, 20, 90])
@pytest.mark.parametrize("is_known", [False, True])
@pytest.mark.sampled
def test_a_subscriber_learns_of_the_last_message_after_an_outage(world, is_known, seconds):
    world.script.change = without_the_promise_of_notices
    subscriber = subscriber_at(world, 0)
    world.sender.send([8] * is_known)
    world.clock.run(1)
    cut_off(world, subscriber, seconds)
    world.sender.send([8])
    world.clock.run(1.2 * seconds + 4)
    assert subscriber.accounts_for_all(world.sender)
    assert seconds > 1 or subscriber.has_all(world.sender)
    assert close(world, 0.1) == 0


def test_a_publisher_does_not_watch_for_a_subscriber_that_gets_a_notice(world):
    subscriber = subscriber_at(world, 0)
    cut_off(world, subscriber, 60)
    world.sender.send([8])
    world.clock.run(10)
    before = len(world.cluster.requests)
    world.clock.run(55)
    assert not [each for each in world.cluster.requests[before:] if each.kind == QUERY]
    assert subscriber.core.outages() == 1


@pytest.mark.parametrize("seconds", [0.5, 2.4, 3.2, 4, 6, 40])
@pytest.mark.parametrize("others", [0, 1])
@pytest.mark.sampled
def test_a_subscriber_learns_of_an_outage_that_outlasts_the_publisher(world, others, seconds):
    for _ in range(others):
        world.join()
    subscriber = subscriber_at(world, 0)
    cut_off(world, subscriber, seconds)
    world.sender.send([8])
    assert close(world, 5.5) == 0
    world.clock.run(seconds + 4)
    assert subscriber.accounts_for_all(world.sender) or subscriber.core.outages() == 1
    assert seconds > 1 or subscriber.core.outages() == 0
    assert not any(each.core.outages() for each in world.listeners)


@pytest.mark.parametrize("delay", [0.0001, 0.1, 0.4])
def test_a_healthy_subscriber_gets_no_outage_notice(world, delay):
    subscriber = world.join(delay=delay)
    world.clock.run(30)
    subscriber.later(0, subscriber.core.offer, "more", world.clock.now)
    world.clock.run(30)
    assert subscriber.core.outages() == 0


def test_a_new_process_does_not_inherit_the_losses_of_its_id(world):
    first = subscriber_at(world, 0)
    world.sender.send([8])
    world.clock.run(1)
    first.kill()
    world.sender.send([8, 8])
    world.clock.run(8.5)
    second = world.join(like=first)
    world.clock.run(5)
    world.sender.send([8])
    assert close(world, 1) == 0
    assert second.got[world.sender] == [3] and second.core.missed() == 0


def test_a_subscriber_that_had_to_guess_its_start_counts_the_messages_before(world):
    subscriber = subscriber_at(world, 0)
    world.script.lose = lambda frame: payload_of(frame) != world.sender.sent[2]
    world.sender.send([8] * 3)
    world.clock.run(8)
    assert subscriber.got[world.sender] == [2]
    world.script.lose = lambda frame: False
    assert close(world, 1) == 0 and subscriber.core.missed() == 2


def test_a_distant_publisher_repairs_a_message_right_after_the_subscription(world):
    world.sender.send([8])
    world.sender.down.delay = 0.2
    world.clock.run(2)
    subscriber = world.join()
    world.clock.run(0.05)
    lose_published_frames(world)
    world.sender.send([8])
    assert close(world, 3) == 0
    assert subscriber.got[world.sender] == [1] and subscriber.core.missed() == 0


def test_a_distant_publisher_lists_all_while_other_subscribers_leave(world):
    world.begin(160).sender.up.delay = 0.4
    leaving = sorted(world.listeners, key=lambda each: each.id)[:10]
    for step, each in enumerate(leaving):
        each.later(step / 4, each.core.end, world.clock.now + step / 4)
    lose_published_frames(world)
    world.sender.send([8])
    assert close(world, 15) == 0
    assert all(each.has_all(world.sender) for each in world.listeners if each not in leaving)


@pytest.mark.parametrize("lost", ["messages", "acks", "everything"])
def test_close_fails_if_a_live_subscriber_cannot_confirm(world, lost):
    subscriber_at(world, 0)
    world.script.lose = lambda frame: lost != "acks" or bool(frame[9] & REPORT)
    world.sender.up.cut = lost == "everything"
    world.sender.send([8])
    assert close(world, 15) == NO_ANSWER


@pytest.mark.parametrize("others", [0, 1])
@pytest.mark.parametrize("fate, router, seconds", [
    ("basic", 0, 0.3), ("basic", 1, 0.3), ("killed", 0, 0.6), ("killed", 1, 0.6),
    ("vanished", 0, 5.5), ("vanished", 1, 5.5), ("machine", 1, 7)])
@pytest.mark.sampled
def test_a_dead_or_basic_subscriber_does_not_fail_close(world, fate, router, seconds, others):
    for _ in range(others):
        world.join()
    subscriber = subscriber_at(world, router)
    if fate == "basic":
        subscriber.become_basic()
    else:
        subscriber.kill()
        subscriber.up.cut = fate != "killed"
    if fate == "machine":
        world.cluster.crash(router)
    world.sender.send([8])
    assert close(world, seconds) == 0
    assert all(each.has_all(world.sender) for each in world.listeners)
    assert fate != "basic" or [*map(payload_of, subscriber.frames)] == world.sender.sent


def test_a_paused_subscriber_finds_the_notice_of_a_publisher_that_has_closed(world):
    subscriber = subscriber_at(world, 0)
    subscriber.stall(8)
    lose_published_frames(world)
    world.sender.send([8, 8])
    assert close(world, 5.5) == 0
    world.clock.run(8)
    assert subscriber.core.missed() == 2


def test_feeds_take_turns_with_their_queries(world):
    subscriber = subscriber_at(world, 0, ["topic/*"])
    subscriber.checks = False
    lose_published_frames(world)
    for number in range(300):
        world.sender.core.send_to_all(f"topic/{number}", b"news", world.clock.now)
    assert close(world, 3) == 0 and subscriber.taken == 300


@pytest.mark.slow
def test_no_subscriber_of_a_thousand_loses_silently_behind_a_starved_router(core):
    """For 10 s the router takes frames for an eighth of the time. It buffers 100 datagrams."""
    world = Audience(1, core)
    world.begin(1_000)
    clock, receive, buffered = world.clock, world.cluster.receive, []

    def pause():
        world.cluster.receive = lambda *datagram: buffered.append(datagram)

    def resume():
        world.cluster.receive = receive
        for datagram in buffered[:100]:
            receive(*datagram)
        buffered.clear()

    pause()
    for step in range(25):
        clock.after(0.4 * step, pause)
        clock.after(0.4 * step + 0.35, resume)
    world.sender.send([100] * 40 + [3_000])
    assert close(world, 40) == 0
    clock.run(0.1)
    assert all(each.accounts_for_all(world.sender) for each in world.listeners)
    world.close()
