# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios with an agent that exchanges raw frames, which have no flag from 16 up."""
from __future__ import annotations

from fields import ACKNOWLEDGE, EXTENDED, INFORM, MESSAGE, REQUEST, WANT_ERROR
from frames import PACKED, Frame
from harness import ECHO
from registry import scenario
from scenarios.receiving import send_fragment
from stage import ANN, OTHER, Stage


def raw(stage: Stage, data: bytes, flags: int = 0) -> Frame:
    """A message from ANN that has only these flags. It is not sent yet."""
    return stage.compose(data)._replace(flags=flags)


def check_no_ack(stage: Stage) -> None:
    stage.catch_up()
    stage.pause(0.05)  # ACKs are delayed by up to 5 ms
    assert all(frame.destination != ANN for frame in stage.acks), "the client has sent an ACK"


@scenario
def raw_message_is_delivered_without_an_ack(stage: Stage) -> None:
    stage.send(raw(stage, b"note raw", WANT_ERROR))
    stage.printed("note raw")
    check_no_ack(stage)


@scenario
def raw_request_is_answered(stage: Stage) -> None:
    request = raw(stage, b"abc")._replace(performative=REQUEST, addressing=1, destination=ECHO)
    answer = stage.answer_to(stage.send(request))
    assert (answer.performative, answer.destination, answer.data) == (INFORM, ANN, b"abc")


@scenario
def raw_reply_ends_a_call_and_its_conversation_stays_at_the_capability(stage: Stage) -> None:
    for _ in range(2):
        request = stage.call(conversation=5)
        assert request.destination == OTHER
        stage.send(Frame(MESSAGE, INFORM, 0, 0, request.source, ANN, *request.ids, data=b"raw"))
        stage.printed("answer raw")


@scenario
def raw_frame_with_a_flag_from_16_up_is_ignored(stage: Stage) -> None:
    """Routers drop such a frame, because a policy would read it differently from its receiver."""
    for flag in (1 << bit for bit in range(4, 16) if 1 << bit != EXTENDED):
        stage.send(raw(stage, b"note flag%d" % flag, flag))
    stage.send(raw(stage, b"\0\12note batch", PACKED | ACKNOWLEDGE))
    fragments = raw(stage, b"note fragments", ACKNOWLEDGE)
    for index in range(2):
        send_fragment(stage, fragments, index, 2)
    stage.nothing_more_is_printed()
    check_no_ack(stage)
