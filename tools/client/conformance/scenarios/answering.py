# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client is a provider: deadline, cancellation, parts and headers."""
from __future__ import annotations

import struct

from fields import (
    ACKNOWLEDGE, CANCEL, FAILURE, HEADERS, INFORM, NO_PROVIDER, OVERLOADED, PART, READY, SUPERSEDED,
    TAKEN, TLV_PART, attempt_of, fragment_of, order_of, with_attempt, with_headers)
from frames import Frame
from registry import scenario
from stage import ANN, BOB, LONG_MS, Stage


def begin(stage: Stage, data: bytes, flags: int = 0, lifetime_ms: int = LONG_MS) -> Frame:
    stage.offer()
    request = stage.send(stage.job(data, flags), lifetime_ms)
    stage.printed("begun " + data.split()[0].decode())
    return request


def is_part(frame: Frame) -> bool:
    return frame.performative == INFORM and bool(frame.flags & PART)


@scenario
def answer_is_repeated_although_a_router_has_the_caller_as_stopped(stage: Stage) -> None:
    request = begin(stage, b"a")
    stage.error(stage.answer_to(request), NO_PROVIDER)
    stage.forget()
    stage.accept(stage.answer_to(request))


@scenario
def answer_is_repeated_until_it_is_reported(stage: Stage) -> None:
    request = begin(stage, b"a", lifetime_ms=0)
    first, second = stage.answer_to(request), stage.answer_to(request)
    assert (first.performative, first.destination, first.data) == (INFORM, ANN, b"a")
    assert first.flags & ACKNOWLEDGE and (attempt_of(first), attempt_of(second)) == (1, 2)
    stage.accept(second)
    stage.send(with_attempt(request, 2))
    stage.forget()
    stage.never("the answer came again", lambda frame: frame.ids == request.ids, 0.6)
    stage.nothing_more_is_printed()


@scenario
def failure_has_a_text(stage: Stage) -> None:
    answer = stage.answer_to(begin(stage, b"fail"))
    assert (answer.performative, answer.data) == (FAILURE, b"as ordered")


@scenario
def answer_is_not_repeated_after_the_deadline(stage: Stage) -> None:
    request = begin(stage, b"a", lifetime_ms=1_000)
    stage.pause(1.1)
    stage.forget()
    stage.never("an answer after the deadline", lambda frame: frame.ids == request.ids, 1.1)


@scenario
def answer_is_not_repeated_after_a_cancellation(stage: Stage) -> None:
    request = begin(stage, b"a")
    stage.answer_to(request)
    stage.probe(CANCEL, request)
    stage.forget()
    stage.never("an answer after the cancellation", lambda frame: frame.ids == request.ids, 0.6)


@scenario
def provider_learns_of_the_deadline(stage: Stage) -> None:
    request = begin(stage, b"keep", lifetime_ms=1_000)
    stage.printed("given up")
    stage.never("an answer after the deadline", lambda frame: frame.ids == request.ids)


@scenario
def provider_learns_of_a_cancellation(stage: Stage) -> None:
    request = begin(stage, b"keep")
    stage.report_of(stage.probe(CANCEL, request))
    stage.printed("given up")
    stage.never("an answer after the cancellation", lambda frame: frame.ids == request.ids)


@scenario
def expired_and_cancelled_requests_are_not_begun(stage: Stage) -> None:
    stage.offer()
    call = stage.call(BOB)  # keeps the program busy
    stage.send(stage.job(b"expired"), 50)
    cancelled = stage.send(stage.job(b"cancelled"), LONG_MS)
    stage.send(stage.job(b"unlimited"), 0)
    stage.report_of(cancelled, TAKEN)
    stage.report_of(stage.probe(CANCEL, cancelled))
    stage.pause(0.1)
    stage.finish(call, BOB)
    stage.printed("begun unlimited")


@scenario
def request_that_comes_after_its_cancellation_is_not_begun(stage: Stage) -> None:
    stage.offer()
    request = stage.job(b"a")
    stage.report_of(stage.probe(CANCEL, request))
    stage.send(request, LONG_MS)
    stage.nothing_more_is_printed()


@scenario
def provider_reads_and_writes_headers(stage: Stage) -> None:
    stage.offer()
    payload = with_headers(b"a", "grün".encode())
    answer = stage.answer_to(stage.send(stage.job(payload, HEADERS)))
    stage.printed("begun a")
    assert answer.flags & HEADERS and answer.data == payload, answer.data


@scenario
def parts_and_the_answer_form_one_run(stage: Stage) -> None:
    request = begin(stage, b"parts 3 1000", PART)
    incarnation = stage.report_of(stage.send(with_attempt(request, 2))).frame.conversation
    frames: dict[int, Frame] = {}
    while request.message not in frames or len(frames) < 4:
        frame = stage.expect("a part", lambda frame: frame.conversation == request.conversation)
        frames[frame.message] = frame
        stage.accept(frame)
    answer = frames.pop(request.message)
    assert not answer.data and not answer.flags & PART
    for part in frames.values():
        assert is_part(part) and len(part.data) == 1_000
        assert dict(part.tlvs)[TLV_PART] == struct.pack("!QI", request.message, incarnation)
    orders = [order_of(frame) for frame in (*frames.values(), answer)]
    assert [(run, (number - orders[0].number) % 2**32) for run, number, _ in orders] == \
        [(orders[0].run, step) for step in range(4)], orders


@scenario
def parts_are_joined_for_a_request_without_the_flag(stage: Stage) -> None:
    answer = stage.answer_to(begin(stage, b"parts 3 100"))
    assert len(answer.data) == 300 and not any(is_part(frame) for frame in stage.history)


@scenario
def provider_waits_while_256_parts_are_on_their_way(stage: Stage) -> None:
    begin(stage, b"parts 300 10", PART)
    stage.expect("a part", is_part)
    stage.pause(0.5)
    assert not stage.lines, "all parts were accepted before one was reported"
    assert stage.line(stage.accept) == "parts 300"


@scenario
def provider_waits_while_1_mib_of_parts_is_on_its_way(stage: Stage) -> None:
    request = begin(stage, b"parts 20 100000", PART)
    assert fragment_of(stage.expect("a part", is_part))[1] > 1
    stage.pause(0.5)
    stage.probe(CANCEL, request)
    assert int(stage.line().split()[1]) <= 11, "more than 1 MiB of parts were accepted"


@scenario
def refused_part_is_sent_again_when_the_caller_is_ready(stage: Stage) -> None:
    begin(stage, b"parts 1 10", PART)
    part = stage.expect("a part", is_part)
    for _ in range(6):  # then the provider's own wait is at least 375 ms
        stage.decline(part, OVERLOADED)
        part = stage.copy_of(part)
    for _ in range(5):  # one quick copy is enough, since the machine may be slow
        stage.decline(before := part, OVERLOADED)
        stage.report(with_attempt(part, 0), READY)
        if stage.time_of(part := stage.copy_of(part)) - stage.time_of(before) < 0.3:
            return
    raise AssertionError("the provider has waited for its timer")


@scenario
def part_that_is_refused_as_superseded_cancels_the_request(stage: Stage) -> None:
    begin(stage, b"parts 1000 10", PART)
    stage.decline(stage.expect("a part", is_part), SUPERSEDED)
    assert int(stage.line().split()[1]) <= 257
