# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios with default options: what may have arrived goes to no other process."""
from __future__ import annotations

from fields import (
    ACKNOWLEDGE, DRAINING, INFORM, MESSAGE, OVERLOADED, REPEATED, UNKNOWN_AGENT, is_posted,
    is_probe)
from frames import Frame
from harness import INCARNATION
from registry import scenario
from scenarios.providers import begin_search, in_hand, is_anew, ping, question_to
from stage import ANN, BOB, OTHER, Stage, address


def send_plainly(stage: Stage, to: bytes) -> Frame:
    stage.order(f"plain {address(to)} 10")
    stage.printed("posted")
    return stage.expect("a message", is_posted)


def check_unknown_outcome(stage: Stage, first: Frame, line: str) -> None:
    assert line == "not known", f"the adapter printed {line!r}"
    stage.catch_up()
    fresh = [frame for frame in stage.history if frame.ids == first.ids and
             frame.performative == first.performative and not frame.flags & REPEATED]
    assert fresh == [first], "another process would take a copy"


@scenario
def default_request_costs_no_probe(stage: Stage) -> None:
    request = stage.call(how="default")
    assert request.destination == OTHER and not any(map(is_probe, stage.history))
    stage.finish(request)


@scenario
def default_request_fails_when_its_provider_is_gone(stage: Stage) -> None:
    request = in_hand(stage, "default")
    check_unknown_outcome(stage, request,
                          stage.line(lambda frame: stage.error(frame, UNKNOWN_AGENT)))


@scenario
def default_request_is_not_repeated_for_a_new_incarnation(stage: Stage) -> None:
    request = in_hand(stage, "default")
    stage.accept(ping(stage), incarnation=INCARNATION + 1)
    check_unknown_outcome(stage, request, stage.line())


@scenario
def default_request_leaves_a_provider_that_has_refused_it(stage: Stage) -> None:
    request = frame = stage.call(how="default")
    stage.decline(frame, DRAINING)
    while not is_anew(frame := stage.copy_of(request)):
        stage.decline(frame, DRAINING)
    stage.finish(frame, BOB)


@scenario
def default_request_goes_on_when_no_provider_has_it(stage: Stage) -> None:
    request, query = begin_search(stage, 60_000, "default")
    stage.list_providers(query, ANN, BOB)
    stage.accept(question_to(stage, ANN, request))
    assert stage.expect("the request", is_anew).destination == BOB
    stage.finish(request, BOB)


@scenario
def default_request_fails_when_a_provider_that_may_have_it_is_gone(stage: Stage) -> None:
    request, query = begin_search(stage, 60_000, "default")
    stage.list_providers(query, ANN, BOB)
    check_unknown_outcome(stage, request, stage.line(lambda frame: (
        stage.error(frame, UNKNOWN_AGENT) if frame.destination == ANN else
        stage.deny(frame, BOB, 60_000))))


@scenario
def plain_message_is_retransmitted_until_it_is_taken(stage: Stage) -> None:
    first = send_plainly(stage, ANN)
    assert first.flags & ACKNOWLEDGE
    stage.decline(stage.copy_of(first), OVERLOADED)
    stage.accept(stage.copy_of(first))
    stage.order("flush")
    stage.printed("delivered")


@scenario
def plain_message_is_acknowledged_by_a_raw_empty_reply(stage: Stage) -> None:
    first = send_plainly(stage, ANN)
    stage.send(Frame(MESSAGE, INFORM, 0, 0, first.source, ANN, *first.ids))
    stage.order("flush")
    stage.printed("delivered")


@scenario
def plain_message_is_not_sent_to_a_new_incarnation(stage: Stage) -> None:
    stage.accept(send_plainly(stage, ANN))
    stage.forget()
    first = send_plainly(stage, ANN)
    stage.deny(stage.copy_of(first), ANN, incarnation=INCARNATION + 1)
    stage.order("flush")
    check_unknown_outcome(stage, first, stage.line())
