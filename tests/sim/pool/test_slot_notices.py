# SPDX-License-Identifier: BSD-3-Clause
"""A provider that frees a slot tells the callers that it has turned away."""
import contextlib

import pytest

from sim.clients.calls import Call
from sim.pool.replicas import FIND_SLOT, FREED, FULL, JOB, Pool, providers_of

RATE_LIMITED = 8


@contextlib.contextmanager
def waiting_callers(core, callers, offer=JOB, **options):
    """Each caller has a request queued at one provider, and has probed a second, busy one. That one
    is about to finish."""
    with contextlib.closing(Pool(core, callers=callers + 1, **options)) as pool:
        owner, holder = pool.callers.pop(), pool.add(offer=offer)
        owner.call(Call(JOB, work=20))
        pool.clock.run(0.1)
        calls = [caller.call(Call(JOB, work=1)) for caller in pool.callers]
        busy = pool.add(offer=offer, wait=0)
        holder.stall(0.3)  # no request can move before `busy` has one of its own
        pool.clock.run(0.05)
        owner.call(Call(busy.id, work=4))
        pool.clock.run(3.9)
        assert busy.sent[FULL] >= callers and not any(call.begun for call in calls)
        yield pool, busy, calls


def run_until_free(pool, busy):
    assert pool.clock.run(1, lambda: not busy.running)
    pool.clock.run(0.003)


@pytest.mark.parametrize("secured", [False, True])
def test_a_waiting_request_moves_as_soon_as_a_slot_is_free(core, secured):
    with waiting_callers(core, 3, secured=secured) as (pool, busy, calls):
        errors = pool.cluster.errors.copy()
        run_until_free(pool, busy)
        assert [providers_of(call) for call in calls if call.begun] == [[busy]]
        assert pool.cluster.errors == errors


def test_a_freed_slot_costs_at_most_16_notices(core):
    with waiting_callers(core, 60) as (pool, busy, _):
        run_until_free(pool, busy)
        assert busy.sent[FREED] == 16


def test_a_pattern_sends_no_notice(core):
    """Only the router knows whether the name has got a provider of its own."""
    with waiting_callers(core, 3, offer="j*") as (pool, busy, _):
        run_until_free(pool, busy)
        assert busy.sent[FREED] == 0


def test_a_draining_provider_sends_no_notice(core):
    with waiting_callers(core, 3) as (pool, busy, _):
        busy.leave(handover=False, after=5)
        run_until_free(pool, busy)
        assert busy.sent[FREED] == 0


def test_a_notice_does_not_evade_an_access_rule(core):
    with waiting_callers(core, 3, secured=True) as (pool, busy, calls):
        pool.cluster.reload({"tenant a": {"accept_from": "a"}})
        run_until_free(pool, busy)
        pool.clock.run(1)
        assert not any(call.begun for call in calls)


@pytest.mark.parametrize("limited", ["provider", "caller"])
def test_a_rate_limited_agent_neither_sends_nor_follows_a_notice(core, limited):
    with waiting_callers(core, 1) as (pool, busy, _):
        pool.cluster.reload({"port edge": {"agent_messages_per_second": 100}})
        pool.clock.run(0.05)
        process = busy if limited == "provider" else pool.caller
        for _ in range(200):
            process.call(Call(pool.processes[1].id, 1_200, is_request=False))
        assert pool.clock.run(0.05, lambda: pool.cluster.errors[RATE_LIMITED])
        probes = pool.caller.sent[FIND_SLOT]
        run_until_free(pool, busy)
        assert busy.sent[FREED] == (limited == "caller")
        assert limited == "provider" or pool.caller.sent[FIND_SLOT] == probes
