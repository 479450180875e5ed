# SPDX-License-Identifier: BSD-3-Clause
"""The request counts that routers export equal those of the handlers."""
import contextlib

import pytest

from lab.metrics import sum_of
from sim.clients.c_core import micro
from sim.clients.wire import (
    ACK, DEREGISTER, ERROR, HEARTBEAT, MALFORMED, REGISTER, STATS_REPORT, answer_to, tlvs_of,
    with_tlvs)
from sim.pool.replicas import JOB, Pool
from sim.pool.test_deploys import roll_under_load

TLV_TOKEN, INTERVAL = 56, 3.1


def exported(pool, name=JOB, after=INTERVAL, kinds=("queued", "running", "completed", "failed")):
    """The figures that are not 0."""
    pool.clock.run(after)
    text = pool.cluster.metrics()
    return {kind: value for kind in kinds
            if (value := sum_of(text, f"capability_requests_{kind}(?:_total)?", name))}


def sent(pool, kind=STATS_REPORT):
    return [request for request in pool.cluster.requests if request.kind == kind]


def intercept_reports(pool, respond):
    """respond() returns the responses to a report, or None to pass it to the router."""
    pool.script.answers = lambda _, frame: respond(frame) if frame[3] == STATS_REPORT else None


def test_each_kind_of_request_counts_once_and_other_messages_do_not(pool):
    replica = pool.add(slots=0)
    replica.up.copies = replica.down.copies = 0.5
    for options in ({}, {"size": 50_000}, {"answer_size": 50_000}, {"parts": 5}, {"gathers": True},
                    {"conversation": 7}, {"conversation": 7}, {"is_request": False},
                    {"to": replica.id}):
        pool.ask(0, **options)
        pool.settle()
    replica.fails = True
    pool.ask(0)
    assert exported(pool, name="") == {"completed": 8, "failed": 1}


def test_durations_exclude_the_time_in_the_queue(pool):
    pool.add()
    durations = 61, 59, 9, 2, 0.4, 0.09, 0.02, 0.004
    for work in durations:
        pool.ask(work, timeout=200)
    assert exported(pool) == {"queued": 7, "running": 1}
    assert exported(pool, after=135) == {"completed": 8}
    values = [float(line.split()[-1]) for line in pool.cluster.metrics().splitlines()
              if line.startswith("posthaste_capability_request_duration") and f'"{JOB}"' in line]
    assert sorted(values) == pytest.approx([*range(1, 9), 8, sum(durations)], abs=0.001)


@pytest.mark.parametrize("ending, failed", [("deadline", 1), ("cancel", 0), ("close", 1)])
def test_only_a_started_request_completes_without_a_reply(pool, ending, failed):
    replica = pool.add()
    calls = pool.ask(20, timeout=6), pool.ask(20, timeout=5)
    assert exported(pool) == {"queued": 1, "running": 1}
    if ending == "cancel":
        for call in calls:
            pool.caller.later(0, pool.caller.cancel, call)
    elif ending == "close":
        replica.reads_at = pool.clock.now + 60
        replica.core.reply = lambda *_: None
        replica.later(0, replica.core.finish, 1, pool.clock.now)
    assert {"failed": 0} | exported(pool, after=8) == {"completed": 1, "failed": failed}


@pytest.mark.parametrize("slots", [0, 1])
@pytest.mark.parametrize("ending", ["expired", "cancelled"])
def test_a_hung_handler_counts_as_running_and_its_lost_requests_once(pool, ending, slots):
    replica = pool.add(slots)
    replica._work_seconds = lambda call: call.work
    calls = [pool.ask(30, timeout=2) for _ in range(3)]
    for call in calls * (ending == "cancelled"):
        pool.caller.later(1, pool.caller.cancel, call)
    started = slots or 3
    ended = {"completed": started, ending: 3} | ({"failed": started} if ending == "expired" else {})
    kinds = "queued", "running", "completed", "failed", "expired", "cancelled"
    assert exported(pool, after=6, kinds=kinds) == ended | {"running": started}
    assert exported(pool, after=30, kinds=kinds) == ended
    seconds = sum_of(pool.cluster.metrics(), "capability_request_duration_seconds_sum", JOB)
    assert seconds == pytest.approx(30 * started, abs=0.01)


def test_requests_that_move_or_are_dropped_at_an_exit_are_not_cancelled(pool):
    old = pool.add()
    for _ in range(6):
        pool.ask(1)
    pool.add(wait=1.5)
    old.later(0, old.core.finish, 0, pool.clock.now)
    pool.settle()
    assert exported(pool, kinds=("expired", "cancelled")) == {}


@pytest.mark.parametrize("slots, gauges", [(0, {"running": 3}), (1, {"queued": 2, "running": 1})])
def test_requests_of_a_basic_caller_count(pool, slots, gauges):
    replica = pool.add(slots)
    receive = replica.core.input
    replica.core.input = lambda frame, *times: receive(
        frame[:8] + bytes(2) + frame[10:] if frame[32:48] == pool.caller.id else frame, *times)
    for _ in range(3):
        pool.ask(4)
    pool.clock.run(1, lambda: replica.received)
    pool.clock.run(0.01)
    pool.caller.up.cut = pool.caller.down.cut = True
    assert exported(pool) == gauges
    assert exported(pool, after=13) == {"completed": 3}


def test_a_pattern_counts_under_its_text_also_after_its_withdrawal(pool):
    replica = pool.start(["other/*", "tool/*", "tool/0"])
    pool.clock.run(1)
    for number in range(200):
        pool.ask(2, to=f"tool/{number}")
    assert pool.clock.run(1, lambda: len(replica.received) == 200)
    replica.later(0, replica.core.c.ph_core_withdraw, replica.core.core, b"tool/*",
                  micro(pool.clock.now))
    assert exported(pool, "tool/*", after=6) == {"completed": 199}
    assert exported(pool, "tool/0") == {"completed": 1}


def test_more_offers_than_fit_one_round_of_reports(pool):
    names = [f"{number:0100}" for number in range(60)]
    pool.start(names)
    pool.clock.run(1)
    for name in names:
        pool.ask(0, to=name)
    assert exported(pool, name="", after=2 * INTERVAL) == {"completed": 60}


def test_nothing_is_sent_while_nothing_changes(pool):
    pool.add(wait=10)
    assert not sent(pool)
    pool.ask(20)
    assert exported(pool, after=60) == {"completed": 1}
    assert len(sent(pool)) == 2


@pytest.mark.parametrize("advertised, interval", [(0, 3), (4, 12)])
def test_a_busy_router_gets_fewer_reports(pool, advertised, interval):
    pool.script.idle_seconds = advertised
    pool.add(wait=2)
    for _ in range(40):
        pool.ask(0)
        pool.clock.run(1)
    times = [report.at for report in sent(pool)]
    assert {round(later - at, 1) for at, later in zip(times, times[1:])} == {interval}


def test_a_router_without_support_gets_no_reports(pool):
    pool.script.change = lambda _, answer: with_tlvs(answer, {TLV_TOKEN: b""})
    replica = pool.add()
    calls = pool.ask(0), pool.ask(5)
    pool.settle()
    replica.leave(handover=False)
    pool.clock.run(5)
    assert {call.outcome for call in calls} == {"ok"} and sent(pool, DEREGISTER) and not sent(pool)


@pytest.mark.parametrize("errors", [0, 1])
def test_unacknowledged_reports_back_off_and_leave_the_registration_alone(pool, errors):
    pool.add()
    intercept_reports(pool, lambda report: [answer_to(report, ERROR, MALFORMED, {})] * errors)
    pool.cluster.requests.clear()
    for _ in range(30):
        pool.ask(0)
        pool.clock.run(1)
    assert {request.kind for request in pool.cluster.requests} == {HEARTBEAT, STATS_REPORT}
    assert len(sent(pool)) == 6
    del pool.script.answers
    assert exported(pool, after=16) == {"completed": 30}


@pytest.mark.parametrize("timeout, lost, seconds",
                         [(0, 1, 0), (5, 0, 0.02), (5, 3, 0.1), (5, 9, 0.12)])
@pytest.mark.parametrize("drains", [False, True])
def test_the_final_report_survives_loss_and_hardly_delays_closing(
        pool, timeout, lost, seconds, drains):
    """Without a loss, the provider stays only for one RTO, for the sake of its recent caller."""
    replica = pool.add()
    pool.ask(0)
    pool.clock.run(INTERVAL, lambda: sent(pool))
    pool.ask(0)
    pool.clock.run(1)
    intercept_reports(pool, lambda _: [] if len(sent(pool)) <= 1 + lost else None)
    now = pool.clock.now
    if drains:
        replica.later(0, replica.core.drain, now)
    replica.later(0, replica.core.finish, timeout, now)
    assert exported(pool) == {"completed": 1 if lost == 9 else 2}
    assert sent(pool, DEREGISTER)[0].at - now < seconds + 0.005


def test_the_final_report_waits_for_a_register_that_may_have_changed_the_session_key(pool):
    replica = pool.add()
    pool.ask(0)
    pool.settle()
    pool.cluster.requests.clear()
    pool.script.answers = lambda _, frame: \
        [] if frame[3] in (REGISTER, STATS_REPORT) and len(sent(pool, REGISTER)) < 2 else None
    replica.later(0, replica.core.drain, pool.clock.now)
    replica.later(0, replica.core.finish, 5, pool.clock.now)
    assert exported(pool) == {"completed": 1}


@pytest.mark.parametrize("fault, routers", [("restart", 1), ("crash", 2), ("drain", 2)])
def test_the_next_session_gets_the_gauges_and_nothing_that_was_counted(core, fault, routers):
    with contextlib.closing(Pool(core, routers=routers)) as pool:
        pool.start([JOB, "slow"])
        pool.clock.run(1)
        pool.script.change = lambda _, answer: b"" if answer[4] == STATS_REPORT else answer
        pool.ask(60, to="slow", timeout=90)
        pool.ask(0)
        assert exported(pool, name="") == {"running": 1, "completed": 1}
        for _ in range(2):  # held back behind the unacknowledged report
            pool.ask(0)
        pool.clock.run(0.1)
        getattr(pool.cluster, fault)(0)
        assert exported(pool, name="", after=10) == {"running": 1, "completed": 2}


def test_the_ack_of_a_report_replaces_an_outdated_token(pool):
    tokens = []

    def outdate(_, answer):
        if answer[3:5] != bytes((ACK, REGISTER)):
            return answer
        tokens.append(tlvs_of(answer)[TLV_TOKEN])
        return with_tlvs(answer, {TLV_TOKEN: b"gone"})
    pool.script.change = outdate
    intercept_reports(pool, lambda report: None if tlvs_of(report)[TLV_TOKEN] in tokens else
                      [answer_to(report, ACK, STATS_REPORT, {TLV_TOKEN: tokens[0]})])
    pool.add()
    pool.ask(20)
    assert exported(pool, after=2 * INTERVAL) == {"running": 1}


@pytest.mark.parametrize("seed", range(1, 5))
@pytest.mark.slow
def test_counts_are_exact_through_rolling_deploys_on_lossy_links(core, seed):
    with contextlib.closing(Pool(core, seed, callers=2, routers=2)) as pool:
        roll_under_load(pool)
        started = sum(len(call.begun) for call in pool.calls if call.is_request)
        assert exported(pool, after=70) == {"completed": started}
