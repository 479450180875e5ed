# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client finds, keeps and loses a provider."""
from __future__ import annotations

import time

from fields import (
    ACKNOWLEDGE, ASK, DRAINING, EXTENDED, INFORM, MALFORMED, MESSAGE, NO_PROVIDER, OVERLOADED,
    QUERY, REPEATED, UNKNOWN_AGENT, UNKNOWN_CAPABILITY, UNREACHABLE, UNSETTLED, WANT_ERROR,
    attempt_of, is_posted, is_probe, is_request, name_of, order_of, probe_data)
from frames import Frame, read_tlvs
from harness import INCARNATION, router_error
from registry import scenario
from stage import ANN, BOB, EVE, OTHER, OTHER_NAME, Stage

WITH_UNAVAILABLE, ONLY_UNAVAILABLE = 1, 4  # in TLV 40 of a query
ACCEPTS_PARTIAL = 32  # it does not select providers


def begin_search(stage: Stage, registered_ms: int = 0, how: str = "if-gone") -> tuple[Frame, Frame]:
    """A request whose repetition BOB has not seen, and the query that follows."""
    request = stage.call(how=how)
    again = stage.copy_of(request)
    assert again.flags & REPEATED and again.destination == OTHER and attempt_of(again) == 2
    stage.deny(again, BOB, registered_ms)
    return request, stage.query()


def query_flags(query: Frame) -> int:
    return int.from_bytes(dict(read_tlvs(query.data)).get(40, b""), "big") & ~ACCEPTS_PARTIAL


def question_to(stage: Stage, provider: bytes, request: Frame) -> Frame:
    probe = stage.expect("a question", lambda frame: is_probe(frame) and
                         frame.destination == provider)
    assert (probe.conversation, probe.data) == (request.conversation, probe_data(ASK, request))
    return probe


def is_anew(frame: Frame) -> bool:
    """Whether a provider that lacks the request would take this copy."""
    return is_request(frame) and not frame.flags & REPEATED


def in_hand(stage: Stage, how: str = "if-gone") -> Frame:
    """A request that ANN has taken."""
    stage.begin_call(how=how)
    if how == "never":
        probe = stage.expect("a probe", lambda frame: frame.type == MESSAGE)
        assert is_probe(probe) and probe.destination == OTHER, "no probe precedes the request"
        stage.accept(probe)
    request = stage.expect("a request", is_request)
    stage.accept(request)
    stage.forget()
    return request


def ping(stage: Stage) -> Frame:
    return stage.expect("a ping", lambda frame: is_probe(frame) and frame.destination == ANN and
                        not frame.data)


def send_anew(stage: Stage, code: int, flags: int = 0) -> Frame:
    """Answers all frames to ANN with an error, until a request goes to the capability."""
    while (frame := stage.expect("the request at the capability", lambda frame: (
            frame.destination == ANN or is_anew(frame)))).destination == ANN:
        stage.error(frame, code, flags)
    assert frame.destination == OTHER
    return frame


@scenario
def search_asks_all_providers_before_the_request_goes_on(stage: Stage) -> None:
    request, query = begin_search(stage)
    tlvs = dict(read_tlvs(query.data))
    assert tlvs[1] == OTHER_NAME.encode() and query_flags(query) == WITH_UNAVAILABLE
    assert int.from_bytes(tlvs.get(48, b""), "big") >= 70, "TLV 48 must reach to the first copy"
    stage.list_providers(query, ANN, BOB, EVE)
    stage.accept(question_to(stage, ANN, request))
    last = question_to(stage, EVE, request)
    stage.never("the request went on while a provider was silent", is_anew)
    stage.accept(last, EVE)
    again = stage.expect("the request", is_anew)
    assert (again.ids, again.destination, name_of(again)) == (request.ids, BOB, OTHER_NAME.encode())
    stage.finish(request, BOB)


@scenario
def search_ends_at_the_provider_that_has_the_request(stage: Stage) -> None:
    request, query = begin_search(stage)
    stage.list_providers(query, ANN, BOB)
    question_to(stage, ANN, request)
    stage.accept(request)
    ping(stage)
    stage.never("a second provider got the request", is_anew, 0.05)
    stage.finish(request)


@scenario
def search_passes_a_provider_that_is_gone(stage: Stage) -> None:
    request, query = begin_search(stage)
    stage.list_providers(query, ANN, BOB)
    while (frame := stage.expect("the request", lambda frame: (
            is_probe(frame) or is_anew(frame)))).destination == ANN:
        stage.error(frame, UNKNOWN_AGENT)
    assert (frame.ids, frame.destination) == (request.ids, BOB)


@scenario
def search_waits_for_a_provider_that_is_unreachable(stage: Stage) -> None:
    request, query = begin_search(stage)
    stage.list_providers(query, ANN, BOB)
    until = time.monotonic() + 0.6
    while time.monotonic() < until:
        stage.error(question_to(stage, ANN, request), UNKNOWN_AGENT, UNREACHABLE)
    stage.never("a second provider got the request", is_anew, 0.05)


@scenario
def search_at_an_old_sticky_provider_lists_only_unavailable_ones(stage: Stage) -> None:
    request, query = begin_search(stage, 60_000)
    assert query_flags(query) & ONLY_UNAVAILABLE
    stage.list_providers(query)
    assert stage.expect("the request", is_anew).destination == BOB
    stage.finish(request, BOB)


@scenario
def search_with_another_strategy_lists_all_providers(stage: Stage) -> None:
    assert query_flags(begin_search(stage, 60_000, "weighted")[1]) == WITH_UNAVAILABLE


@scenario
def search_waits_while_the_router_is_unsettled(stage: Stage) -> None:
    request, query = begin_search(stage)
    stage.list_providers(query, BOB, flags=EXTENDED | UNSETTLED)
    stage.forget()
    while (frame := stage.expect("another query", lambda frame: (
            frame.type == QUERY or is_request(frame)))).type != QUERY:
        stage.deny(frame, BOB)
    assert sum(is_anew(frame) for frame in stage.history) == 1, "the request went on"
    stage.list_providers(frame, BOB)
    assert stage.expect("the request", is_anew).ids == request.ids


@scenario
def provider_with_a_request_in_hand_is_pinged(stage: Stage) -> None:
    request = in_hand(stage)
    pings: dict[int, Frame] = {}
    while len(pings) < 3:
        stage.accept(frame := ping(stage))
        pings.setdefault(frame.message, frame)
        assert frame.performative == INFORM and frame.flags & ACKNOWLEDGE
        assert frame.flags & WANT_ERROR
    assert stage.time_of(frame) - stage.time_of(request) > 1.0, "three pings within a second"
    stage.never("the request was repeated", is_request, 0)
    stage.finish(request)
    stage.forget()
    stage.never("a ping after the answer", lambda frame: frame.message not in pings and
                is_probe(frame), 0.7)


@scenario
def request_goes_to_the_capability_when_its_provider_is_gone(stage: Stage) -> None:
    request = in_hand(stage)
    assert send_anew(stage, UNKNOWN_AGENT).ids == request.ids
    stage.finish(request, BOB)


@scenario
def stopped_provider_is_gone(stage: Stage) -> None:
    request = in_hand(stage)
    assert send_anew(stage, NO_PROVIDER).ids == request.ids


@scenario
def request_is_repeated_for_a_new_incarnation(stage: Stage) -> None:
    request = in_hand(stage)
    stage.accept(ping(stage), incarnation=INCARNATION + 1)
    assert stage.expect("the request again", is_anew).ids == request.ids
    stage.finish(request)


@scenario
def unreachable_or_silent_provider_keeps_its_request(stage: Stage) -> None:
    request = in_hand(stage)
    for flag in UNREACHABLE, UNSETTLED:
        for _ in range(6):
            stage.error(ping(stage), UNKNOWN_AGENT, flag)
    stage.never("the request was repeated", is_anew, 2.1)
    stage.finish(request)


@scenario
def provider_whose_lease_has_expired_keeps_its_request(stage: Stage) -> None:
    """The error is the same as after a deregistration, but the router's verdict is "may run"."""
    request = in_hand(stage)
    for _ in range(6):
        stage.send(router_error(ping(stage), UNKNOWN_AGENT))
    stage.never("the request was repeated", is_anew)
    stage.finish(request)


@scenario
def if_silent_repeats_after_2_s(stage: Stage) -> None:
    request = in_hand(stage, "if-silent")
    while not is_anew(again := stage.expect("the request again", lambda frame: (
            frame.destination != ANN))):
        if again.type == QUERY:
            stage.list_providers(again, ANN, BOB)
        elif is_probe(again):
            stage.accept(again, BOB)
    assert again.ids == request.ids and again.destination in (OTHER, BOB)
    assert stage.time_of(again) - stage.time_of(request) >= 1.95


@scenario
def never_ends_as_not_known_when_the_provider_is_gone(stage: Stage) -> None:
    in_hand(stage, "never")
    assert stage.line(lambda frame: stage.error(frame, UNKNOWN_AGENT)) == "not known"
    assert sum(is_anew(frame) for frame in stage.history) == 1


def deny_unrepeatable(stage: Stage, incarnation: int) -> None:
    stage.begin_call(how="never")
    stage.accept(stage.expect("a probe", is_probe))
    first = stage.expect("a request", is_request)
    again = stage.copy_of(first)
    assert first.destination == again.destination == ANN
    assert is_anew(first) and again.flags & REPEATED
    stage.deny(again, ANN, incarnation=incarnation)


@scenario
def never_is_sent_anew_if_the_same_incarnation_has_not_seen_it(stage: Stage) -> None:
    deny_unrepeatable(stage, INCARNATION)
    assert stage.expect("the request anew", is_anew).destination == ANN


@scenario
def never_is_not_sent_to_a_new_incarnation(stage: Stage) -> None:
    deny_unrepeatable(stage, INCARNATION + 1)
    stage.printed("not known")
    stage.never("the request was sent anew", is_anew, 0)


@scenario
def named_conversation_waits_for_its_provider_and_keeps_it(stage: Stage) -> None:
    first = stage.post(OTHER, conversation=5)
    assert (first.destination, first.conversation) == (OTHER, 5)
    stage.begin_post(OTHER, conversation=5)
    stage.never("the second message did not wait", lambda frame: (
        is_posted(frame) and frame.ids != first.ids), 0.05)
    stage.accept(first)
    second = stage.expect("the second one", lambda frame: is_posted(frame) and
                          frame.ids != first.ids)
    stage.accept(second)
    for frame in second, stage.call(conversation=5):
        assert (frame.destination, frame.conversation, name_of(frame)) == \
            (ANN, 5, OTHER_NAME.encode())
        assert order_of(frame).run == order_of(first).run


def check_conversation_moves(stage: Stage, code: int) -> None:
    first = stage.post(OTHER, conversation=5)
    stage.accept(first)
    second = stage.post(OTHER, conversation=5)
    while (moved := second).destination == ANN:
        stage.decline(second, code)
        second = stage.copy_of(second)
    stage.accept(moved, BOB)
    third = stage.post(OTHER, conversation=5)
    assert (moved.destination, third.destination) == (OTHER, BOB)
    assert order_of(third).run != order_of(first).run, "another process needs a new run"


@scenario
def conversation_leaves_a_provider_that_drains(stage: Stage) -> None:
    check_conversation_moves(stage, DRAINING)


@scenario
def conversation_leaves_a_provider_that_lacks_the_name(stage: Stage) -> None:
    check_conversation_moves(stage, UNKNOWN_CAPABILITY)


@scenario
def conversation_stays_at_a_provider_that_is_overloaded(stage: Stage) -> None:
    stage.accept(stage.post(OTHER, conversation=5))
    frame = stage.post(OTHER, conversation=5)
    for _ in range(4):
        stage.decline(frame, OVERLOADED)
        assert (frame := stage.copy_of(frame)).destination == ANN


@scenario
def caller_adds_the_name_for_a_provider_of_a_pattern(stage: Stage) -> None:
    stage.decline(request := stage.call(), UNKNOWN_CAPABILITY)
    named = stage.expect("the name", lambda frame: is_anew(frame) and name_of(frame))
    assert (named.ids, name_of(named)) == (request.ids, OTHER_NAME.encode())


@scenario
def other_refusals_end_a_request_as_not_delivered(stage: Stage) -> None:
    for code in (MALFORMED, UNKNOWN_CAPABILITY):
        stage.check_not_delivered(lambda frame: stage.decline(frame, code))
