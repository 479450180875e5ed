# SPDX-License-Identifier: BSD-3-Clause
"""A provider with a queue timeout rejects the requests that it cannot start in time."""
import pytest

from sim.clients.c_core import AgentOptions, Notify
from sim.clients.calls import Call
from sim.pool.replicas import JOB, providers_of
from sim.pool.test_request_stats import exported


def overload(pool, seconds, work=0.5, load=1.3, slots=8):
    random, at = pool.clock.random, 0
    while (at := at + random.expovariate(load * slots / work)) < seconds:
        pool.clock.after(at, pool.caller.call, Call(JOB, work=work, timeout=3))
    pool.clock.run(seconds)
    pool.settle()


@pytest.mark.parametrize("options", [{}, {"parts": 3}, {"conversation": 7}, {"size": 20_000}],
                         ids=str)
def test_a_request_is_rejected_when_it_has_waited_that_long(pool, options):
    replica = pool.add()
    replica.set_queue_timeout(0.5)
    running = pool.ask(2)
    pool.clock.run(0.1)
    rejected, message = pool.ask(0, **options), pool.ask(0, is_request=False)
    pool.clock.run(1.6)
    in_time = pool.ask(0, **options)
    pool.settle()
    assert (rejected.outcome, rejected.delivered) == ("Rejected", False)
    assert 0.5 <= rejected.ended_at - rejected.started_at < 0.51
    assert replica.received == [running, message, in_time]


def test_a_rejection_after_a_retry_does_not_claim_that_nothing_has_run(pool):
    first, call = pool.add(), pool.ask(10, repeat="if-gone")
    second = pool.add()
    second.set_queue_timeout(0.5)
    pool.ask(10, second.id)
    first.kill()
    pool.settle()
    assert (call.outcome, call.delivered, providers_of(call)) == ("Rejected", None, [first])


def test_rejections_are_counted_and_leave_the_provider_healthy(pool):
    rejecting = pool.add()
    rejecting.set_queue_timeout(0.1)
    pool.ask(1, rejecting.id)
    for _ in range(30):
        pool.ask(0)
    pool.clock.run(0.2)
    pool.add()
    calls = [pool.ask(2, strategy="least-loaded") for _ in range(2)]
    pool.clock.run(0.7)
    moved = [pool.ask(5) for _ in range(12)]
    pool.clock.run(0.5)
    assert any(providers_of(call) == [rejecting] for call in calls + moved)
    rejected = sum(call.outcome == "Rejected" for call in pool.calls)
    assert exported(pool, kinds=("rejected", "failed", "expired")) == {"rejected": rejected}
    assert rejected >= 30


@pytest.mark.parametrize("queue_timeout, least, most", [(1.5, 0.95, 1.05), (0, 0, 0.75)])
@pytest.mark.sampled
def test_an_overloaded_pool_keeps_its_goodput(pool, queue_timeout, least, most):
    """Without a queue timeout, it keeps 0.3 to 0.7 of it, depending on the drawn arrivals."""
    for _ in range(2):
        pool.add(slots=4).set_queue_timeout(queue_timeout)
    begin = pool.clock.now
    overload(pool, 30)
    replies = sum(call.outcome == "ok" and 15 < call.ended_at - begin < 30 for call in pool.calls)
    assert least <= replies / (15 * 16) <= most


@pytest.mark.parametrize("queue_timeout, work, load, notices", [
    (0, 0.5, 2, 1), (1.5, 0.5, 2, 0), (0, 0.5, 0.5, 0), (0, 4, 0.5, 0)])
def test_only_deadlines_missed_by_waiting_cause_advice(pool, core, queue_timeout, work, load,
                                                       notices):
    texts = []
    options = AgentOptions(notify=Notify(lambda _, error, text: texts.append(text)))
    pool.core = lambda *arguments: core(*arguments, options=options)
    pool.add(slots=8).set_queue_timeout(queue_timeout)
    overload(pool, 15, work, load)
    assert [b"queue_timeout" in text for text in texts] == [True] * notices
