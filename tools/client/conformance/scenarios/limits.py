# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios that reach the client's limits: fragments ahead, held messages, parts and headers."""
from __future__ import annotations

import struct
import time

from fields import (
    HEADERS, HELD, OVERLOADED, PARTIAL, REFUSED, TAKEN, TOO_LARGE, fragment_of, order_tlv,
    with_attempt, with_headers)
from frames import Frame
from registry import scenario
from scenarios.calling import open_stream, send_part
from scenarios.receiving import send_fragment
from stage import ANN, PATIENCE, Stage

MIB = 2**20
JUMBO = 8_192  # bytes in a frame, so that few frames reach a limit


def fill_room(stage: Stage) -> list[Frame]:
    """Begins six messages of 10 MB. They leave no room for a seventh, and each has another
    sender, so none is above its share."""
    return [send_fragment(stage, stage.compose(b"", source=bytes((number,)) + ANN[1:]), 0, 10_000)
            for number in range(1, 7)]


@scenario
def limit_of_8000_fragments_beyond_a_missing_one(stage: Stage) -> None:
    frame = stage.post(ANN, 10 * MIB)
    while fragment_of(frame)[1] < 8_100:  # only short datagrams make so many fragments
        if not fragment_of(frame)[0]:
            stage.error(frame, TOO_LARGE)
        frame = stage.copy_of(frame)
    first, count = frame, fragment_of(frame)[1]
    bits, idle = 1, 0  # a set of so many fragments would make each report slow
    while idle < 10:  # reports in a row after which nothing new came
        frames = [stage.copy_of(first)]
        stage.catch_up()
        frames += [frame for frame in stage.frames if frame.ids == first.ids]
        stage.frames.clear()
        new = {index for index, of in map(fragment_of, frames)
               if of == count and index != 1 and not bits >> index & 1}
        assert max(new, default=0) <= 8_001, f"fragment {max(new)} was sent while 1 is missing"
        bits |= sum(1 << index for index in new)
        idle = 0 if new else idle + 1
        stage.report(with_attempt(first, 0), PARTIAL, struct.pack("!HH", count, 1) +
                     bits.to_bytes((bits.bit_length() + 7) // 8, "little"))
    stage.report(with_attempt(first, 0), PARTIAL, struct.pack("!HH", count, bits.bit_length()))
    stage.expect("a further fragment", lambda frame: fragment_of(frame)[0] >= bits.bit_length())


@scenario
def limit_of_32_mib_for_held_messages(stage: Stage) -> None:
    def send(number: int) -> Frame:
        return stage.say(b"nothing".ljust(JUMBO), tlvs=(order_tlv(7, number, 0),))

    held = 0
    while True:
        batch = [send(held + 1 + step) for step in range(8)]
        refusals = [report for report in map(stage.report_of, batch) if report.state != HELD]
        held += len(batch) - len(refusals)
        assert held * JUMBO <= 32 * MIB, "more than 32 MiB are held"
        if refusals:
            break
    assert (refusals[0].state, refusals[0].details) == (REFUSED, bytes((OVERLOADED,)))
    assert held * JUMBO > 24 * MIB, f"only {held * JUMBO} bytes are held"  # it may count its own
    assert stage.report_of(send(0)).state == TAKEN, "the held ones keep out the one they wait for"


@scenario
def limit_of_1_mib_for_the_parts_at_a_caller(stage: Stage) -> None:
    request = open_stream(stage, 1_000)
    for number in range(1, 200):
        if (report := stage.report_of(send_part(stage, request, number, JUMBO))).state != TAKEN:
            break
    assert (report.state, report.details) == (REFUSED, bytes((OVERLOADED,))), report[1:4]
    assert number == MIB // JUMBO + 1, f"part {number} was refused"


@scenario
def limit_of_16384_bytes_for_headers_can_be_used(stage: Stage) -> None:
    stage.offer()
    payload = with_headers(b"a".ljust(614), b"v" * (16_384 - len(b"key\0\0")))
    request = stage.job(payload, HEADERS)
    for index in range(len(payload) // 1_000):
        send_fragment(stage, request, index, len(payload) // 1_000)
    first = stage.answer_to(request)
    assert first.flags & HEADERS and stage.collect(first) == payload


@scenario
def limit_of_2_s_for_the_room_of_a_silent_message(stage: Stage) -> None:
    began = time.time()
    fill_room(stage)
    message = stage.compose(b"")
    while (report := stage.report_of(send_fragment(stage, message, 0, 10_000))).state != PARTIAL:
        assert time.time() < began + PATIENCE, "silent messages keep their room"
        stage.pause(0.1)
    assert (took := stage.time_of(report.frame) - began) > 1.95, f"it was taken after {took:.2f} s"
