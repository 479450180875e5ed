# SPDX-License-Identifier: BSD-3-Clause
"""The last retry of a request waits for a free slot, so crashing providers spare the backlog."""
import pytest

from sim.pool.replicas import JOB, Replica, providers_of

CRASH_WORK = 9  # identifies the requests that crash their provider


class Supervised(Replica):
    keeps_id = False

    def _handle(self, message):
        super()._handle(message)
        if self.received[-1].work == CRASH_WORK:
            self.later(0.05, self._crash)

    def _crash(self):
        self.kill()
        self.clock.after(0.5, lambda: self.world.start(
            [JOB], self if self.keeps_id else None).set_slots(1))


def waiting_last_retry(pool, **options):
    """Its provider has died with it in the queue, and the other provider is busy for 20 s."""
    doomed = pool.add()
    pool.ask(20, doomed.id)
    call = pool.ask(0, repeats_max=1, **options)
    busy = pool.add(wait=0.005)
    pool.ask(20, busy.id)
    pool.clock.run(0.1)
    doomed.kill()
    pool.clock.run(1.5)
    return busy, call


@pytest.mark.parametrize("keeps_id, waits", [(False, True), (True, True), (False, False)])
@pytest.mark.sampled
def test_requests_that_crash_their_providers_spare_the_backlog(pool, keeps_id, waits):
    pool.process = type("Crashing", (Supervised,), {"keeps_id": keeps_id})
    for _ in range(4):
        pool.add(wait=0.05)
    calls = [pool.ask(CRASH_WORK if number in (20, 60, 100, 140) else 0.05, waits=waits, timeout=80,
                      repeat="if-gone") for number in range(400)]
    pool.settle(80)
    assert sum(call.outcome != "ok" for call in calls if call.work != CRASH_WORK) <= 12
    assert max(len(call.begun) for call in calls) == 3


def test_it_survives_the_death_of_a_busy_provider_and_takes_the_first_free_slot(pool):
    busy, call = waiting_last_retry(pool, waits=True)
    busy.kill()
    pool.clock.run(2)
    free = pool.add(wait=0.6)
    assert (call.outcome, providers_of(call)) == ("ok", [free])


def test_it_joins_a_queue_after_half_of_its_remaining_time(pool):
    busy, call = waiting_last_retry(pool, timeout=12)
    busy.set_queue_timeout(0.01)  # so the call ends when it arrives
    pool.settle()
    assert call.outcome == "Rejected" and 6 < call.ended_at - call.started_at < 7


def test_it_fails_soon_once_no_provider_is_left(pool):
    busy, call = waiting_last_retry(pool)
    busy.kill()
    assert pool.clock.run(2, lambda: call.outcome) and call.outcome == "Gone"


def test_a_provider_without_slots_gets_it(pool):
    _, call = waiting_last_retry(pool)
    other = pool.add(slots=0, wait=1)
    assert (call.outcome, providers_of(call)) == ("ok", [other])


def test_it_can_be_cancelled(pool):
    _, call = waiting_last_retry(pool)
    pool.caller.cancel(call)
    pool.add(wait=20)
    assert call.begun == []
