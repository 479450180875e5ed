# SPDX-License-Identifier: BSD-3-Clause
"""While queues exist, new requests go to providers that have just become free, and moves overlap.
Whatever keeps the router from selecting a provider keeps these requests away too."""
import contextlib
import random
import statistics
from functools import partial

import pytest

from sim.clients.calls import Call
from sim.clients.policies import DIVERTED, DROPPED, POLICIES, SCAN
from sim.clients.wire import HEARTBEAT, MESSAGE
from sim.pool.replicas import JOB, RECALL, Pool, providers_of, wait_of
from sim.pool.test_queueing_delay import p99, waits_in_shared_queue, workload

REQUEST, FREE_SLOT = 0x13, 2


def record_direct_requests(pool):
    """The destinations of the requests that bypass the router's selection."""
    destinations = []
    pool.script.lose = lambda frame: frame[3:5] == bytes((MESSAGE, REQUEST)) and \
        frame[6] & FREE_SLOT and destinations.append(frame[16:32])
    return destinations


def with_announced_slot(pool, offer=JOB, **options):
    """A provider that has just replied, while the other one reports a queued turn."""
    busy = pool.add(offer=offer)
    assert pool.clock.run(2, partial(providers_of, pool.ask(10, **options)))
    pool.ask(10, conversation=7, **options)
    pool.clock.run(0.1)
    call = pool.ask(0.05, **options)
    free = pool.add(offer=offer, wait=0)
    assert pool.clock.run(2, lambda: call.outcome) and providers_of(call) == [free]
    return busy, free


@pytest.mark.parametrize("median, callers, median_max, excess_max", [
    (0.01, 1, 0.002, 0.02), (0.1, 1, 0.002, 0.05), (0.1, 16, 0.005, 0.15)])
@pytest.mark.sampled
def test_waits_are_close_to_those_of_a_shared_queue(core, median, callers, median_max, excess_max):
    replicas = [(1, 1)] * 16
    jobs = [(at * median / 2, work * median / 2) for at, work in workload(replicas, 0.8, 1, 200)]
    with contextlib.closing(Pool(core, callers=callers)) as pool:
        for _ in replicas:
            pool.add(wait=0.02)
        for number, (at, work) in enumerate(jobs):
            pool.clock.after(at, pool.callers[number % callers].call, Call(JOB, work=work))
        pool.clock.run(jobs[-1][0] + 0.1)
        pool.settle()
        waits = [wait_of(call) for call in pool.calls]
    assert statistics.median(waits) <= median_max
    assert p99(waits) <= p99(waits_in_shared_queue(replicas, jobs)) + excess_max


def test_new_replicas_take_most_of_a_backlog_over_a_slow_round_trip(pool):
    pool.caller.up.delay = pool.caller.down.delay = 0.005
    first, draw = pool.add(slots=8), random.Random(1)
    for _ in range(300):
        pool.ask(draw.uniform(0.05, 0.15))
    pool.clock.run(0.1)
    for _ in range(7):
        pool.add(slots=8, wait=0)
    pool.settle()
    assert len(first.received) <= 0.3 * 300


def test_the_queue_of_a_draining_provider_moves_before_older_requests(pool):
    pool.caller.up.delay = pool.caller.down.delay = 0.0025
    pool.add(slots=4)
    for _ in range(10):
        pool.ask(12, timeout=100)
    draining = pool.add(slots=4, wait=1)
    for _ in range(14):
        pool.ask(12, timeout=100)
    pool.clock.run(1)
    draining.leave(handover=False)
    pool.clock.run(5)
    draining.set_slots(0)  # it starts what is left
    pool.clock.run(0.6)
    assert len(draining.received) == 4


def test_a_long_queue_wakes_nobody_more_often(pool):
    wakeups = []
    for process in pool.add(), pool.caller:
        process.core.due = partial(lambda due, now: wakeups.append(now) or due(now),
                                   process.core.due)
    pool.ask(10), pool.ask(10)
    pool.clock.run(5)
    assert len(wakeups) <= 5 * 150


@pytest.mark.parametrize("options, is_direct", [
    ({}, True), ({"parts": 2}, True), ({"size": 20_000}, True), ({"headers": {"a": "b"}}, True),
    ({"conversation": 9}, False), ({"is_request": False}, False), ({"strategy": "weighted"}, False),
    ({"strategy": "priority"}, False), ({"strategy": "least-loaded"}, False)], ids=str)
def test_which_new_requests_go_to_an_announced_slot(pool, options, is_direct):
    _, free = with_announced_slot(pool, strategy=options.get("strategy", "sticky")
                                  .replace("priority", "sticky"))
    direct, recalls = record_direct_requests(pool), pool.count(RECALL)
    pool.ask(1, **options)
    pool.clock.run(0.002, lambda: pool.count(RECALL) > recalls)  # a queued request may then move
    assert set(direct) == ({free.id} if is_direct else set())


def test_without_queues_the_router_selects(pool):
    pool.add(), pool.add()
    direct = record_direct_requests(pool)
    for _ in range(10):
        pool.ask(0.05)
        pool.settle()
    assert direct == []


@pytest.mark.parametrize("change", ["drain", "withdraw", "leave", "remove"])
def test_a_provider_declines_its_announced_slot_once_the_router_would_skip_it(pool, change):
    busy, free = with_announced_slot(pool)
    if change == "withdraw":
        free.later(0, free.core.withdraw, JOB, pool.clock.now)
    elif change == "leave":
        free.leave(handover=False, after=5)
    else:
        pool.cluster.command(change, free)
    if change == "drain":
        since = len(pool.cluster.requests)
        assert pool.clock.run(0.99, lambda: any(each.process is free and each.kind == HEARTBEAT
                                                for each in pool.cluster.requests[since:]))
    pool.clock.run(0.002)
    direct, call = record_direct_requests(pool), pool.ask(0, repeats_max=1)
    pool.clock.run(0.01)
    assert (direct, call.begun) == ([free.id], [])
    busy.set_slots(0)
    assert pool.clock.run(0.05, lambda: call.outcome) and providers_of(call) == [busy]


def test_a_pattern_gets_no_new_request_once_the_name_has_its_own_provider(pool):
    _, free = with_announced_slot(pool, offer="j*")
    named = pool.add(slots=8, wait=0.2)
    call = pool.ask(0)
    pool.clock.run(0.01)
    assert providers_of(call) == [named]


def test_a_request_without_retries_avoids_a_provider_that_has_died_since_its_reply(pool):
    busy, free = with_announced_slot(pool)
    free.kill()
    pool.clock.run(0.05)
    call = pool.ask(0, repeat="never")
    pool.settle()
    assert (call.outcome, providers_of(call)) == ("ok", [busy])


def test_the_router_selects_if_the_announced_provider_no_longer_accepts_the_caller(core):
    with contextlib.closing(Pool(core, secured=True)) as pool:
        busy = pool.start([JOB], core=pool.core_of_tenant("b"))
        busy.set_slots(1)
        pool.clock.run(0.3)
        pool.ask(3), pool.ask(3, conversation=7)
        pool.clock.run(0.1)
        call, free = pool.ask(0.05), pool.add(wait=0)
        assert pool.clock.run(2, lambda: call.outcome)
        pool.cluster.reload({"tenant a": {"accept_from": "a"}})
        pool.clock.run(0.05)
        direct, call = record_direct_requests(pool), pool.ask(0)
        pool.settle()
        assert (direct, call.outcome, providers_of(call)) == ([free.id], "ok", [busy])


@pytest.mark.parametrize("size", [100, 20_000])
@pytest.mark.parametrize("text", [DROPPED, DIVERTED])
def test_the_policies_of_the_capability_apply(pool, text, size):
    pool.cluster.reload({**{name: keys | {"capability": JOB} for name, keys in POLICIES.items()},
                         "policies": {"messages_mb": 16}})
    scanner = pool.add(offer=SCAN, wait=1)
    _, free = with_announced_slot(pool)
    direct, call = record_direct_requests(pool), pool.ask(0, size=size, text=text, text_at=size)
    pool.clock.run(0.5)
    assert set(direct) == {free.id}
    assert (call.outcome, providers_of(call)) == \
        (("Refused", []) if text == DROPPED else ("ok", [scanner]))
