# SPDX-License-Identifier: BSD-3-Clause
"""The slowest listener sets the pace of a feed only when the sender's history is full."""
import pytest

from sim.clients.feeds import Audience

MIB = 2**20
WAIT_MAX = 0.05


@pytest.fixture(name="world")
def sender_and_four_listeners(core):
    world = Audience(1, core).begin(4)
    world.sender.send([100] * 200)
    world.seconds_until_all_have_all()
    world.clock.run(0.5)
    yield world
    world.close()


def stream(world, seconds, each_ms=4, size=1_000):
    for step in range(round(1_000 * seconds)):
        world.sender.later(step / 1_000, world.sender.send, [size] * each_ms)
    world.clock.run(seconds)


def longest_wait(listeners):
    return max(each.longest_wait for each in listeners)


@pytest.mark.parametrize("paused, seconds", [
    (1, 0.5), (3, 0.5), pytest.param(1, 6.5, marks=pytest.mark.slow)])
def test_listeners_that_pause_delay_nobody_and_miss_nothing(world, paused, seconds):
    for each in world.listeners[:paused]:
        each.stall(seconds)
    stream(world, seconds + 0.3, each_ms=1)
    assert world.seconds_until_all_have_all() < WAIT_MAX
    assert longest_wait(world.listeners[paused:]) < WAIT_MAX


def test_a_listener_that_has_long_been_silent_is_bypassed_when_its_window_fills(world):
    world.listeners[0].stall(1)
    stream(world, 1.2, each_ms=1)
    world.seconds_until_all_have_all()
    assert longest_wait(world.listeners[1:]) < 0.005


@pytest.mark.parametrize("pause, period", [(0.15, 0.2), (0.035, 0.037)])
@pytest.mark.sampled
def test_a_listener_that_pauses_again_and_again_delays_nobody(world, pause, period):
    for turn in range(round(0.7 / period)):
        world.clock.after(turn * period, world.listeners[0].stall, pause)
    stream(world, 0.7, each_ms=6)
    world.seconds_until_all_have_all()
    assert longest_wait(world.listeners[1:]) < WAIT_MAX


def test_a_slow_program_delays_nobody(world):
    world.listeners[0].read_pause = 0.001
    stream(world, 0.6)
    assert world.seconds_until_all_have_all() > 1
    assert longest_wait(world.listeners[1:]) < WAIT_MAX


@pytest.mark.parametrize("link", [
    {"delay": 0.05}, {"delay": 0.017}, {"delay": 0.005, "loss": 0.05}, {"loss": 0.2},
    {"bits_per_second": 2e6, "queue": 0.05}], ids=["far", "nearer", "lossy", "near", "narrow"])
@pytest.mark.sampled
def test_a_listener_on_a_bad_link_delays_nobody(world, link):
    vars(world.listeners[0].down).update(link)
    world.listeners[0].up.delay = world.listeners[0].down.delay
    stream(world, 0.5, each_ms=6)
    world.seconds_until_all_have_all()
    assert longest_wait(world.listeners[1:]) < WAIT_MAX


def test_the_losses_of_one_listener_shrink_no_other_window(world):
    for each in world.listeners:
        each.up.delay = each.down.delay = 0.005
    world.listeners[0].down.loss = 0.05
    world.sender.send([1_000] * 3_000)
    assert world.seconds_until_all_have_all(world.listeners[1:]) < 0.5
    world.seconds_until_all_have_all()


def test_a_burst_waits_for_a_listener_that_is_only_a_little_slower(world):
    for each in world.listeners:
        each.down.bits_per_second = 1e8
    world.listeners[0].down.bits_per_second = 5e7
    world.sender.send([1_000] * 2_000)
    assert world.seconds_until_all_have_all(world.listeners[1:]) > 0.3


def test_a_listener_that_has_caught_up_sets_the_pace_again(world):
    world.listeners[0].stall(0.3)
    stream(world, 0.5)
    repeated = world.frames["repeated"]
    world.listeners[0].stall(0.03)
    world.sender.send([1_000] * 1_000)
    world.seconds_until_all_have_all()
    assert world.frames["repeated"] == repeated > 0


@pytest.mark.parametrize("delay", [0.000_1, 0.03], ids=["near", "far"])
def test_a_long_message_does_not_stall_a_listener_on_a_narrow_path(world, delay):
    """A far one is passed before the size goes down."""
    narrow = world.listeners[0]
    narrow.down.datagram_bytes, narrow.down.delay = 1_072, delay
    world.sender.send([1_300] * 150 + [500_000, 8])
    assert world.clock.run(20, lambda: narrow.accounts_for_all(world.sender))
    assert narrow.core.missed() == 0


def test_closing_waits_for_a_listener_that_was_passed(world):
    world.listeners[0].stall(1.5)
    world.sender.send([1_000] * 1_000)
    world.sender.core.finish(10, world.clock.now)
    assert world.seconds_until_all_have_all(world.listeners[1:]) < 0.06
    assert world.clock.run(2, world.sender.core.has_ended)
    assert world.listeners[0].has_all(world.sender)


def test_a_policy_does_not_stall_a_listener_that_was_passed(world):
    world.cluster.forbid(b"secret", action="redirect", redirect="scan")
    late = world.listeners[0]
    late.stall(0.5)
    world.sender.send([1_000] * 300)
    world.sender.send([1_000], b"secret")
    world.sender.send([1_000] * 2_000)
    world.clock.run(1)
    assert late.core.missed() == 1 and late.accounts_for_all(world.sender)


@pytest.mark.slow
def test_a_busy_program_that_holds_many_later_frames_misses_nothing(world):
    world.listeners[0].read_pause = 0.5
    world.listeners[0].stall(0.3)
    world.sender.send([300_000] * 5)
    world.sender.later(0.31, world.sender.send, [300_000] * 5)
    world.listeners[0].up.delay = 0.02
    world.seconds_until_all_have_all()


@pytest.mark.slow
def test_repetitions_displace_later_frames(core):
    world = Audience(1, core).begin(2)
    world.listeners[0].read_pause = 0.001
    stream(world, 1.5)
    world.seconds_until_all_have_all()
    assert world.frames["repeated"] < 4_200
    world.close()


@pytest.mark.slow
def test_repetitions_that_other_frames_crowd_out_lower_no_size(world):
    vars(world.listeners[0].down).update(bits_per_second=5e6, queue=0.005)
    stream(world, 2, each_ms=4)
    world.listeners[0].down.bits_per_second = 1e9
    world.seconds_until_all_have_all()
    assert world.frames["to all"] <= len(world.sender.sent)


@pytest.mark.slow
@pytest.mark.parametrize("pause", [1.5, 3])
def test_a_full_history_holds_the_sender_back_for_two_seconds(world, pause):
    paused, other = world.listeners[:2]
    paused.stall(pause)
    world.sender.send([20_000] * 1_000)
    world.clock.run(1)
    assert 15 * MIB < 20_000 * (len(other.got[world.sender]) - 200) < 17 * MIB
    assert 0.5 < world.seconds_until_all_have_all([other]) < 1.2
    world.clock.run(5)
    assert paused.accounts_for_all(world.sender) and (paused.core.missed() > 0) == (pause > 2)


@pytest.mark.slow
def test_after_a_full_history_a_narrow_link_gets_frames_only_once_again(world):
    vars(world.listeners[0].down).update(bits_per_second=1e7, queue=0.2)
    world.sender.send([20_000] * 3_000)
    world.seconds_until_all_have_all(limit=75)
    assert 1_100 * world.frames["repeated"] < 2 * 16 * MIB


@pytest.mark.slow
def test_a_very_slow_program_is_left_behind_when_the_history_is_full(world):
    slow = world.listeners[0]
    slow.read_pause = 0.2
    world.sender.send([20_000] * 1_000)
    assert 2 < world.seconds_until_all_have_all(world.listeners[1:]) < 5
    slow.read_pause = 0
    world.clock.run(10)
    assert slow.core.missed() > 0 and slow.accounts_for_all(world.sender)


@pytest.mark.slow
def test_the_feeds_of_a_sender_share_its_history(world):
    names = [f"bulk/{number}" for number in range(5)]
    paused, other = [world.start(names) for _ in range(2)]
    paused.checks = other.checks = False
    for count in (2, 800):
        world.clock.run(1)
        for name in names * count:
            world.sender.core.send_to_all(name, bytes(20_000), world.clock.now)
        world.sender.send([])
    paused.stall(3)
    world.clock.run(1)
    assert 45 * MIB < 20_000 * other.taken < 60 * MIB and paused.taken == 10
    world.listeners[0].stall(0.3)
    world.sender.send([1_000] * 1_000)
    assert world.seconds_until_all_have_all(world.listeners[1:]) < 0.06
