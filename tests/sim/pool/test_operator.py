# SPDX-License-Identifier: BSD-3-Clause
"""A busy pool obeys the operator's drains, rate limits and access rules."""
import contextlib

import pytest

from sim.clients.calls import Call
from sim.pool.replicas import FIND_SLOT, JOB, Pool, providers_of, signal_of

RATE_LIMITED = 8


@pytest.fixture(name="secured")
def pool_with_two_tenants(core):
    with contextlib.closing(Pool(core, secured=True)) as pool:
        yield pool


def starts_after(replica, time):
    return [call for call in replica.received if call.begun[0][0] > time]


@pytest.mark.parametrize("changes_offers", [False, True])
def test_a_drained_replica_gets_no_new_request_until_it_is_undrained(secured, changes_offers):
    pool, clock = secured, secured.clock
    drained = pool.add()
    pool.ask(0, conversation=7)
    pool.add()
    for number in range(20 * changes_offers):
        drained.later(number * 0.4, lambda n=number: drained.core.offer(f"s/{n}", clock.now))
    for _ in range(6):
        pool.keep_asking(pool.caller, 0.15)
    clock.run(1)
    pool.cluster.command("drain", drained)
    told_at = clock.now + 1
    clock.run(4)
    assert [call for call in drained.received if call.started_at > told_at] == []
    turn, direct = pool.ask(0, conversation=7), pool.ask(0, drained.id)
    clock.run(0.1)
    assert providers_of(turn) == providers_of(direct) == [drained]


def test_an_undrained_replica_takes_queued_requests_after_one_heartbeat(pool):
    drained, _ = pool.add(), pool.add()
    pool.cluster.command("drain", drained)
    for _ in range(3):
        pool.ask(10)
    pool.clock.run(2)
    pool.cluster.command("undrain", drained)
    assert pool.clock.run(1.5, lambda: drained.received)


def test_a_drain_ends_with_its_process(pool):
    drained = pool.add()
    pool.cluster.command("drain", drained)
    drained.kill()
    successor = pool.start([JOB], drained)
    call = pool.ask(0, waits=True)
    pool.settle()
    assert providers_of(call) == [successor]


@pytest.mark.parametrize("callers, replicas, probes_per_second", [(12, 4, 30), (12, 8, 45)])
@pytest.mark.sampled
def test_slot_probes_do_not_exhaust_a_rate_limit(core, callers, replicas, probes_per_second):
    with contextlib.closing(Pool(core, callers=callers, secured=True)) as pool:
        pool.cluster.reload({"tenant b": {"messages_per_second": 50}})
        for _ in range(replicas):
            pool.add()
        for caller in pool.callers:
            pool.keep_asking(caller, 3)
            pool.clock.run(0.2)
        before = pool.count(FIND_SLOT)
        pool.clock.run(15)
        assert pool.cluster.errors[RATE_LIMITED] == 0
        assert pool.count(FIND_SLOT) - before <= 15 * probes_per_second


def test_a_throttled_caller_probes_once_per_second(pool):
    pool.cluster.reload({"port edge": {"agent_messages_per_second": 20}})
    for _ in range(3):
        pool.add()
    for _ in range(30):
        pool.ask(20)
    pool.clock.run(10)
    assert pool.cluster.errors[RATE_LIMITED] != 0 and 0 < pool.count(FIND_SLOT) <= 12


@pytest.mark.parametrize("limit, payload, passed", [(10, b"", 20), (100, b"", 150), (10, b"x", 10)])
def test_the_allowance_for_empty_probes_is_bounded(pool, limit, payload, passed):
    replica, frames = pool.add(), []
    pool.script.lose = frames.append
    pool.ask(0.3)
    pool.ask(0)
    pool.settle()
    probe = next(frame for frame in frames if signal_of(frame) == FIND_SLOT)
    pool.cluster.reload({"port edge": {"agent_messages_per_second": limit}})
    pool.clock.run(2)
    before = replica.sent.total()
    for _ in range(200):
        pool.cluster.send(pool.caller, 0, probe[:11] + bytes([len(payload)]) + probe[12:] + payload)
    pool.clock.run(0.1)
    assert passed <= replica.sent.total() - before <= passed + 2


@pytest.mark.parametrize("work, failure, calls_back", [
    (0.3, None, False), (0.3, "", False), (5, None, False), (0.3, "", True), (5, None, True)])
def test_no_queued_request_starts_once_its_tenant_is_denied(secured, work, failure, calls_back):
    pool, replica = secured, secured.add()
    pool.cluster.reload({"tenant b": {"accept_from": "a, b"}})
    for _ in range(30):
        pool.ask(work, failure=failure)
    pool.clock.run(1.5)
    pool.cluster.reload({"tenant a": {"accept_from": "a"}})
    denied_at = pool.clock.now
    if calls_back:  # which lets the caller's pings pass
        replica.later(0.03, replica.call, Call(pool.caller.id, is_request=False))
    pool.clock.run(8)
    assert replica.received and starts_after(replica, denied_at + 3) == []


def test_no_queued_request_starts_once_its_caller_is_removed_with_its_secret(secured):
    replica = secured.add()
    for _ in range(60):
        secured.ask(0.3)
    secured.clock.run(1)
    other = secured.cluster.folder / "other.secret"
    other.touch(0o600)
    other.write_text("0123456789abcdef" * 4)
    secured.cluster.reload({"tenant b": {"secret_file": other}})
    revoked_at = secured.clock.now
    secured.clock.run(16)
    assert replica.received and starts_after(replica, revoked_at + 3.5) == []


def test_the_queue_of_a_removed_caller_continues_when_it_returns(pool):
    pool.add()
    calls = [pool.ask(0.3) for _ in range(20)]
    pool.clock.run(1)
    pool.caller.stall(4)
    pool.cluster.command("remove", pool.caller)
    pool.settle()
    assert [len(call.begun) for call in calls] == [1] * 20
