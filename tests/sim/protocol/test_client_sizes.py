# SPDX-License-Identifier: BSD-3-Clause
"""Cores find the size of datagrams that a path takes, in virtual time."""
import pytest

from sim.clients.calls import Call
from sim.clients.history import History
from sim.clients.seeds import HISTORIES, seeds_in_parts
from sim.protocol.test_client_simulation import maker_of_scenes  # noqa: F401  (a fixture)


def narrow(process, size, ways=("up", "down")):
    for way in ways:
        link = getattr(process, way)
        link.datagram_bytes, link.longest = size, 0


@pytest.mark.parametrize("size", [1_372, 1_172, 548])
@pytest.mark.parametrize("way", ["up", "down"])
@pytest.mark.parametrize("length", [1_350, 1_500, 200_000])
@pytest.mark.sampled
def test_requests_and_answers_pass_a_black_hole(scenes, size, way, length):
    scene = scenes()
    narrow(scene.providers[0], size, [way])
    assert scene.seconds("job", length, answer_size=length) < 1.5
    assert scene.seconds("job", length, answer_size=length) < 0.5
    assert len(scene.providers[0].received) == 2


@pytest.mark.parametrize("callers", [5, 30])
def test_replies_to_many_callers_pass_a_black_hole_while_the_rtt_rises(scenes, callers):
    scene = scenes()
    provider = scene.providers[0]
    others = [scene.start() for _ in range(callers)]
    scene.clock.run(3)
    provider.up.delay = 0.1  # which looks like a queue, so the provider sends fewer probes
    scene.clock.run(3)
    narrow(provider, 1_272, ["up"])
    calls = [each.call(Call("job", answer_size=20_000, timeout=2.5)) for each in others]
    scene.settle()
    assert [call.outcome for call in calls] == ["ok"] * callers


@pytest.mark.parametrize("after", [3, 3.3, 3.7, 4.1])
def test_a_reply_passes_a_black_hole_while_other_paths_use_up_the_probes(scenes, after):
    scene = scenes()
    caller, *others = [scene.start() for _ in range(21)]
    scene.clock.run(3)
    scene.providers[0].up.delay = 0.1
    for each in others:
        each.down.loss = 0.2
        for turn in range(30):
            each.later(turn / 3, each.call, Call("job", answer_size=1_300, timeout=30))
    scene.clock.run(after)
    narrow(caller, 1_272, ["down"])
    call = caller.call(Call("job", answer_size=1_300, timeout=5))
    scene.clock.run(6, lambda: call.outcome)
    assert call.outcome == "ok"


def test_packs_streams_and_headers_pass_a_black_hole_that_opens_later(scenes):
    scene = scenes()
    to = scene.providers[0].id
    scene.seconds(to, 50_000, answer_size=50_000)
    narrow(scene.caller, 1_000)
    posted = [scene.ask(to, 100, is_request=False) for _ in range(300)]
    calls = [scene.ask(parts=5, answer_size=3_000),
             scene.ask("job", 1_300, repeat="never", headers={"a": "b"})]
    scene.settle()
    assert {call.outcome for call in calls} == {"ok"} and calls[0].parts_taken == 5
    scene.clock.run(2)
    assert [call for call in scene.providers[0].received if not call.is_request] == posted


def test_a_backlog_that_is_fragmented_anew_completes_one_message_after_another(scenes):
    def datagrams_for_the_first_30(backlog):
        scene = scenes(delay=0.03)
        to = scene.providers[0].id
        scene.seconds(to)
        narrow(scene.caller, 1_300)
        before = scene.caller.up.datagrams
        calls = [scene.ask(to, 3_000) for _ in range(backlog)]
        assert scene.clock.run(10, lambda: all(call.begun for call in calls[:30]))
        return scene.caller.up.datagrams - before
    # If all were half sent at once, each further message would add a datagram.
    assert datagrams_for_the_first_30(600) < datagrams_for_the_first_30(300) + 30


@pytest.mark.parametrize("by_id", [True, False])
def test_a_larger_size_is_found_again(scenes, by_id):
    scene = scenes()
    to = scene.providers[0].id if by_id else "job"
    link = scene.caller.up

    def datagrams():
        before = link.datagrams
        scene.seconds(to, 28_000)
        return link.datagrams - before
    wide = datagrams()
    narrow(scene.caller, 700)
    datagrams()
    assert datagrams() > 2 * wide
    narrow(scene.caller, 1_472)
    scene.clock.run(11)
    datagrams()
    assert datagrams() <= wide + 1


def test_an_outage_and_loss_leave_the_size_as_it_is(scenes):
    scene = scenes()
    to, link = scene.providers[0].id, scene.caller.up
    link.cut = True
    scene.clock.after(2, setattr, link, "cut", False)
    scene.seconds(to, 50_000)
    link.loss = 0.05
    scene.seconds(to, 2_000_000)
    link.loss, link.longest = 0, 0
    scene.seconds(to, 50_000)
    assert link.longest > 1_420


@pytest.mark.parametrize("tells_limit, least, seconds", [(True, 950, 0.05), (False, 500, 0.6)])
def test_a_router_s_limit_is_followed(scenes, tells_limit, least, seconds):
    scene = scenes()
    scene.script.datagram_bytes, scene.script.tells_limit = 1_000, tells_limit
    to = scene.providers[0].id
    assert scene.seconds(to, 5_000) < seconds
    assert least < scene.providers[0].down.longest <= 1_000


def test_a_message_that_is_sent_once_passes_and_so_do_packs(scenes):
    scene = scenes()
    provider = scene.providers[0]
    scene.seconds(provider.id)
    narrow(provider, 1_372)
    sent = [scene.ask(provider.id, size, is_request=False, bare=True)
            for size in (*[100] * 100, 1_400)]
    scene.clock.run(1)
    sent.append(scene.ask(provider.id, 1_400, is_request=False, bare=True))
    scene.clock.run(1)
    assert provider.received[1:] == sent


def test_messages_that_are_sent_once_to_a_capability_follow_a_router_s_error(scenes):
    scene = scenes()
    scene.script.datagram_bytes = 1_372
    for _ in range(2):
        last = scene.ask("job", 1_340, is_request=False, bare=True)
        scene.clock.run(0.1)
    assert scene.providers[0].received == [last]


@seeds_in_parts(HISTORIES // 5)
@pytest.mark.slow
def test_histories_keep_the_contract_while_paths_become_narrow(core, seeds):
    for seed in seeds:
        history = History(seed, core)
        random = history.random
        for process in random.sample(history.world.processes, 3):
            history.clock.after(random.uniform(0, 2), narrow, process,
                                random.choice((1_372, 1_172, 900)), [random.choice(("up", "down"))])
        history.run()


def test_a_retried_request_does_not_lower_the_datagram_size_to_the_minimum(scenes):
    scene = scenes(2)
    scene.script.datagram_bytes = 1_300
    call = scene.ask(size=1_300, headers={"needs": "a probe"}, work=1, repeat="if-gone")
    scene.await_begun(call).kill()
    scene.settle()
    second = call.begun[1][1]
    second.down.longest = 0
    scene.seconds(second.id, 5_000)
    assert second.down.longest > 1_200
