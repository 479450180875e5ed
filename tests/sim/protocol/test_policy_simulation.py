# SPDX-License-Identifier: BSD-3-Clause
"""What cores do about the verdicts of content policies, in virtual time."""
import collections
import struct

import pytest

from sim.clients.damage import run_damaged
from sim.clients.feeds import NAME, Audience
from sim.clients.policies import DIVERTED, DROPPED, SCAN, PolicedHistory, Policies
from sim.clients.seeds import HISTORIES, seeds_in_parts
from sim.clients.swarm.history import swarm
from sim.clients.wire import FRAGMENT, OVERLOADED, PROBE, UNAUTHORISED, flags_of, read_tlvs
from sim.protocol.test_client_packs import frames_to
from sim.protocol.test_client_simulation import MIB, maker_of_scenes  # noqa: F401  (a fixture)


@pytest.fixture(name="scene")
def scene_with_policies(scenes):
    scene = scenes()
    scene.policies = Policies(scene.cluster)
    scene.provider, = scene.providers
    scene.scanner = scene.start([SCAN])
    scene.clock.run(3)
    return scene


def address(scene, by):
    return "job" if by == "name" else scene.provider.id


@pytest.mark.parametrize("faults", [False, True])
@seeds_in_parts(HISTORIES // 10)
@pytest.mark.slow
def test_seeded_histories_with_policies_keep_the_contract(core, seeds, faults):
    outcomes = set()
    for seed in seeds:
        with swarm(PolicedHistory, seed, core, faults=faults) as history:
            outcomes.update(call.outcome for call in history.run().matched)
    assert {"ok", "Refused"} <= outcomes


@seeds_in_parts(HISTORIES // 20)
def test_damaged_verdicts_break_no_core(core, seeds):
    for seed in seeds:
        assert any(call.text and call.outcome for call in run_damaged(seed, core, PolicedHistory))


@pytest.mark.parametrize("by", ["name", "id"])
def test_a_dropped_request_fails_at_once_and_its_conversation_goes_on(scene, by):
    to = address(scene, by)
    calls = [scene.ask(to, size, conversation=1, text=text, text_at=at)
             for size in (100, 5_000, 100_000) for at in (8, 1_340, size)
             for text in (DROPPED, b"")]
    scene.settle(0.1)
    assert [(call.outcome, call.delivered) for call in calls] == \
        [("Refused", False), ("ok", None)] * 9
    assert scene.provider.received == calls[1::2]


def test_dropped_messages_cause_no_heartbeats(scene):
    before = len(scene.cluster.requests)
    for _ in range(20):
        scene.ask("job", 100, text=DROPPED)
        scene.settle()
    assert len(scene.cluster.requests) - before <= len(scene.processes)


def test_a_repetition_on_its_way_leaves_no_doubt(scene):
    scene.seconds(scene.provider.id)
    scene.policies.reload()
    scene.caller.down.delay = 0.3
    call = scene.ask(scene.provider.id, 100, text=DROPPED)
    scene.settle()
    assert scene.policies.errors[UNAUTHORISED] > 2
    assert (call.outcome, call.delivered) == ("Refused", False)


@pytest.mark.parametrize("is_new, outcome", [(False, "Refused"), (True, "Gone")])
def test_a_lost_copy_leaves_doubt_only_if_the_policy_is_newer(scene, is_new, outcome):
    scene.caller.up.cut = True
    call = scene.ask("job", 100, text=DROPPED)
    scene.caller.up.cut = False
    if is_new:
        scene.clock.after(0.01, scene.policies.reload)
    scene.settle()
    assert call.outcome == outcome


@pytest.mark.parametrize("struck_max", [63, 1, 0])
@pytest.mark.parametrize("by, conversation", [("id", None), ("name", 1), ("name", None)])
@pytest.mark.sampled
def test_only_the_messages_of_a_pack_that_match_are_taken_out(scene, by, conversation, struck_max):
    to, scene.script.struck_max = address(scene, by), struck_max
    scene.seconds(to)
    before = scene.caller.up.datagrams
    texts = {500: DROPPED, 501: DIVERTED, 503: DROPPED, 600: DIVERTED, 699: DROPPED}
    calls = [scene.ask(to, 30, is_request=False, conversation=conversation,
                       text=texts.get(number, b"")) for number in range(700)]
    scene.settle(0.2)
    received = scene.provider.received[1:]
    if (by, conversation) == ("name", None):
        received.sort(key=lambda call: call.number)
    elif struck_max:
        assert scene.caller.up.datagrams - before < 100
    assert received == [call for call in calls if not call.text]
    assert sorted(call.number for call in scene.scanner.received) == [502, 601]
    if scene.caller.core.tells_each_outcome:
        assert [call.outcome for call in calls] == \
            ["Refused" if call.text == DROPPED else "ok" for call in calls]


@pytest.mark.parametrize("is_request", [False, True])
def test_a_late_fragment_at_the_first_provider_does_not_end_a_redirect(scene, is_request):
    scene.seconds(conversation=7)
    scene.scanner.down.cut = True
    frames = frames_to(scene.provider)
    call = scene.ask(size=5_000, is_request=is_request, conversation=7, text=DIVERTED,
                     text_at=5_000)
    scene.clock.run(0.01)
    fragment = next(frame for frame in frames if flags_of(frame) & FRAGMENT)
    later = scene.ask(conversation=7)
    scene.await_begun(later)
    scene.provider.carry_down(0, fragment)
    scene.clock.run(0.01)
    scene.scanner.down.cut = False
    scene.settle()
    assert (call.outcome, scene.scanner.received) == ("ok", [call])


@pytest.mark.parametrize("fragments", [3, 7, 20])
def test_a_reload_during_a_redirect_does_not_stall_it_on_a_busy_path(scene, fragments):
    """The ACKs of other messages keep the RTO from expiring, which would resend the first frame."""
    scene.caller.up.delay = scene.caller.down.delay = 0.02
    scene.caller.up.bits_per_second = 5e6
    for number in range(1_000):
        scene.caller.later(number * 0.005, scene.ask, scene.provider.id)
    frames = frames_to(scene.scanner)
    call = scene.ask(scene.provider.id, 60_000, text=DIVERTED, text_at=60_000, conversation=7)
    assert scene.clock.run(2, lambda: len(frames) >= fragments)
    scene.policies.reload()
    assert scene.clock.run(3, lambda: call.outcome)
    assert (call.outcome, scene.scanner.received) == ("ok", [call])


@pytest.mark.parametrize("nearer", ["target of a redirect", "provider of the capability"])
def test_the_rtt_of_a_nearer_agent_does_not_make_random_loss_look_like_congestion(scene, nearer):
    for _ in range(20):
        scene.seconds()
    far = scene.start(["job"], delay=0.05)
    scene.clock.run(1)
    if nearer == "target of a redirect":
        scene.seconds(far.id, text=DIVERTED)
    else:
        assert any(scene.seconds(conversation=number) and far.received for number in range(1, 50))
    far.down.loss = 0.01
    assert scene.seconds(far.id, 3_000_000, timeout=60) < 4


def test_a_pack_that_has_arrived_before_its_policy_is_not_taken_again(scene):
    scene.seconds(scene.provider.id)
    scene.policies.remove()
    scene.clock.run(0.1)
    scene.provider.up.cut = True
    calls = [scene.ask(scene.provider.id, 30, is_request=False, text=DROPPED * (number == 5))
             for number in range(10)]
    scene.clock.run(0.002)
    scene.policies.reload()
    assert scene.clock.run(1, lambda: scene.policies.errors)
    scene.provider.up.cut = False
    scene.settle()
    assert scene.provider.received[1:] == calls and calls[5].delivered is not False


@pytest.mark.parametrize("by", ["name", "id"])
@pytest.mark.parametrize("loss", [0, 0.03])
def test_a_redirected_request_is_answered_and_its_conversation_stays(scene, by, loss):
    scene.caller.up.loss = scene.scanner.down.loss = loss
    calls = [scene.ask(address(scene, by), size, conversation=1, text=text, text_at=at, parts=parts)
             for size, parts in ((100, 0), (100, 3), (5_000, 0), (300_000, 0))
             for at in (8, size) for text in (DIVERTED, b"")]
    scene.settle(3)
    assert {call.outcome for call in calls} == {"ok"} and scene.provider.received == calls[1::2]
    assert sorted(scene.scanner.received, key=lambda call: call.number) == calls[::2]


def test_a_redirect_without_a_provider_fails_only_its_message(scene):
    scene.cluster.command("remove", scene.scanner)
    scene.scanner.kill()
    slow = scene.ask(scene.provider.id, work=1)
    lost = scene.ask(scene.provider.id, 100, text=DIVERTED)
    scene.clock.run(0.01)
    assert scene.seconds(scene.provider.id) < 0.01
    assert (slow.outcome, lost.outcome, lost.delivered) == ("ok", "NoProvider", False)
    assert lost.ended_at - lost.started_at < 0.25


def test_a_silent_provider_of_a_redirect_slows_no_other_message(scene):
    scene.scanner.stall(2)
    calls = [scene.ask(scene.provider.id, 2_000, text=DIVERTED * (number % 2))
             for number in range(200)]
    scene.clock.run(0.5)
    assert {call.outcome for call in calls[::2]} == {"ok"}
    scene.settle()
    assert len(scene.scanner.received) == 100


def test_a_redirect_that_has_ended_meanwhile_leaves_the_message_to_its_receiver(scene):
    scene.caller.down.delay = 0.05
    call = scene.ask("job", 200_000, text=DIVERTED, text_at=100_000, strategy="weighted")
    assert scene.clock.run(1, lambda: scene.policies.errors)
    scene.policies.remove()
    scene.settle(1)
    assert call.outcome == "ok" and scene.provider.received == [call]


@pytest.mark.parametrize("text", [DROPPED, DIVERTED])
@pytest.mark.parametrize("size", [100, 100_000])
def test_a_caller_learns_that_a_policy_takes_its_answer(scene, text, size):
    call, frames = scene.ask(), frames_to(scene.scanner)
    scene.provider._answer = lambda _, request, sent: scene.provider.core.reply(
        request, bytes(size) + text, {}, True, scene.clock.now)
    scene.settle(0.1)
    scene.clock.run(0.1)
    assert call.outcome == "Failed" and not scene.caller.core.leftovers()
    assert any(frame.endswith(text) for frame in frames) == (text == DIVERTED)


@pytest.mark.parametrize("text", [DROPPED, DIVERTED])
@pytest.mark.parametrize("at", [20_000, 60_000])  # before the first report, and after it
def test_the_first_receiver_drops_the_fragments_of_a_message_that_was_taken(scene, text, at):
    frames = frames_to(scene.provider)
    scene.ask("job", 100_000, text=text, text_at=at)
    scene.settle()
    scene.clock.run(0.01)
    first, last = frames[0], frames[-1]
    assert flags_of(last) & PROBE and last[64:].endswith(b"\2" + first[56:64])
    assert not scene.provider.core.leftovers()


def test_dropped_long_messages_leave_room_for_a_harmless_one(scene):
    """Seven of them would fill the receiver for 2 s."""
    for _ in range(7):
        scene.ask("job", 9 * MIB, text=DROPPED, text_at=20_000)
        scene.settle()
    assert scene.seconds("job", 2 * MIB) < 0.2


@pytest.mark.parametrize("size, expression, is_held", [
    (100, "{}", False), (100, "^[0-9:]+{}", False), (100, "{}|absent$", True),
    (100, "^[0-9:]+{}|absent$", True), (100_000, "^[0-9:]+{}|absent$", True)])
def test_a_restarted_message_with_headers_gets_its_verdict(scene, size, expression, is_held):
    """If a rule has `$`, the router holds a match until it knows where the headers begin."""
    scene.cluster.reload({"policy diverted": {"expression": expression.format(DIVERTED.decode())}})
    scene.clock.run(0.1)
    scene.seconds(scene.provider.id)
    scene.script.datagram_bytes = 1_300  # after `too-large`, only the first fragment is sent
    call = scene.ask(scene.provider.id, size, text=DIVERTED, headers={"long": "x" * 3_000})
    scene.settle()
    assert call.outcome == "ok" and scene.scanner.received == [call]
    assert scene.policies.errors[OVERLOADED] == is_held


@pytest.mark.parametrize("text", [b"", DIVERTED])
def test_a_long_message_begins_again_after_each_reload(scene, text):
    scene.caller.up.bits_per_second = 2e7
    call, counts = scene.ask("job", 400_000, text=text), set()
    scene.script.lose = lambda frame: flags_of(frame) & FRAGMENT and counts.add(
        dict(read_tlvs(frame[64:(frame[2] & 15) * 16]))[2][2:])
    for turn in range(1, 4):
        scene.clock.after(turn * 0.1, scene.policies.reload)
    scene.settle()
    assert scene.policies.errors[OVERLOADED] and len(counts) <= 4
    assert call.outcome == "ok"
    assert [taker for _, taker in call.begun] == [scene.scanner if text else scene.provider]


def test_a_reload_costs_each_long_message_one_held_retransmission(scene):
    """The router holds a last fragment until it has scanned the message. The sender counts each
    held copy as a loss, which reduces its rate for all messages."""
    far = scene.start(["job"], delay=0.03)
    scene.clock.run(1)
    scene.seconds(far.id)
    last_fragments = collections.Counter()

    def count(frame):
        if flags_of(frame) & FRAGMENT:
            index, total = struct.unpack(">HH", dict(read_tlvs(frame[64:(frame[2] & 15) * 16]))[2])
            last_fragments[frame[48:64], total] += index + 1 == total
    scene.script.lose = count
    calls = [scene.ask(far.id, 60_000) for _ in range(10)]
    scene.clock.after(0.15, scene.policies.reload)
    scene.settle()
    assert {call.outcome for call in calls} == {"ok"}
    assert scene.policies.errors[OVERLOADED] == len(calls)
    assert max(last_fragments.values()) == 2


def test_a_pack_that_must_be_divided_loses_only_the_message_that_matches(scene):
    scene.seconds(scene.provider.id)
    scene.script.datagram_bytes = 1_300
    calls = [scene.ask(scene.provider.id, 100, is_request=False, text=DROPPED * (number % 9 == 8))
             for number in range(200)]
    scene.settle()
    assert scene.provider.received[1:] == [call for call in calls if not call.text]


def test_a_message_that_is_dropped_after_it_has_begun_again_is_not_delivered(scene):
    scene.seconds(scene.provider.id)
    scene.policies.remove()
    scene.clock.run(1)
    scene.caller.up.bits_per_second = 1e6
    call = scene.ask(scene.provider.id, 20_000, text=DROPPED, text_at=2_000)
    scene.clock.after(0.05, scene.policies.reload)
    scene.settle()
    assert scene.policies.errors[OVERLOADED]
    assert (call.outcome, call.delivered) == ("Refused", False)


@pytest.fixture(name="audience")
def audience_with_policies(core):
    world = Audience(1, core).begin(2)
    world.policies = Policies(world.cluster)
    world.clock.run(0.1)
    yield world
    world.close()


@pytest.mark.parametrize("loss", [0, 0.02])
@pytest.mark.parametrize("text", [DROPPED, DIVERTED])
def test_a_feed_loses_only_the_messages_that_match(audience, text, loss):
    audience.listeners[0].down.loss = audience.sender.up.loss = loss
    for size in (100, 5_000, 300_000):
        audience.sender.send([100] * 99)
        audience.sender.send([size], text + bytes(size // 2))
    audience.sender.send([100])
    audience.clock.run(2)
    for each in audience.listeners:
        assert each.got[audience.sender] == [n for n in range(301) if n % 100 != 99]
        assert each.core.missed() == 3


def test_a_redirected_message_to_all_is_taken_once(audience):
    scanner = audience.start([SCAN])
    frames = frames_to(scanner)
    audience.clock.run(1)
    audience.sender.send([100], DIVERTED)
    audience.sender.send([100])
    audience.clock.run(2)
    assert len(frames) > 1 and scanner.got[audience.sender] == [0]


@pytest.mark.parametrize("loss", [0, 0.02])
@pytest.mark.sampled
def test_a_long_message_to_all_begins_again_after_a_reload(audience, loss):
    audience.listeners[0].down.loss = loss
    audience.sender.up.bits_per_second = 1e8
    audience.sender.send([100, 2 * MIB, 100])
    assert audience.clock.run(1, lambda: audience.sender.up.bytes > 1.5 * MIB)
    audience.policies.reload()
    audience.clock.run(2)
    assert audience.policies.errors[OVERLOADED]
    assert all(each.has_all(audience.sender) for each in audience.listeners)


def with_position(frame, index, count):
    """A fragment of a feed with other values in TLV 2."""
    at = 64 + 2 + len(NAME) + 2
    return frame[:at] + struct.pack("!HH", index, count) + frame[at + 4:]


FORGERIES = {
    "none": lambda frame: frame,
    "index": lambda frame: with_position(frame, 2, 3),
    "count": lambda frame: with_position(frame, 1, 4),
    "conversation": lambda frame: frame[:48] + bytes(8) + frame[56:],
    "destination": lambda frame: frame[:16] + bytes(16) + frame[32:],
    "packed": lambda frame: frame[:9] + bytes((frame[9] | 32,)) + frame[10:],
    "late": lambda frame: frame}


@pytest.mark.parametrize("forgery", FORGERIES)
def test_a_listener_joins_only_fragments_that_a_router_has_searched_together(audience, forgery):
    frames = []
    audience.script.lose = lambda frame: frames.append(frame) or True
    audience.sender.send([3_000])
    audience.clock.run(0.01)
    first, second, third = (frame for frame in frames if frame[9] & 16)
    for each in audience.listeners:
        now = audience.clock.now
        each.core.input(first, now, 0)
        now += 31 * (forgery == "late")
        for frame in FORGERIES[forgery](second), third:
            each.core.input(frame, now, 0)
        assert (each.core.receive(now) is not None) == (forgery == "none")


@pytest.mark.parametrize("pause, arrives", [(29, True), (31, False)])
def test_a_receiver_forgets_fragments_before_routers_do(scene, pause, arrives):
    frames = frames_to(scene.provider, lambda _: None)
    scene.ask(scene.provider.id, 2_000, is_request=False)
    scene.clock.run(0.001)
    core, now = scene.provider.core, scene.clock.now
    core.input(frames[0], now, 0)
    core.input(frames[1], now + pause, 0)
    assert (core.receive(now + pause) is not None) == arrives
