# SPDX-License-Identifier: BSD-3-Clause
"""By default, a request or a message is handled at most once, and its loss is reported."""
import collections
from functools import partial

import pytest

from frames import HEADER
from sim.clients.c_core import AgentOptions, Notify, micro
from sim.clients.calls import Call
from sim.clients.routers import LEASE_SECONDS, SETTLE_SECONDS
from sim.clients.wire import MESSAGE, PACKED, PROBE, REPORT, flags_of, payload_of
from sim.protocol.test_client_packs import frames_to
from sim.protocol.test_client_simulation import maker_of_scenes  # noqa: F401  (a fixture)

INFORM = 8
PLAIN = {"is_request": False, "plain": True}
KINDS = pytest.mark.parametrize("kind", [{}, PLAIN], ids=["request", "message"])


def lose_acks(scene, seconds):
    until = scene.clock.now + seconds
    scene.script.lose = lambda frame: flags_of(frame) & REPORT and scene.clock.now < until


def crash_before_the_ack(scene, to="job", **options):
    """Returns the call and the process that has started it."""
    lose_acks(scene, 0.006)
    call = scene.ask(to, work=1, **options)
    scene.clock.run(0.003)
    (_, first), = call.begun
    first.kill()
    return call, first


def assert_unknown(scene, call):
    scene.settle()
    scene.clock.run(0.5)
    assert (call.outcome, call.delivered, len(call.begun)) == ("Gone", None, 1)


def assert_all_once(calls):
    assert collections.Counter((call.outcome, len(call.begun)) for call in calls) == \
        {("ok", 1): len(calls)}


@KINDS
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("by, size", [("name", 8), ("weight", 8), ("id", 8), ("id", 5_000),
                                      ("conversation", 8)])
def test_a_crash_before_the_ack_repeats_nothing(scenes, kind, restarts, by, size):
    scene = scenes(2)
    options = {**kind, "size": size, "conversation": 1 if by == "conversation" else None,
               "strategy": "weighted" if by == "weight" else "sticky"}
    if by == "conversation":
        scene.seconds(**options)
    call, first = crash_before_the_ack(scene, scene.providers[0].id if by == "id" else "job",
                                       **options)
    if restarts:
        scene.join(first)
    assert_unknown(scene, call)


@KINDS
def test_a_crash_repeats_nothing_although_the_router_has_dropped_the_provider(scenes, kind):
    scene = scenes(2)
    call, _ = crash_before_the_ack(scene, **kind)
    scene.caller.down.cut = True
    scene.clock.after(LEASE_SECONDS + 2, setattr, scene.caller.down, "cut", False)
    assert_unknown(scene, call)


@KINDS
@pytest.mark.parametrize("size", [8, 20_000])
@pytest.mark.parametrize("by_id", [False, True])
def test_a_lost_frame_is_retransmitted_to_a_provider_that_restarted_earlier(scenes, kind, size,
                                                                            by_id):
    scene = scenes()
    to = scene.providers[0].id if by_id else "job"
    scene.seconds(to, **kind)
    scene.providers[0].kill()
    scene.join(scene.providers[0])
    scene.clock.run(1)
    lost = []
    scene.script.lose = lambda frame: frame[3] == MESSAGE and not lost and not lost.append(frame)
    assert scene.seconds(to, size, **kind) < 0.3 and lost


def test_a_provider_that_closes_repeats_the_ack_that_was_lost(scenes):
    scene = scenes(2)
    lose_acks(scene, 0.002)
    call = scene.ask(**PLAIN)
    scene.clock.run(0.003)
    first = call.begun[0][1]
    first.later(0, first.core.finish, 1, scene.clock.now)
    scene.settle()
    assert_all_once([call])


@pytest.mark.parametrize("repeat, least, most", [("default", 2, 2.1), ("never", 3, 6)])
def test_a_default_request_needs_no_probe(scenes, repeat, least, most):
    scene = scenes(3)
    frames = [frames_to(process) for process in scene.processes]
    for _ in range(200):
        scene.seconds(repeat=repeat)
    scene.clock.run(2)
    assert least <= sum(map(len, frames)) / 200 <= most


def keep_calling(scene, seconds, work=0.02):
    """Requests, and bursts of plain messages, with and without conversations."""
    def step():
        for conversation in (None, 1):
            scene.ask(work=work, conversation=conversation)
        for conversation in (None, 2) * 4:
            scene.ask(conversation=conversation, **PLAIN)
    for number in range(round(seconds / 0.02)):
        scene.caller.later(number * 0.02, step)


@pytest.mark.parametrize("drains, same_id", [(True, True), (False, False)])
@pytest.mark.parametrize("delay", [0.0001, 0.013])
def test_a_rolling_deploy_fails_no_call(scenes, delay, drains, same_id):
    scene = scenes(3)
    keep_calling(scene, 3, work=0.02 * drains)
    for old in scene.providers:
        old.up.delay = old.down.delay = delay
        if drains:
            old.later(0, old.core.drain, scene.clock.now)
        scene.clock.run(0.203)
        old.later(0, old.core.finish, 5, scene.clock.now)
        assert scene.clock.run(1, old.core.has_ended)
        scene.clock.run(0.05)
        old.kill()
        scene.join(old if same_id else None)
        scene.clock.run(0.5)
    scene.clock.run(1.5)
    scene.settle()
    assert_all_once(scene.calls)


@pytest.mark.slow
def test_a_rolling_restart_of_the_routers_fails_no_call(scenes):
    scene, pause = scenes(3), SETTLE_SECONDS + 0.5
    keep_calling(scene, 2 * (3 + pause))
    for router in range(2):
        scene.cluster.drain(router)
        scene.clock.run(3)
        scene.cluster.restart(router)
        scene.clock.run(pause)
    scene.settle()
    assert_all_once(scene.calls)


def send_in_turn(scene, destinations, count):
    """Like a program's loop, which waits for room. Returns the calls by destination."""
    calls = {to: [] for to in destinations}
    for _ in range(count):
        for to in destinations:
            call = Call(to, 60_000, **PLAIN)
            while not scene.caller.core.can_send(call, scene.clock.now):
                scene.clock.run(0.02)
            calls[to].append(scene.caller.call(call))
    return calls


def start_with_long_leases(scene):
    core = partial(scene.core, options=AgentOptions(lease_ms=60_000))
    receivers = [scene.start(core=core) for _ in range(2)]
    scene.clock.run(1)
    return receivers


def test_a_dead_destination_does_not_hold_up_a_loop_over_all(scenes):
    scene = scenes(0)
    dead, healthy = start_with_long_leases(scene)
    dead.up.cut = dead.down.cut = True
    began = scene.clock.now
    calls = send_in_turn(scene, [dead.id, healthy.id], 150)
    assert scene.clock.now < began + 4.5
    assert (calls[dead.id][-1].outcome, calls[dead.id][-1].delivered) == ("NoAnswer", False)
    scene.settle(70)
    assert_all_once(calls[healthy.id])
    assert "ok" not in {call.outcome for call in calls[dead.id]}


def test_a_lost_replica_does_not_hold_up_messages_to_its_name(scenes):
    scene = scenes(0)
    core = partial(scene.core, options=AgentOptions(lease_ms=60_000))
    lost, *healthy = (scene.start(["job"], core=core) for _ in range(3))
    scene.clock.run(1)
    send_in_turn(scene, ["job"], 30)
    scene.settle()
    lost.up.cut = lost.down.cut = True
    began = scene.clock.now
    send_in_turn(scene, ["job"], 600)
    assert scene.clock.now < began + 8
    scene.settle(70)
    assert sum(len(each.received) for each in healthy) > 450


@pytest.mark.parametrize("is_silent", [False, True])
def test_a_slow_destination_applies_backpressure_and_loses_nothing(scenes, is_silent):
    """One that sends no ACKs is waited for only if the program sends to no other."""
    scene = scenes(0)
    slow, other = start_with_long_leases(scene)
    began = slow.reads_at = scene.clock.now + 5
    if is_silent:
        slow.stall(5)
    send_in_turn(scene, [slow.id] if is_silent else [slow.id, other.id], 90)
    assert scene.clock.now >= began
    scene.settle()
    assert_all_once(scene.calls)


def test_a_flush_waits_only_for_earlier_messages(scenes):
    scene = scenes(2)
    library, core = scene.caller.core.c, scene.caller.core.core
    for provider, seconds in zip(scene.providers, (0.3, 2)):
        provider.stall(seconds)
    early = scene.ask(scene.providers[0].id, **PLAIN)
    first = library.begin_plain_flush(core, micro(scene.clock.now))
    late = scene.ask(scene.providers[1].id, **PLAIN)
    second = library.begin_plain_flush(core, micro(scene.clock.now))
    assert scene.clock.run(1, lambda: not library.is_flushing_plain(core, first))
    assert early.begun and not late.begun
    assert scene.clock.run(3, lambda: not library.is_flushing_plain(core, second))
    assert late.begun


def test_only_acknowledged_messages_count_as_unread(scenes):
    scene = scenes()
    provider, = scene.providers
    provider.reads_at = scene.clock.now + 1
    for options in (PLAIN, PLAIN, {"is_request": False}, {"is_request": False, "bare": True}, {}):
        scene.ask(**options)
    scene.clock.run(0.5)
    assert provider.core.unread() == 3
    scene.clock.run(1)
    assert provider.core.unread() == 0


def make_basic(provider, confirms):
    """The provider's core no longer gets messages. Returns the data of those that came."""
    received = []

    def take(frame):
        assert not flags_of(frame) & PACKED
        if not flags_of(frame) & PROBE:
            received.append(payload_of(frame))
            *_, source, conversation, number = HEADER.unpack_from(frame)
            reply = HEADER.pack(0x5048, 0x14, MESSAGE, INFORM, 0, 0x50, 8, 0, 0, 0, source,
                                provider.id, conversation, number)
            if confirms:
                provider.later(0, provider._carry_up, 0, reply)
    frames_to(provider, take)
    return received


@pytest.mark.parametrize("by, conversation", [("id", None), ("name", None), ("name", 1)])
def test_a_basic_client_confirms_messages_by_replies(scenes, by, conversation):
    scene = scenes()
    provider, = scene.providers
    received = make_basic(provider, confirms=True)
    for number in range(600):
        scene.caller.later(number * 0.000_005, partial(
            scene.ask, provider.id if by == "id" else "job", conversation=conversation, **PLAIN))
    scene.clock.run(1)
    assert {call.outcome for call in scene.calls} == {"ok"}
    assert sorted(received) == [call.data for call in scene.calls]


@pytest.mark.parametrize("is_basic", [False, True])
def test_a_program_that_never_flushes_is_warned(scenes, core, is_basic):
    scene, warnings = scenes(), []
    options = AgentOptions(notify=Notify(lambda _, error, text: warnings.append(text.decode())))
    sender = scene.start(core=partial(core, options=options))
    sender.core.tells_each_outcome = False
    scene.clock.run(1)
    make_basic(scene.providers[0], confirms=False)
    for _ in range(3):
        sender.call(Call("job" if is_basic else "mistyped", **PLAIN))
    sender.core.messages.clear()  # or it would ask for their outcome
    scene.clock.run(33)
    assert 1 <= len(warnings) <= 2 and sum(int(text.split()[0]) for text in warnings) == 3
    assert ("PH_UNACKNOWLEDGED" in warnings[0]) == is_basic
    assert ("for job:" if is_basic else "for mistyped:") in warnings[0]


@KINDS
@pytest.mark.parametrize("strategy", ["sticky", "weighted"])
def test_a_lost_frame_fails_no_call_once_a_crash_is_known(scenes, kind, strategy):
    scene = scenes(0)
    core = partial(scene.core, options=AgentOptions(lease_ms=60_000))
    for _ in range(2):
        scene.start(["job"], core=core)
    scene.clock.run(3)
    assert_unknown(scene, crash_before_the_ack(scene)[0])
    scene.clock.run(6)
    scene.caller.up.cut = True
    scene.clock.after(0.001, setattr, scene.caller.up, "cut", False)
    assert scene.seconds(strategy=strategy, **kind) < 0.3
