# SPDX-License-Identifier: BSD-3-Clause
"""`delivered` is True only if an application has received a request, and False only if none has."""
import pytest

from sim.clients.wire import MESSAGE
from sim.pool.replicas import JOB, providers_of


def test_a_rejection_after_a_lost_frame_is_not_delivered(pool):
    pool.add().set_queue_timeout(0.5)
    pool.ask(5)
    pool.clock.run(0.1)
    lost = []
    pool.script.lose = lambda datagram: datagram[3] == MESSAGE and len(datagram) > 700 and \
        not lost and not lost.append(datagram)
    call = pool.ask(0, size=700)
    pool.settle()
    assert lost and not call.begun
    assert call.outcome == "Rejected" and call.delivered is not True


@pytest.mark.parametrize("code", ["", "overloaded", "closed"])
def test_a_failure_of_a_handler_is_delivered_whatever_its_code(pool, code):
    pool.add()
    call = pool.ask(0, failure=code)
    pool.settle()
    assert (call.outcome, call.delivered) == ("Failed", True)


def test_a_stream_that_breaks_off_is_delivered(pool):
    provider, call = pool.add(), pool.ask(0, parts=500, part_pause=0.05)
    assert pool.clock.run(1, lambda: call.parts_taken)
    provider.kill()
    pool.settle()
    assert (call.outcome, call.delivered) == ("Gone", True)


def test_the_refusal_of_a_restarted_provider_says_nothing_about_the_old_one(pool):
    first = pool.add()
    call = pool.ask(10, first.id, capability=JOB)
    assert pool.clock.run(1, lambda: call.begun)
    first.kill()
    pool.start(["other"], like=first)
    pool.settle()
    assert (call.outcome, call.delivered, providers_of(call)) == ("Gone", None, [first])


@pytest.mark.parametrize("queue_timeout", [0, 2])
def test_a_failure_that_waits_for_its_caller_to_return_still_tells(pool, queue_timeout):
    provider = pool.add()
    provider.set_queue_timeout(queue_timeout)
    calls = [pool.ask(work, timeout=300) for work in (200, 0, 0)]
    pool.clock.run(0.5)
    pool.caller.stall(60)
    pool.clock.run(60)
    pool.settle(300)
    assert provider.received[0] is calls[0] and not calls[1].begun
    assert [call.delivered for call in calls] == [bool(call.begun) for call in calls]
