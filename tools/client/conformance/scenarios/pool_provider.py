# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client is a provider with one slot, and gives queued requests back."""
from __future__ import annotations

from fields import CANCEL, INFORM, PROBE, REPEATED, TAKEN, TLV_NAME, with_attempt
from frames import Frame
from registry import scenario, with_one_slot
from scenarios.answering import begin
from signals import (
    CLOSED, FIND_SLOT, FREE, FULL, HANDS_OVER, IS_DRAINING, NONE_QUEUED, NOT_RECALLED, RECALL,
    RECALLED, RECALL_DONE, Signal, signal_of)
from stage import ANN, LONG_MS, WORK_NAME, Stage

NAME = TLV_NAME, WORK_NAME.encode()


def send_signal(stage: Stage, signal: Signal) -> Frame:
    return stage.say(b"", PROBE, performative=INFORM, conversation=signal.ids[0],
                     tlvs=(NAME, signal.tlv()))


def response_to(stage: Stage, signal: Signal) -> Signal:
    probe = send_signal(stage, signal)
    frame = stage.take("a response", stage.acks, lambda frame: signal_of(frame).ids == signal.ids)
    assert (frame.destination, frame.data) == (ANN, b"")
    stage.catch_up()
    assert all(report.ids != probe.ids for report in stage.reports), "the probe was acknowledged"
    return signal_of(frame)


def find_slot(stage: Stage) -> Signal:
    return response_to(stage, Signal(FIND_SLOT, (99, stage.message), 0))


def wait_for_free_slot(stage: Stage) -> None:
    for _ in range(200):
        if (response := find_slot(stage)).kind == FREE:
            assert response.value == 1, f"{response.value} free slots"
            return
        stage.pause(0.02)
    raise AssertionError("an idle provider has no free slot")


def ping(stage: Stage) -> Frame:
    """Returns the ACK frame, which has the incarnation and the queue status."""
    return stage.report_of(stage.say(b"", PROBE, performative=INFORM)).frame


def recall(stage: Stage, request: Frame) -> int:
    incarnation = ping(stage).conversation
    response = response_to(stage, Signal(RECALL, request.ids, incarnation))
    assert response.value == incarnation
    return response.kind


def enqueue(stage: Stage, data: bytes) -> Frame:
    request = stage.send(stage.job(data), LONG_MS)
    stage.report_of(request, TAKEN)
    return request


def release(stage: Stage, running: Frame) -> None:
    stage.probe(CANCEL, running)
    stage.printed("given up")


@scenario
@with_one_slot
def pool_queue_status_names_the_oldest_queued_request(stage: Stage) -> None:
    begin(stage, b"keep")
    for request in enqueue(stage, b"a"), enqueue(stage, b"b"):
        stage.take("the queue status", stage.acks, lambda frame: frame.message == request.message)
        assert ping(stage).message == request.message
        stage.acks.clear()
        stage.probe(CANCEL, request)
    stage.take("an empty queue", stage.acks, lambda frame: frame.message == NONE_QUEUED)


@scenario
@with_one_slot
def pool_provider_is_full_then_free_then_closed(stage: Stage) -> None:
    running = begin(stage, b"keep")
    assert find_slot(stage).kind == FULL
    release(stage, running)
    wait_for_free_slot(stage)
    stage.order(f"withdraw {WORK_NAME}")
    stage.printed("changed")
    assert find_slot(stage).kind == CLOSED


@scenario
@with_one_slot
def pool_failing_provider_is_closed_until_it_succeeds(stage: Stage) -> None:
    stage.offer()
    for _ in range(2):
        stage.accept(stage.answer_to(stage.send(stage.job(b"fail"))))
    assert find_slot(stage).kind == CLOSED
    stage.accept(stage.answer_to(stage.send(stage.job(b"a"))))
    wait_for_free_slot(stage)


@scenario
def pool_provider_announces_a_drain_and_a_handover(stage: Stage) -> None:
    stage.offer()
    for order, flags in ("drain", IS_DRAINING), ("hand-over", IS_DRAINING | HANDS_OVER):
        stage.order(order)
        stage.printed("drained")
        assert ping(stage).flags & (IS_DRAINING | HANDS_OVER) == flags
        assert find_slot(stage).kind == CLOSED


@scenario
@with_one_slot
def pool_recalled_request_never_starts(stage: Stage) -> None:
    running, request = begin(stage, b"keep"), enqueue(stage, b"recalled")
    assert [recall(stage, request), recall(stage, request)] == [RECALLED, RECALLED]
    stage.send(with_attempt(request, 2, REPEATED), LONG_MS)
    release(stage, running)
    assert recall(stage, request) == RECALLED
    send_signal(stage, Signal(RECALL_DONE, request.ids, ping(stage).conversation))
    stage.send(request, LONG_MS)
    stage.send(stage.job(b"next"))
    stage.printed("begun next")
    stage.never("a reply to a recalled request", lambda frame: frame.ids == request.ids)


@scenario
@with_one_slot
def pool_started_request_is_not_recalled(stage: Stage) -> None:
    finished = begin(stage, b"a")
    stage.accept(stage.answer_to(finished))
    running = enqueue(stage, b"keep")
    stage.printed("begun keep")
    assert [recall(stage, finished), recall(stage, running)] == [NOT_RECALLED, NOT_RECALLED]


@scenario
@with_one_slot
def pool_recall_for_another_incarnation_is_ignored(stage: Stage) -> None:
    running, request = begin(stage, b"keep"), enqueue(stage, b"a")
    send_signal(stage, Signal(RECALL, request.ids, ping(stage).conversation ^ 1))
    release(stage, running)
    stage.printed("begun a")
    assert not any(signal_of(frame).kind for frame in stage.acks)


@scenario
@with_one_slot
def pool_former_provider_accepts_the_request_again(stage: Stage) -> None:
    running, request = begin(stage, b"keep"), enqueue(stage, b"a")
    assert recall(stage, request) == RECALLED
    moved = request._replace(conversation=1, addressing=0, destination=stage.bench.agent,
                             tlvs=(NAME,))
    stage.report_of(stage.send(moved, LONG_MS), TAKEN)
    assert recall(stage, request) == RECALLED  # a late copy, which must not affect `moved`
    release(stage, running)
    stage.printed("begun a")
    assert stage.answer_to(moved).data == b"a"
    stage.nothing_more_is_printed()
