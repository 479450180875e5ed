# SPDX-License-Identifier: BSD-3-Clause
"""The frames that a request takes, lost answers, and a backlog of requests, in virtual time."""
import collections

import pytest

from sim.clients.wire import PROBE, REPORT, flags_of
from sim.protocol.test_client_simulation import Scene

INFORM, REQUEST = 0x08, 0x13


class Wire:
    """Counts the messages of all agents by their kinds, and loses some."""

    def __init__(self, scene):
        self.sent, self.to_lose = collections.Counter(), collections.Counter()
        scene.script.lose = self.loses

    def loses(self, frame):
        kind = "report" if flags_of(frame) & REPORT else "probe" if flags_of(frame) & PROBE else \
            {REQUEST: "request", INFORM: "answer"}[frame[4]]
        self.sent[kind] += 1
        lost = self.to_lose[kind] > 0
        self.to_lose[kind] -= lost
        return lost


@pytest.fixture(name="scenes")
def maker_of_scenes(core):
    made = []

    def make(providers=1, **link):
        made.append(Scene(core).begin(providers, **link))
        made[-1].seconds()
        made[-1].clock.run(2)
        return made[-1], Wire(made[-1])
    yield make
    for scene in made:
        scene.clock.run(3)
        assert not any(each.core.leftovers() for each in scene.processes if each.alive)
        scene.close()


def ask_steadily(scene, count, pause, **options):
    calls = []
    for _ in range(count):
        calls.append(scene.ask(**options))
        scene.clock.run(pause)
    scene.settle()
    assert {(call.outcome, len(call.begun)) for call in calls} == {("ok", 1)}
    return calls


@pytest.mark.parametrize("delay", [0.0001, 0.005, 0.04])
@pytest.mark.parametrize("options", [{}, {"answer_size": 1_000}, {"conversation": 1}], ids=str)
@pytest.mark.sampled
def test_a_request_takes_about_two_frames_at_any_distance(scenes, delay, options):
    scene, wire = scenes(delay=delay)
    ask_steadily(scene, 200, 0.02, **options)
    scene.clock.run(3)
    assert (wire.sent["request"], wire.sent["answer"]) == (200, 200)
    assert wire.sent["report"] + wire.sent["probe"] <= 20


def test_a_paced_answer_takes_the_place_of_the_report(scenes):
    scene, wire = scenes(delay=0.005)
    ask_steadily(scene, 50, 0.02, repeat="never")
    assert wire.sent["report"] <= 50 + wire.sent["probe"]  # the caller's, and those of its probes


def test_many_requests_at_once_get_no_reports(scenes):
    scene, wire = scenes()
    calls = [scene.ask() for _ in range(30)]
    scene.settle()
    assert all(call.outcome == "ok" for call in calls) and wire.sent["report"] == 0


@pytest.mark.parametrize("strategy", ["sticky", "weighted"])
@pytest.mark.parametrize("lost", [1, 2, 3])
def test_a_caller_asks_again_for_a_lost_answer(scenes, strategy, lost):
    scene, wire = scenes(3)
    ask_steadily(scene, 30, 0.02, strategy=strategy)
    scene.clock.run(2)
    wire.to_lose["answer"] = lost
    [call] = ask_steadily(scene, 1, 0, strategy=strategy)
    assert wire.to_lose["answer"] == 0 and call.ended_at - call.started_at < 0.12 * lost


def test_the_report_of_a_later_request_does_not_hide_a_lost_answer(scenes):
    scene, wire = scenes()
    scene.seconds(conversation=1)
    wire.to_lose["answer"] = 1
    first = scene.ask(conversation=1)
    scene.clock.run(0.001)
    scene.ask(conversation=1, work=2)
    scene.settle()
    assert first.outcome == "ok" and first.ended_at - first.started_at < 0.02


def test_a_provider_that_withdraws_its_offer_repeats_a_lost_answer(scenes):
    scene, wire = scenes(2)
    wire.to_lose["answer"] = 1
    call = scene.ask()
    assert scene.clock.run(1, lambda: wire.sent["answer"])
    provider = call.begun[0][1]
    provider.later(0, lambda: provider.core.c.ph_core_withdraw(
        provider.core.core, b"job", round(1e6 * scene.clock.now)))
    scene.settle()
    assert (call.outcome, len(call.begun)) == ("ok", 1)


def test_closing_does_not_wait_for_late_reports(scenes):
    scene, _ = scenes()
    ask_steadily(scene, 5, 0.01)
    provider, start = scene.providers[0], scene.clock.now
    provider.later(0.0, lambda: provider.core.finish(5, start))
    # It drains and stays for one RTO. The late ACK of a reply would take a second.
    assert scene.clock.run(0.15, lambda: provider.id not in scene.cluster.sessions)
    assert provider.core.c.ph_core_failure(provider.core.core) == 0


def test_a_provider_repeats_an_answer_whose_report_is_lost(scenes):
    scene, wire = scenes()
    wire.to_lose["report"] = 1
    ask_steadily(scene, 1, 2)
    assert (wire.sent["answer"], wire.sent["report"]) == (2, 2)


def test_a_backlog_stays_out_of_the_tables_and_can_be_cancelled(scenes):
    scene, _ = scenes()
    core = scene.caller.core
    calls = [scene.ask(timeout=0.001 if number == 2_000 else 30) for number in range(4_000)]
    assert core.c.indexed_deliveries_of(core.core) <= 32
    scene.caller.cancel(calls[100])
    scene.settle()
    assert (calls.pop(2_000).outcome, calls.pop(100).begun) == ("NoAnswer", [])
    assert {(call.outcome, len(call.begun)) for call in calls} == {("ok", 1)}
