# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which routers refuse the client's messages, or do not answer its requests."""
from __future__ import annotations

from collections.abc import Callable

from fields import (
    ACKNOWLEDGE, DRAINING, FINAL, HEARTBEAT, HOP_LIMIT, ID_TAKEN, LIFETIME, MESSAGE, NO_PROVIDER,
    OVERLOADED, PARTIAL, RATE_LIMITED, REGISTER, SHUTS_DOWN, TOO_LARGE, UNAUTHORISED, UNKNOWN_AGENT,
    UNKNOWN_CAPABILITY, UNREACHABLE, UNSETTLED, attempt_of, fragment_of, is_posted, is_request,
    name_of, partial_details)
from frames import Frame, read_records
from harness import router_ack
from registry import alone, scenario
from stage import ANN, BOB, LONG_MS, OTHER, OTHER_NAME, Stage


def check_refused(stage: Stage, code: int, flags: int = 0, to: bytes = ANN,
                  ms: int = LONG_MS) -> float:
    return stage.check_not_delivered(lambda frame: stage.error(frame, code, flags), to, ms)


def check_backoff(stage: Stage, refuse: Callable[[Frame], None]) -> None:
    copies = [stage.call(ANN)]
    for _ in range(8):
        refuse(copies[-1])
        copies.append(stage.copy_of(copies[0]))
    # The waits are 10, 20, ... 320, 500 and 500 ms, less a quarter. Late refusals shorten them.
    took = stage.time_of(copies[-1]) - stage.time_of(copies[0])
    assert took > 0.4, f"eight repetitions in {took:.3f} s"
    stage.finish(copies[0])


@scenario
def overloaded_router_is_tried_with_backoff(stage: Stage) -> None:
    check_backoff(stage, lambda frame: stage.error(frame, OVERLOADED))


@scenario
def overloaded_receiver_is_tried_with_backoff(stage: Stage) -> None:
    check_backoff(stage, lambda frame: stage.decline(frame, OVERLOADED))


@scenario
def passing_errors_do_not_end_a_request(stage: Stage) -> None:
    for code in (LIFETIME, UNAUTHORISED, RATE_LIMITED, DRAINING):
        stage.error(request := stage.call(ANN), code)
        stage.forget()
        stage.finish(stage.copy_of(request))


@scenario
def final_and_other_errors_end_a_request(stage: Stage) -> None:
    check_refused(stage, UNAUTHORISED, FINAL)
    check_refused(stage, HOP_LIMIT)


@scenario
@alone  # the client retries for only 150 ms
def missing_destination_is_tried_again_and_not_delivered(stage: Stage) -> None:
    check_refused(stage, UNKNOWN_AGENT)
    assert sum(is_request(frame) for frame in stage.history) > 1, "it was not tried again"
    for code in (UNKNOWN_CAPABILITY, NO_PROVIDER):
        check_refused(stage, code, to=OTHER)


@scenario
def unreachable_destination_is_tried_until_the_deadline(stage: Stage) -> None:
    assert check_refused(stage, UNKNOWN_AGENT, UNREACHABLE, ms=700) > 0.69, "it ended early"


@scenario
def unsettled_router_is_tried_until_the_deadline(stage: Stage) -> None:
    assert check_refused(stage, UNKNOWN_AGENT, UNSETTLED, ms=700) > 0.69, "it ended early"


@scenario
def request_that_is_refused_until_the_deadline_is_not_delivered(stage: Stage) -> None:
    stage.check_not_delivered(lambda frame: stage.decline(frame, OVERLOADED), ms=500)
    check_refused(stage, RATE_LIMITED, ms=500)


@scenario
def copy_that_nobody_refused_makes_the_outcome_not_known(stage: Stage) -> None:
    for to, code, flags in (ANN, UNKNOWN_AGENT, 0), (BOB, UNAUTHORISED, FINAL):
        stage.forget()
        stage.call(to, ms=3_000)

        def refuse_twice(frame: Frame) -> None:  # a count of errors would not tell the attempts
            stage.error(frame, code, flags)
            stage.error(frame, code, flags)

        assert stage.line(refuse_twice) == "not known", code


@scenario
def message_with_an_unsent_fragment_is_not_delivered(stage: Stage) -> None:
    stage.call(ANN, size=500_000, ms=500)
    stage.printed("not delivered")


@scenario
def one_message_is_repeated_for_an_unreachable_destination(stage: Stage) -> None:
    firsts = [stage.post(conversation=number) for number in (1, 2, 3)]
    stage.catch_up()
    for frame in (*firsts, *filter(is_posted, stage.frames)):
        stage.error(frame, UNKNOWN_AGENT, UNREACHABLE)
    stage.forget()
    repeated = set()
    for _ in range(4):
        stage.error(frame := stage.expect("a copy", is_posted), UNKNOWN_AGENT, UNREACHABLE)
        repeated.add(frame.ids)
    assert len(repeated) == 1, f"{len(repeated)} messages were repeated"
    stage.order("flush")
    assert stage.line(stage.accept) == "delivered"


@scenario
def too_large_divides_for_1232_bytes(stage: Stage) -> None:
    stage.error(whole := stage.call(ANN, size=1_300), TOO_LARGE)
    assert fragment_of(whole) == (0, 1)
    first = stage.expect("the first fragment", lambda frame: fragment_of(frame) == (0, 2))
    stage.report(first, PARTIAL, partial_details(2, {0}))
    frames = first, stage.expect("the second one", lambda frame: fragment_of(frame) == (1, 2))
    assert max(len(frame.datagram) for frame in frames) <= 1_232
    assert b"".join(frame.data for frame in frames) == whole.data and attempt_of(first) > 1


@scenario
def too_large_does_not_stop_the_message_that_is_repeated_for_all(stage: Stage) -> None:
    stage.error(whole := stage.call(ANN, size=1_300), UNKNOWN_AGENT, UNREACHABLE)
    stage.forget()
    stage.error(stage.copy_of(whole), TOO_LARGE)
    first = stage.expect("the first fragment", lambda frame: fragment_of(frame) == (0, 2))
    stage.report(first, PARTIAL, partial_details(2, {0}))
    stage.expect("the second one", lambda frame: fragment_of(frame) == (1, 2))


@scenario
def message_that_is_sent_once_has_the_name(stage: Stage) -> None:
    stage.order(f"once {OTHER_NAME}")
    frame = stage.expect("the message", lambda frame: frame.type == MESSAGE)
    assert name_of(frame) == OTHER_NAME.encode() and not frame.flags & ACKNOWLEDGE


def unanswered_heartbeat(stage: Stage) -> Frame:
    stage.forget()
    stage.silent = True
    return stage.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT)


@scenario
def error_with_the_flag_taken_ends_the_client(stage: Stage) -> None:
    stage.error(unanswered_heartbeat(stage), UNAUTHORISED, ID_TAKEN)  # without a text
    stage.printed("ended")
    assert not any(frame.type == REGISTER for frame in stage.frames), "it registered again"


@scenario
def registration_backs_off_while_all_routers_are_silent(stage: Stage) -> None:
    unanswered_heartbeat(stage)
    registers = [stage.expect("a registration", lambda frame: frame.type == REGISTER)
                 for _ in range(12)]
    routers = [stage.router_of(frame) for frame in registers]
    assert routers[0] == 1 and sorted(routers[-4:]) == [0, 0, 1, 1], routers
    waits = [stage.time_of(b) - stage.time_of(a) for a, b in zip(registers, registers[1:])]
    assert min(waits[-2:]) > 1.4 * min(waits), [round(wait, 2) for wait in waits]


@scenario
def order_holds_across_a_change_of_routers(stage: Stage) -> None:
    message = stage.post()
    heartbeat = unanswered_heartbeat(stage)
    stage.send(router_ack(heartbeat, told=SHUTS_DOWN))
    stage.silent = False
    copy = stage.expect("a copy at the other router", lambda frame: (
        frame.ids == message.ids and stage.router_of(frame) != stage.router_of(heartbeat)))
    assert copy.tlvs == message.tlvs


def check_late_errors(stage: Stage, code: int, is_corrected: Callable[[Frame], object]) -> None:
    """The router refuses a whole window, and all errors but one arrive after the correction."""
    first = stage.call(size=60_000)
    others = [stage.expect(f"fragment {index}", lambda frame: fragment_of(frame)[0] == index)
              for index in range(1, 32)]
    stage.error(first, code)
    again = stage.expect("the corrected first fragment", lambda frame: (
        is_request(frame) and attempt_of(frame) > 1 and is_corrected(frame)))
    for frame in others:
        stage.error(frame, code)
    assert len(stage.collect(again)) == 60_000
    stage.finish(again)


@scenario
def late_errors_do_not_end_a_message_that_has_got_its_name(stage: Stage) -> None:
    check_late_errors(stage, UNKNOWN_CAPABILITY, name_of)


@scenario
def late_errors_do_not_end_a_message_that_was_refragmented(stage: Stage) -> None:
    check_late_errors(stage, TOO_LARGE, lambda frame: len(frame.datagram) <= 1_232)


@scenario
def unknown_capability_gets_the_name_and_then_its_code_is_reported(stage: Stage) -> None:
    stage.order("request conformance/none 10")
    requests = []
    while is_request(frame := stage.expect("the outcome", lambda frame: (
            is_request(frame) or is_posted(frame)))):
        requests.append(frame)
        stage.error(frame, UNKNOWN_CAPABILITY)
    assert read_records(frame) == [b"error 2"], frame.data
    assert (requests[-1].ids, name_of(requests[-1])) == (requests[0].ids, b"conformance/none")
