# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios with routers and senders that do not set the flag extended."""
from __future__ import annotations

from extended_limits import fill_room
from extended_providers import begin_search, in_hand, is_anew, ping
from extended_receiving import send_fragment
from fields import PARTIAL, UNKNOWN_AGENT, is_probe
from frames import read_reports
from harness import ACKNOWLEDGE, REPORT
from registry import extended
from stage import ANN, BASIC, BOB, Stage


@extended
def basic_router_error_ends_a_request_that_cannot_have_arrived(stage: Stage) -> None:
    stage.check_not_delivered(lambda frame: stage.bench.refuse(frame, UNKNOWN_AGENT))


@extended
def basic_router_error_does_not_take_a_request_from_its_provider(stage: Stage) -> None:
    request = in_hand(stage)
    for _ in range(6):
        stage.bench.refuse(ping(stage), UNKNOWN_AGENT)
    stage.never("the request was repeated", is_anew, 0.1)
    stage.finish(request)


@extended
def basic_router_error_makes_a_provider_gone_in_a_search(stage: Stage) -> None:
    request, query = begin_search(stage)
    stage.list_providers(query, ANN, BOB, flags=0)
    while (frame := stage.expect("the request", lambda frame: (
            is_probe(frame) or is_anew(frame)))).destination == ANN:
        stage.bench.refuse(frame, UNKNOWN_AGENT)
    assert (frame.ids, frame.destination) == (request.ids, BOB)


@extended
def basic_sender_gets_no_report_from_a_receiver_without_room(stage: Stage) -> None:
    firsts = fill_room(stage)
    long = send_fragment(stage, stage.compose(b"", source=BASIC)._replace(flags=ACKNOWLEDGE),
                         0, 10_000)
    assert [stage.report_of(first).state for first in firsts] == [PARTIAL] * len(firsts)
    short = stage.send(stage.compose(b"nothing", source=BASIC)._replace(flags=ACKNOWLEDGE))
    frame = stage.expect("a report", lambda frame: frame.destination == BASIC)
    assert frame.flags == REPORT, "the report is not basic"
    assert [ids for ids, *_ in read_reports(frame)] == [short.ids], "the long one was reported"
    stage.never("the long one was reported", lambda frame: frame.destination == BASIC and any(
        ids == long.ids for ids, *_ in read_reports(frame)), 0.1)
