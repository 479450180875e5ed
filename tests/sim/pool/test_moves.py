# SPDX-License-Identifier: BSD-3-Clause
"""Queued requests move to providers with free slots."""
import contextlib

import pytest

from sim.clients.c_core import STRATEGIES
from sim.clients.calls import Call
from sim.clients.policies import DIVERTED, SCAN, Policies
from sim.clients.wire import HEARTBEAT, PROBE, flags_of
from sim.pool.replicas import (
    FIND_SLOT, FREE, FULL, JOB, NOT_RECALLED, RECALL, RECALL_DONE, RECALLED, Pool, providers_of,
    signal_of, wait_of)

TLV_LOAD, INFORM = 35, 8


def queued_behind(pool, seconds, offer=JOB, **options):
    """The only provider, and a request that waits there."""
    first = pool.add(offer=offer)
    pool.ask(seconds)
    pool.clock.run(0.1)
    call = pool.ask(1, **options)
    pool.clock.run(0.2)
    return first, call


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_a_backlog_spreads_over_new_replicas(pool, strategy):
    calls = [pool.ask(1, waits=True, strategy=strategy) for _ in range(48)]
    pool.clock.run(0.5)
    begin = pool.clock.now
    replicas = [pool.add(wait=1)] + [pool.add(wait=0) for _ in range(7)]
    pool.settle()
    assert pool.clock.now - begin < 10
    assert {(call.outcome, len(call.begun)) for call in calls} == {("ok", 1)}
    assert {replica.most_running for replica in replicas} == {1}


@pytest.mark.parametrize("options", [
    {"repeat": "never"}, {"repeats_max": 0}, {"repeat": "if-silent"}, {"parts": 3},
    {"size": 60_000, "headers": {"user": "ada"}}, {"priority": 8}, {"offer": "j*"}], ids=str)
def test_each_kind_of_request_moves(pool, options):
    _, call = queued_behind(pool, 10, **options)
    second = pool.add(offer=options.get("offer", JOB))
    pool.settle()
    assert (call.outcome, providers_of(call)) == ("ok", [second])


def test_a_request_does_not_move_back_to_a_silent_provider_that_has_run_it(pool):
    first = pool.add()
    call = pool.ask(1, repeat="if-silent")
    pool.clock.run(0.1)
    second = pool.add(wait=0.1)
    pool.ask(10, second.id)
    first.up.cut = True
    pool.clock.run(2.7)
    pool.script.lose = lambda frame: frame[32:48] == first.id and frame[4] == INFORM and \
        not flags_of(frame) & PROBE
    first.up.cut = False
    pool.clock.run(5)
    assert first.received == [call]


def test_a_conversation_and_a_request_to_an_id_stay(pool):
    first, turn = queued_behind(pool, 5, conversation=7)
    direct, standalone = pool.ask(1, first.id), pool.ask(1)
    second = pool.add()
    pool.settle()
    assert [providers_of(call) for call in (turn, direct, standalone)] == \
        [[first], [first], [second]]


def test_a_request_behind_a_turn_moves_although_the_notice_is_lost(pool):
    pool.add(offer="other")
    for _ in range(2):  # so the caller is already searching
        pool.ask(10, "other")
    first = pool.add()
    pool.script.lose = lambda datagram: datagram[32:48] == first.id and len(datagram) == 64
    for conversation in (7, 7, None):
        call = pool.ask(5, conversation=conversation)
        pool.clock.run(0.01)
    second = pool.add()
    assert pool.clock.run(3, lambda: providers_of(call) == [second])


def test_a_standby_gets_nothing(pool):
    primary, standby = pool.add(offer="job@90"), pool.add(offer="job@10")
    calls = [pool.ask(1, strategy="priority") for _ in range(5)]
    pool.settle()
    assert (primary.received, standby.received) == (calls, [])


def test_a_primary_that_has_become_a_standby_gets_nothing_more(pool):
    former = pool.add(offer="job@10")
    first = pool.ask(1, strategy="priority")
    primary = pool.add(offer="job@90")
    calls = [pool.ask(2, strategy="priority") for _ in range(3)]
    pool.settle()
    assert (former.received, primary.received) == ([first], calls)


def test_a_free_slot_is_promised_to_one_probe(pool):
    queued_behind(pool, 10)
    probes = []
    pool.script.lose = lambda datagram: signal_of(datagram) == FIND_SLOT and \
        not probes.append(datagram)
    second = pool.add(slots=2, wait=1)
    for _ in range(3):
        second.carry_down(0, probes[0])
    pool.clock.run(0.01)
    assert (second.sent[FREE], second.sent[FULL]) == (2, 1)


def test_a_recall_that_names_another_capability_is_refused(pool):
    """Routers apply the rules of the capability that a frame names."""
    first, call = queued_behind(pool, 3)
    first.later(0, first.core.offer, "joy", pool.clock.now)

    def rename(datagram):
        if signal_of(datagram) == RECALL:
            pool.cluster.send(pool.caller, 0, datagram.replace(b"job", b"joy"))
        return signal_of(datagram) == RECALL
    pool.script.lose = rename
    pool.add()
    pool.settle()
    assert (first.sent[NOT_RECALLED], providers_of(call)) == (1, [first])


def test_a_request_without_retries_fails_if_its_provider_dies_during_a_recall(pool):
    first, call = queued_behind(pool, 5, repeat="never")
    pool.script.lose = lambda datagram: signal_of(datagram) == RECALL
    pool.add(wait=0.5)
    first.kill()
    pool.settle()
    assert (pool.caller.sent[RECALL] != 0, call.outcome, call.begun) == (True, "Gone", [])


def test_the_router_selects_again_after_a_slow_recall(pool):
    first, call = queued_behind(pool, 5)
    pool.script.lose = lambda datagram: signal_of(datagram) == RECALLED
    target = pool.add(wait=0)
    assert pool.clock.run(3, lambda: first.sent[RECALLED])
    pool.cluster.command("drain", target)
    pool.clock.run(1.5)
    pool.script.lose = lambda datagram: False
    pool.settle()
    assert (call.outcome, providers_of(call)) == ("ok", [first])


@pytest.mark.parametrize("kind", [{"conversation": 7}, {"conversation": 7, "is_request": False},
                                  {"capability": JOB}], ids=str)
def test_a_call_that_waits_for_its_provider_continues_when_that_dies(pool, kind):
    first = pool.add()
    to = first.id if "capability" in kind else JOB
    running = pool.ask(2, conversation=7, waits=True, repeat="if-gone")
    pool.add(wait=0.6)
    first.kill()
    waiting = pool.ask(0, to, waits=True, repeat="if-gone", **kind)
    pool.clock.run(0.3)
    pool.start([JOB], first)
    pool.settle()
    assert (running.outcome, waiting.outcome) == ("ok", "ok")


@pytest.mark.parametrize("size, bits_per_second", [(150_000, 7.5e6), (20_000, 1e6)])
@pytest.mark.sampled
def test_few_large_requests_move_while_the_uplink_is_busy(pool, size, bits_per_second):
    """The inboxes of the simulation hold few large requests, so they arrive at a steady rate."""
    for _ in range(8):
        pool.add(wait=0.05)
    uplink, random = pool.caller.up, pool.clock.random
    uplink.bits_per_second, uplink.queue = bits_per_second, 0.1
    for number in range(50):
        pool.clock.after(number * 0.17, pool.caller.call,
                         Call(JOB, size, work=random.uniform(0.5, 1.5)))
    pool.clock.run(9)
    pool.settle()
    assert {call.outcome for call in pool.calls} == {"ok"}
    assert pool.count(RECALL_DONE) <= 10


def test_an_upload_to_a_silent_agent_stops_no_move(pool):
    silent = pool.add(offer="other")
    _, call = queued_behind(pool, 10, size=100_000)
    silent.down.cut = True
    pool.ask(0, silent.id, size=150_000)
    second = pool.add()
    assert pool.clock.run(6, lambda: providers_of(call) == [second])


@pytest.mark.parametrize("code", ["not-found", ""])
def test_invalid_requests_idle_no_healthy_replica(pool, code):
    pool.add()
    calls = [pool.ask(0, failure=code) if pool.clock.random.random() < 0.3 else pool.ask(0.25)
             for _ in range(150)]
    pool.clock.run(0.1)
    begin = pool.clock.now
    for _ in range(3):
        pool.add(wait=0)
    pool.settle()
    assert pool.clock.now - begin < 1.5 * sum(call.work for call in calls) / 4


def test_a_replica_that_always_fails_with_a_code_does_not_consume_a_backlog(pool):
    pool.add()
    for _ in range(100):
        pool.ask(0.1)
    pool.clock.run(0.1)
    failing = pool.add(wait=0)
    failing.fails, failing.code = True, "database-down"
    pool.settle()
    assert 8 <= len(failing.received) <= 13


def test_a_redirected_request_stays(pool):
    Policies(pool.cluster)
    _, scanner = pool.add(), pool.add(offer=SCAN)
    pool.clock.run(1)
    calls = [pool.ask(1, text=DIVERTED) for _ in range(4)]
    pool.settle()
    assert (set(scanner.received), pool.count(FIND_SLOT)) == (set(calls), 0)


def test_a_policy_against_binary_data_does_not_stop_a_move(pool):
    pool.cluster.reload({"policy binary": {"expression": r"[\x00-\x08]", "action": "drop"}})
    _, call = queued_behind(pool, 10)
    second = pool.add()
    pool.settle()
    assert providers_of(call) == [second]


def test_a_former_provider_takes_the_request_again_when_the_next_one_dies(pool):
    first, call = queued_behind(pool, 5, repeats_max=1)
    second = pool.add(wait=0)
    assert pool.clock.run(4, lambda: call.begun)
    pool.clock.run(0.1)
    second.kill()
    pool.settle()
    assert (call.outcome, providers_of(call)) == ("ok", [second, first])


@pytest.mark.parametrize("lost", [FIND_SLOT, FREE, RECALL, RECALLED, RECALL_DONE])
def test_a_request_runs_once_if_a_signal_is_lost_until_its_provider_is_free(pool, lost):
    _, call = queued_behind(pool, 4, repeat="never")
    until = pool.clock.now + 6
    pool.script.lose = lambda datagram: signal_of(datagram) == lost and pool.clock.now < until
    pool.add()
    pool.settle()
    assert (call.outcome, len(call.begun)) == ("ok", 1)
    assert pool.count(lost) != 0


def test_copies_of_all_earlier_frames_change_nothing(pool):
    frames = []
    pool.script.lose = frames.append
    _, call = queued_behind(pool, 4)
    second = pool.add(wait=0)
    assert pool.clock.run(3, lambda: call.begun)
    senders = {process.id: process for process in pool.processes}
    for frame in frames:
        if frame[5] == 0:  # the router would select anew for the others
            pool.cluster.send(senders[frame[32:48]], 0, frame)
    pool.clock.run(8)
    assert (call.outcome, providers_of(call)) == ("ok", [second])


def test_a_closing_provider_repeats_a_lost_confirmation(pool):
    first, call = queued_behind(pool, 20, repeat="never")
    pool.script.lose = lambda datagram: signal_of(datagram) == RECALLED and \
        first.sent[RECALLED] < 3
    second = pool.add(slots=2, wait=0)
    assert pool.clock.run(5, lambda: first.sent[RECALLED])
    first.later(0, first.core.finish, 5, pool.clock.now)
    pool.settle()
    assert (call.outcome, providers_of(call)) == ("ok", [second])


def test_a_stuck_replica_gives_up_its_requests_and_attracts_none(pool):
    stuck, _ = pool.add(slots=8), pool.add()
    stuck.reads_at = pool.clock.now + 100
    calls = [pool.ask(0.5) for _ in range(12)]
    pool.settle(10)
    assert {call.outcome for call in calls} == {"ok"}
    assert stuck.sent[FREE] == 0


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_a_failing_replica_attracts_no_more_than_its_share(pool, strategy):
    failing, *_ = [pool.add(slots=2) for _ in range(4)]
    failing.fails = True
    for number in range(200):
        pool.clock.after(number / 6, pool.caller.call, Call(JOB, work=1, strategy=strategy))
    pool.clock.run(34)
    assert len(failing.received) <= 200 / 3 and failing.sent[FREE] <= 2
    failing.fails, before = False, len(failing.received)
    pool.clock.run(35)
    for _ in range(40):
        pool.ask(1, strategy=strategy)
    pool.settle()
    assert len(failing.received) - before >= 6


def test_expired_requests_are_no_load(pool):
    replica = pool.add()
    pool.ask(10)
    for _ in range(50):
        pool.ask(1, timeout=0.5)
    pool.clock.run(2)
    *_, heartbeat = (each for each in pool.cluster.requests
                     if each.process is replica and each.kind == HEARTBEAT)
    assert heartbeat.tlvs[TLV_LOAD] == bytes((0, 1, 0, 0, 0, 1))


@pytest.mark.parametrize("replicas, callers, per_second", [(1, 1, 4), (4, 1, 13), (2, 60, 60)])
def test_probes_back_off_while_the_pool_is_full(core, replicas, callers, per_second):
    with contextlib.closing(Pool(core, callers=callers)) as pool:
        for _ in range(replicas):
            pool.add()
        for number in range(60):
            pool.callers[number % callers].call(Call(JOB, work=20))
        pool.clock.run(2)
        before = pool.count(FIND_SLOT)
        pool.clock.run(5)
        assert 0 < pool.count(FIND_SLOT) - before <= 5 * per_second


@pytest.mark.parametrize("work, slots", [(0.0005, 1), (2, 300)])
def test_fast_handlers_and_running_requests_cause_no_probes(pool, work, slots):
    pool.add(slots)
    for _ in range(200):
        pool.ask(work)
    pool.settle()
    assert pool.count(FIND_SLOT) == 0


def test_a_caller_that_leaves_the_queue_gives_no_other_a_second_turn(core):
    with contextlib.closing(Pool(core, callers=3)) as pool:
        replica, (greedy, modest, leaving) = pool.add(), pool.callers
        for caller in greedy, greedy, greedy, modest, modest, leaving:
            last = caller.call(Call(JOB, work=1))
            pool.clock.run(0.01)
        pool.clock.run(1)
        leaving.later(0, leaving.cancel, last)
        pool.settle()
        assert [call.process for call in replica.received[1:]] == [greedy, modest] * 2


def test_a_backlog_of_one_caller_does_not_delay_another(core):
    with contextlib.closing(Pool(core, callers=2)) as pool:
        for _ in range(4):
            pool.add()
        for _ in range(100):
            pool.ask(1)
        modest = [Call(JOB, work=1) for _ in range(8)]
        for number, call in enumerate(modest):
            pool.clock.after(0.5 + 2.3 * number, pool.callers[1].call, call)
        pool.clock.run(20)
        assert max(map(wait_of, modest)) < 1.1
