# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client is a caller: deadline, cancellation, parts and headers."""
from __future__ import annotations

import struct

from fields import (
    ACKNOWLEDGE, CANCEL, FAILURE, HEADERS, INFORM, MESSAGE, OVERLOADED, PART, READY, REFUSED,
    REPEATED, SUPERSEDED, TAKEN, TLV_PART, UNKNOWN_AGENT, WANT_ERROR, attempt_of, is_probe,
    is_request, name_of, order_tlv, probe_data, with_attempt, with_headers)
from frames import Frame
from harness import INCARNATION
from registry import scenario
from stage import ANN, EVE, LONG_MS, OTHER, OTHER_NAME, Stage


def open_stream(stage: Stage, limit: int) -> Frame:
    """A request whose first part the program has read. It reads no more before the next order."""
    stage.order(f"stream {OTHER_NAME} {limit}")
    request = stage.expect("a request", is_request)
    assert request.flags & PART, "the request does not allow parts"
    stage.accept(request)
    send_part(stage, request, 0)
    stage.printed("part 0")
    return request


def send_part(stage: Stage, request: Frame, number: int, size: int = 0) -> Frame:
    data = (b"%d" % number).ljust(size)
    return stage.say(data, PART, performative=INFORM, conversation=request.conversation,
                     tlvs=(order_tlv(7, number, 0),
                           (TLV_PART, struct.pack("!QI", request.message, INCARNATION))))


@scenario
def request_has_flags_and_ids_of_its_own(stage: Stage) -> None:
    requests = []
    for _ in range(2):
        requests.append(request := stage.call())
        assert request.destination == OTHER and attempt_of(request) == 1
        assert request.flags & (ACKNOWLEDGE | WANT_ERROR | REPEATED | PART) == \
            ACKNOWLEDGE | WANT_ERROR
        stage.report_of(stage.answer(request), TAKEN)
        stage.printed("answer done")
    first, second = requests
    assert abs(second.conversation - first.conversation) > 2**16, "the ids can be guessed"
    assert abs(second.message - first.message) > 2**16, "the message ids can be guessed"


@scenario
def failure_reaches_the_caller(stage: Stage) -> None:
    stage.answer(stage.call(), b"why", performative=FAILURE)
    stage.printed("failed why")


@scenario
def lifetime_is_the_time_that_the_caller_still_waits(stage: Stage) -> None:
    first = stage.call(ANN)
    later = [stage.copy_of(first) for _ in range(3)][-1]
    assert LONG_MS - 5_000 < first.lifetime <= LONG_MS, first.lifetime
    assert 0 < later.lifetime < first.lifetime - 200, (first.lifetime, later.lifetime)


@scenario
def call_ends_by_its_timeout_as_not_known(stage: Stage) -> None:
    request = stage.call(ms=500)
    stage.accept(request)
    assert stage.line(stage.accept) == "not known"
    stage.answer(request)
    stage.nothing_more_is_printed()


@scenario
def caller_reads_parts_in_order(stage: Stage) -> None:
    request = open_stream(stage, 100)
    stage.answer(request, b"", tlvs=(order_tlv(7, 3, 0),))
    stage.send(with_attempt(send_part(stage, request, 2), 2))
    send_part(stage, request, 1)
    stage.order("go")
    stage.printed("part 1", "part 2", "complete")


@scenario
def caller_keeps_256_parts_and_says_when_it_is_ready(stage: Stage) -> None:
    request = open_stream(stage, 1_000)
    for number in range(1, 300):
        part = send_part(stage, request, number)
        if (report := stage.report_of(part)).state != TAKEN:
            break
    assert (report.state, report.details) == (REFUSED, bytes((OVERLOADED,))), report[1:4]
    assert number == 257, f"part {number} was refused"
    stage.order("go")
    stage.report_of(part, READY)
    stage.send(with_attempt(part, 2))
    stage.printed(*(f"part {number}" for number in range(1, 258)))


@scenario
def caller_cancels_and_refuses_later_parts(stage: Stage) -> None:
    request = open_stream(stage, 1)
    stage.order("go")
    stage.printed("closed")
    cancel = stage.expect("a cancellation", lambda frame: is_probe(frame) and frame.data)
    assert (cancel.destination, cancel.conversation, cancel.performative, cancel.data) == \
        (ANN, request.conversation, INFORM, probe_data(CANCEL, request))
    stage.copy_of(cancel)
    report = stage.report_of(send_part(stage, request, 1))
    assert (report.state, report.details) == (REFUSED, bytes((SUPERSEDED,))), report[1:4]


@scenario
def request_is_not_repeated_after_a_part(stage: Stage) -> None:
    open_stream(stage, 100)
    stage.forget()
    stage.order("go")

    def respond(frame: Frame) -> None:
        assert not is_request(frame), "the request was repeated"
        stage.error(frame, UNKNOWN_AGENT)

    assert stage.line(respond) == "not known"


@scenario
def headers_follow_a_probe_that_finds_the_provider(stage: Stage) -> None:
    stage.begin_call(how="headers")
    probe = stage.expect("a probe", lambda frame: frame.type == MESSAGE)
    assert is_probe(probe) and (probe.destination, probe.data) == (OTHER, b"")
    assert probe.performative == INFORM and probe.flags & ACKNOWLEDGE
    stage.never("the request did not wait for the probe", is_request, 0.05)
    stage.accept(probe)
    request = stage.expect("the request", is_request)
    assert (request.destination, name_of(request)) == (ANN, OTHER_NAME.encode())
    assert request.flags & HEADERS and request.data == with_headers(bytes(10), b"value")
    stage.answer(request, with_headers(b"done", b"back"), HEADERS)
    stage.printed("answer done back")


@scenario
def only_the_agent_that_was_asked_answers(stage: Stage) -> None:
    request = stage.call(ANN)
    stage.answer(request, b"wrong", source=EVE)
    stage.finish(request)
