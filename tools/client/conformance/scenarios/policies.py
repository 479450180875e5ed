# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which a content policy drops or redirects a message."""
from __future__ import annotations

import struct

from fields import (
    CANCEL, FINAL, OVERLOADED, PARTIAL, REFUSED, TAKEN, TLV_NAME, TLV_ORDER, UNAUTHORISED,
    UNKNOWN_CAPABILITY, attempt_of, fragment_of, is_posted, is_probe, order_of, partial_details,
    probe_data)
from frames import PACKED, Frame, read_records
from registry import scenario
from scenarios.receiving import send_fragment
from stage import ANN, EVE, OTHER, Stage, address

REDIRECTED, ALONE = 15, 0x8000
BEGIN_AGAIN = bytes((13, 0))
BURST = 300


def struck(*places: int) -> bytes:
    return struct.pack(f"!BB{len(places)}H", 12, 2 * len(places), *places)


def standing(ms: int) -> bytes:
    return struct.pack("!BBI", 14, 4, ms)


def fragment(stage: Stage, first: Frame, index: int) -> Frame:
    return stage.expect(f"fragment {index}", lambda frame: (
        frame.ids == first.ids and fragment_of(frame) == (index, fragment_of(first)[1])))


def cancellation(stage: Stage, first: Frame) -> None:
    stage.expect("a cancellation for the first receiver", lambda frame: (
        is_probe(frame) and (frame.destination, frame.data) == (ANN, probe_data(CANCEL, first))))


@scenario
def a_verdict_holds_for_the_later_copies_of_a_message(stage: Stage) -> None:
    first = stage.call(ANN)
    stage.copy_of(first)
    stage.error(first, UNAUTHORISED, FINAL)
    stage.printed("not delivered")


@scenario
def a_verdict_holds_for_earlier_copies_only_if_the_policies_are_older(stage: Stage) -> None:
    def outcome(ms: int) -> str:
        stage.error(stage.copy_of(stage.call(ANN)), UNAUTHORISED, FINAL, standing(ms))
        return stage.line()

    assert outcome(0) == "not known"
    # On a slow machine the client may change its router between two copies.
    assert any(outcome(3_600_000) == "not delivered" for _ in range(4))


@scenario
def the_receiver_is_told_to_drop_the_fragments_of_a_dropped_message(stage: Stage) -> None:
    first = stage.call(ANN, size=100_000)
    stage.error(fragment(stage, first, 3), UNAUTHORISED, FINAL)
    stage.printed("not delivered")
    cancellation(stage, first)


@scenario
def struck_records_leave_their_pack_and_the_others_go_on(stage: Stage) -> None:
    """A client need not pack."""
    stage.accept(stage.post())
    stage.forget()
    refused: list[Frame] = []
    arrived: dict[tuple[int, int], Frame] = {}

    def respond(frame: Frame) -> None:
        if not is_posted(frame):
            return
        if not refused and frame.flags & PACKED and len(read_records(frame)) > 3:
            refused.append(frame)
        if refused and (frame.ids, frame.data) == (refused[0].ids, refused[0].data):
            stage.error(frame, UNAUTHORISED, FINAL, struck(0, 2 | ALONE) + standing(3_600_000))
        else:
            arrived[frame.ids] = frame
            stage.report(frame, TAKEN)

    stage.order(f"burst {address(ANN)} {BURST}")
    line = stage.line(respond)
    assert line == ("not delivered" if refused else "delivered"), f"the adapter printed {line!r}"
    while (count := sum(len(read_records(each)) for each in arrived.values())) < \
            BURST - len(refused):
        respond(stage.expect("the other messages", is_posted))
    assert count == BURST - len(refused), f"{count} messages have come"
    for pack in refused:
        ordered = [each for each in arrived.values() if TLV_ORDER in dict(each.tlvs)]
        assert len(ordered) == len(arrived) - 1, "the redirected record has kept its order"
        assert [len(read_records(each)) for each in ordered
                if order_of(each)[:2] == order_of(pack)[:2]] == [len(read_records(pack)) - 2], \
            "the other records have lost their number"


@scenario
def a_redirected_request_leaves_its_order_and_any_agent_may_answer(stage: Stage) -> None:
    for to in ANN, OTHER:
        first = stage.call(to, conversation=5)
        stage.error(first, REDIRECTED)
        again = stage.expect("a copy that follows the redirect", lambda frame: (
            frame.follows and frame.ids == first.ids))
        assert again.destination == to and TLV_ORDER not in dict(again.tlvs)
        stage.report(again, TAKEN, by=EVE)
        stage.finish(again, by=EVE)
        following = stage.call(to, conversation=5)
        assert following.destination == to and not following.follows, "the conversation has moved"
        assert order_of(following).floor == order_of(following).number, "it leaves a gap"
        stage.finish(following)


@scenario
def a_redirected_long_message_is_sent_again_to_the_same_destination(stage: Stage) -> None:
    first = stage.call(ANN, size=60_000)
    count = fragment_of(first)[1]
    stage.error(fragment(stage, first, 9), REDIRECTED)
    arrived: set[int] = set()
    attempt = first
    while len(arrived) < count:
        frame = stage.expect("a fragment that follows the redirect", lambda each: each.follows)
        assert (frame.destination, fragment_of(frame)[1]) == (ANN, count)
        arrived.add(fragment_of(frame)[0])
        attempt = frame if attempt_of(frame) else attempt
        stage.report(first, PARTIAL, partial_details(count, {*range(9)}))  # the first receiver
        stage.report(attempt, PARTIAL, partial_details(count, arrived), by=EVE)
    stage.report(attempt, TAKEN, by=EVE)
    cancellation(stage, first)
    stage.finish(first, by=EVE)


@scenario
def a_long_message_begins_again_with_one_new_count(stage: Stage) -> None:
    first = stage.call(ANN, size=20_000)
    for frame in [fragment(stage, first, index) for index in range(3, 13)]:
        stage.error(frame, OVERLOADED, data=BEGIN_AGAIN)
    stage.catch_up()
    again = stage.expect("another count", lambda frame: (
        frame.ids == first.ids and fragment_of(frame)[1] != fragment_of(first)[1]))
    assert fragment_of(again)[0] == 0, "it does not begin with the first fragment"
    count = fragment_of(again)[1]
    stage.report(again, PARTIAL, partial_details(count, {0}))
    fragment(stage, again, count - 1)
    stage.finish(first)


@scenario
def a_fragment_for_another_capability_completes_no_message(stage: Stage) -> None:
    stage.offer()
    stage.offer("conformance/other")
    whole = stage.job(b"a" * 1_500)
    send_fragment(stage, whole, 0, 2)
    stage.report_of(whole, PARTIAL)
    send_fragment(stage, whole._replace(destination=OTHER), 1, 2)
    assert stage.report_of(whole).state == PARTIAL
    stage.nothing_more_is_printed()


@scenario
def a_name_counts_only_if_it_belongs_to_the_destination(stage: Stage) -> None:
    stage.offer("conformance/w*")
    request = stage.send(stage.job(b"a")._replace(tlvs=((TLV_NAME, b"conformance/well"),)))
    report = stage.report_of(request)
    assert (report.state, report.details) == (REFUSED, bytes((UNKNOWN_CAPABILITY,))), report[1:4]
