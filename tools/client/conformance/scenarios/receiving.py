# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios in which the client receives messages: reports, order, probes and fragments."""
from __future__ import annotations

import struct

from fields import (
    ASK, ATTEMPT, DEREGISTER, DRAINING, EXTENDED, FRAGMENT, HELD, INFORM, NOT_SEEN, OVERLOADED,
    PARTIAL, PROBE, REFUSED, REPEATED, REPORT, TAKEN, TLV_FRAGMENT, TLV_NAME, TOO_LARGE,
    UNKNOWN_CAPABILITY, WANT_ERROR, order_tlv, partial_details, with_attempt)
from frames import PACKED, Frame
from harness import ECHO
from registry import scenario
from stage import BOB, WORK_NAME, Stage

NAMED = ((TLV_NAME, WORK_NAME.encode()),)


def numbered(stage: Stage, number: int, floor: int, run: int = 7, conversation: int = 88) -> Frame:
    return stage.say(b"note %d" % number, tlvs=(order_tlv(run, number, floor),),
                     conversation=conversation)


def send_fragment(stage: Stage, whole: Frame, index: int, count: int, size: int = 1_000) -> Frame:
    flags = whole.flags & ~(ATTEMPT | WANT_ERROR) if index else whole.flags
    return stage.send(whole._replace(
        flags=flags | FRAGMENT, data=whole.data[index * size:][:size].ljust(size),
        tlvs=((TLV_FRAGMENT, struct.pack("!HH", index, count)), *whole.tlvs)))


def to_id(stage: Stage, request: Frame) -> Frame:
    """A request as it goes to a provider that is known."""
    return request._replace(addressing=0, destination=stage.bench.agent, tlvs=NAMED)


@scenario
def each_copy_is_reported_with_its_attempt_and_taken_once(stage: Stage) -> None:
    message = stage.compose(b"note once")
    incarnations = set()
    for attempt in (1, 2, 7):
        report = stage.report_of(stage.send(with_attempt(message, attempt)))
        assert report[1:4] == (TAKEN, attempt, b""), report[1:4]
        incarnations.add(report.frame.conversation)
    assert len(incarnations) == 1 and 0 < incarnations.pop() < 2**32, "the incarnation is wrong"
    stage.printed("note once")
    stage.nothing_more_is_printed()


@scenario
def message_is_identified_by_source_conversation_and_id(stage: Stage) -> None:
    first = stage.say(b"note 1")
    stage.send(first._replace(source=BOB, data=b"note 2"))
    stage.send(first._replace(conversation=89, data=b"note 3"))
    stage.printed("note 1", "note 2", "note 3")


@scenario
def reports_leave_before_the_deregistration(stage: Stage) -> None:
    end = stage.say(b"end")
    stage.expect("a deregistration", lambda frame: frame.type == DEREGISTER)
    assert end.ids in [report.ids for report in stage.reports]


@scenario
def closing_client_delivers_its_messages_and_refuses_new_ones(stage: Stage) -> None:
    message = stage.post(BOB)
    stage.order("end")
    for _ in range(100):
        if (report := stage.report_of(stage.say(b"note late"))).state != TAKEN:
            break
        stage.pause(0.01)
    assert (report.state, report.details) == (REFUSED, bytes((DRAINING,))), report[1:4]
    assert not any(frame.type == DEREGISTER for frame in stage.frames), "a message is still open"
    stage.accept(message, BOB)
    stage.expect("a deregistration", lambda frame: frame.type == DEREGISTER)


@scenario
def early_messages_are_held_until_their_turn(stage: Stage) -> None:
    for number in (6, 5):
        assert stage.report_of(numbered(stage, number, 4)).state == HELD
    stage.nothing_more_is_printed()
    report = stage.report_of(numbered(stage, 4, 4), TAKEN)
    stage.printed("note 4", "note 5", "note 6")
    details = [report.details, *(other.details for other in stage.reports)]
    if struct.pack("!II", 7, 7) not in details:
        stage.take("run 7 and its next number 7", stage.reports,
                   lambda other: other.details == struct.pack("!II", 7, 7))


@scenario
def floor_closes_a_gap_and_late_messages_are_dropped(stage: Stage) -> None:
    numbered(stage, 1, 1)
    stage.report_of(numbered(stage, 3, 2), HELD)
    numbered(stage, 4, 3)
    stage.printed("note 1", "note 3", "note 4")
    numbered(stage, 2, 2)
    stage.nothing_more_is_printed()


@scenario
def numbers_wrap_around(stage: Stage) -> None:
    last = 2**32 - 1
    stage.report_of(numbered(stage, 0, last), HELD)
    numbered(stage, last, last)
    stage.printed(f"note {last}", "note 0")


@scenario
def new_run_begins_at_its_floor(stage: Stage) -> None:
    numbered(stage, 50, 50)
    assert stage.report_of(numbered(stage, 3, 3, run=8)).details == struct.pack("!II", 8, 4)
    stage.printed("note 50", "note 3")


@scenario
def conversations_do_not_wait_for_each_other(stage: Stage) -> None:
    stage.report_of(numbered(stage, 2, 1), HELD)
    numbered(stage, 9, 9, run=8, conversation=89)
    stage.printed("note 9")


@scenario
def pack_has_one_number_in_its_order(stage: Stage) -> None:
    stage.say(b"\0\6note a\0\6note b", PACKED, tlvs=(order_tlv(7, 1, 1),))
    stage.message += 1
    numbered(stage, 2, 1)
    stage.printed("note a", "note b", "note 2")


@scenario
def short_message_does_not_pass_a_long_one(stage: Stage) -> None:
    long = stage.compose(b"note long", tlvs=(order_tlv(7, 1, 1),))
    send_fragment(stage, long, 0, 2)
    stage.report_of(numbered(stage, 2, 1), HELD)
    send_fragment(stage, long, 1, 2)
    stage.printed("note long", "note 2")


@scenario
def partial_report_has_a_bit_for_each_fragment(stage: Stage) -> None:
    message, arrived = stage.compose(b"note whole"), {*range(10), 11, 12, 17}
    for index in sorted(arrived):
        send_fragment(stage, message, index, 20)
    stage.take("the bits of the fragments", stage.reports, lambda report: (
        report.state == PARTIAL and report.details.rstrip(b"\0") == partial_details(20, arrived)))
    for index in set(range(20)) - arrived:
        send_fragment(stage, message, index, 20)
    stage.report_of(message, TAKEN)
    stage.printed("note whole")


@scenario
def message_over_10_mib_is_refused(stage: Stage) -> None:
    report = stage.report_of(send_fragment(stage, stage.compose(b""), 0, 11_000))
    assert (report.state, report.details) == (REFUSED, bytes((TOO_LARGE,))), report[1:4]


@scenario
def room_is_reserved_for_whole_messages(stage: Stage) -> None:
    firsts = [send_fragment(stage, stage.compose(b""), 0, 10_000) for _ in range(7)]
    reports = [stage.report_of(first) for first in firsts]
    assert [report.state for report in reports] == [PARTIAL] * 6 + [REFUSED]
    assert reports[-1].details == bytes((OVERLOADED,))
    rest = send_fragment(stage, stage.compose(b""), 0, 7_090)  # leaves less than 32 fragments
    stage.report_of(rest)
    short = stage.compose(b"note short")
    for index in range(32):
        send_fragment(stage, short, index, 32)
    stage.printed("note short")


@scenario
def early_messages_get_half_of_the_room(stage: Stage) -> None:
    firsts = [send_fragment(stage, stage.compose(b"", tlvs=(order_tlv(7, number, 1),)), 0, 10_000)
              for number in (2, 3, 4, 5, 1)]
    states = [stage.report_of(first).state for first in firsts]
    assert states == [PARTIAL] * 3 + [REFUSED, PARTIAL], states


@scenario
def ping_is_reported_and_hidden_from_the_program(stage: Stage) -> None:
    stage.offer()
    assert stage.report_of(stage.say(b"", PROBE, performative=INFORM)).state == TAKEN
    finder = stage.send(stage.job(b"", PROBE)._replace(performative=INFORM))
    assert stage.report_of(finder).state == TAKEN
    stage.nothing_more_is_printed()


@scenario
def repeated_request_is_not_seen_and_then_taken_only_by_id(stage: Stage) -> None:
    stage.offer()
    request = stage.job(b"a")
    report = stage.report_of(stage.send(with_attempt(request, 2, REPEATED)))
    assert (report.state, report.attempt, len(report.details)) == (NOT_SEEN, 2, 4), report[1:4]
    assert stage.report_of(stage.send(request)).state == NOT_SEEN, "the late first copy was kept"
    stage.nothing_more_is_printed()
    stage.send(with_attempt(to_id(stage, request), 3))
    stage.printed("begun a")


@scenario
def not_seen_tells_the_age_of_the_registration(stage: Stage) -> None:
    def age_ms() -> int:
        report = stage.report_of(stage.send(stage.job(b"a", REPEATED)), NOT_SEEN)
        return int.from_bytes(report.details, "big")

    stage.offer()
    stage.pause(1.0)
    assert 900 <= (before := age_ms()) < 60_000, f"{before} ms after a second"
    stage.offer("conformance/more")
    assert age_ms() < before, "the registration has changed"


@scenario
def repeated_request_is_reported_by_the_provider_that_has_it(stage: Stage) -> None:
    stage.offer()
    request = stage.send(stage.job(b"keep"))
    stage.printed("begun keep")
    assert stage.report_of(request).state == TAKEN
    report = stage.report_of(stage.send(with_attempt(request, 2, REPEATED)))
    assert (report.state, report.attempt) == (TAKEN, 2), report[1:4]
    stage.probe(ASK, request)
    assert stage.report_of(request).state == TAKEN


@scenario
def question_for_an_unknown_request_bars_its_late_copy(stage: Stage) -> None:
    stage.offer()
    request = stage.job(b"a")
    stage.report_of(stage.probe(ASK, request))
    assert stage.report_of(stage.send(request)).state == NOT_SEEN
    stage.nothing_more_is_printed()
    stage.send(with_attempt(to_id(stage, request), 2))
    stage.printed("begun a")


@scenario
def withdrawn_offer_is_refused_as_draining(stage: Stage) -> None:
    stage.offer()
    stage.order(f"withdraw {WORK_NAME}")
    stage.printed("changed")
    report = stage.report_of(stage.send(to_id(stage, stage.job(b"a"))))
    assert report.state == REFUSED and report.details[0] in (DRAINING, UNKNOWN_CAPABILITY)
    request = stage.send(stage.job(b"b"))
    stage.nothing_more_is_printed()
    report = stage.report_of(request)
    assert (report.state, report.details) == (REFUSED, bytes((DRAINING,))), report[1:4]


@scenario
def name_that_is_not_offered_is_refused(stage: Stage) -> None:
    report = stage.report_of(stage.send(to_id(stage, stage.job(b"a"))))
    assert (report.state, report.details) == (REFUSED, bytes((UNKNOWN_CAPABILITY,))), report[1:4]


@scenario
def provider_of_a_pattern_asks_for_the_name(stage: Stage) -> None:
    stage.offer("conformance/w*")
    request = stage.send(stage.job(b"a"))
    report = stage.report_of(request)
    assert (report.state, report.details) == (REFUSED, bytes((UNKNOWN_CAPABILITY,))), report[1:4]
    stage.send(with_attempt(request, 2)._replace(tlvs=NAMED))
    stage.printed("begun a")


@scenario
def fragments_are_reassembled_in_any_order(stage: Stage) -> None:
    data = bytes(index * 7 % 251 for index in range(20_000))
    request = stage.job(data)._replace(destination=ECHO)
    for index in (0, *range(19, 3, -1), 2, 1, 3):
        send_fragment(stage, request, index, 20)
    assert stage.collect(stage.answer_to(request)) == data


@scenario
def garbage_is_ignored(stage: Stage) -> None:
    good = stage.compose(b"note bad")
    whole = good.encode()
    flagged = [good._replace(flags=EXTENDED | flag).encode() for flag in (FRAGMENT, REPORT, PACKED)]
    for datagram in (b"", b"x", whole[:63], whole + b"x", b"\0" + whole[1:], *flagged):
        stage.bench.router.sendto(datagram, stage.bench.client)
    stage.nothing_more_is_printed()
