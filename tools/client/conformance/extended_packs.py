# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios with packs for a capability. A client need neither send nor take them."""
from __future__ import annotations

import struct
from collections.abc import Iterator

from fields import (
    EXTENDED, FINAL, RECORD, TAKEN, TLV_NAME, UNAUTHORISED, attempt_of, is_posted, name_of)
from frames import PACKED, Frame
from harness import MESSAGE, REPORT
from registry import extended
from stage import ANN, INCARNATION, OTHER, OTHER_NAME, WORK, WORK_NAME, Stage

TLV_LEAD, TO_PROVIDER = 60, 0x80
OWN_IDS = struct.Struct("!HBQQ")
BURST = 700


def ids_in(pack: Frame) -> Iterator[tuple[int, int]]:
    at = 0
    while at < len(pack.data):
        length, _, conversation, message = OWN_IDS.unpack_from(pack.data, at)
        assert length & 0x8000, "a record of a pack for a capability lacks its own ids"
        at += OWN_IDS.size + (length & 0x7fff)
        yield conversation, message


def take_burst(stage: Stage, flags: int, refusing: bool = False) -> None:
    """ANN is the provider, and her reports have these flags. She must get each message."""
    arrived: set[tuple[int, int]] = set()

    def respond(frame: Frame) -> None:
        if not is_posted(frame):
            return
        if frame.flags & PACKED:
            assert flags & PACKED, "a pack goes to a provider that has not said that it takes them"
            assert (frame.destination, frame.addressing) == (ANN, TO_PROVIDER), \
                "a pack is not marked for a provider's id"
            assert name_of(frame) == OTHER_NAME.encode(), "a pack lacks the capability's name"
            if refusing:
                stage.error(frame, UNAUTHORISED, FINAL)
                return
        arrived.update(ids_in(frame) if frame.flags & PACKED else [frame.ids])
        stage.send(Frame(MESSAGE, 0, 0, EXTENDED | REPORT | flags, frame.source, ANN, INCARNATION,
                         data=RECORD.pack(*frame.ids, TAKEN, attempt_of(frame), 0, 0)))

    stage.order(f"burst {OTHER_NAME} {BURST}")
    assert (line := stage.line(respond)) == "delivered", f"the adapter printed {line!r}"
    assert len(arrived) == BURST, f"{len(arrived)} of {BURST} messages have come"
    assert not any(frame.destination == OTHER and frame.flags & PACKED for frame in stage.history)


@extended
def a_provider_gets_no_packs_unless_its_reports_allow_them(stage: Stage) -> None:
    take_burst(stage, 0)


@extended
def packs_for_a_capability_go_to_the_provider_and_have_the_name(stage: Stage) -> None:
    take_burst(stage, PACKED)


@extended
def the_messages_of_a_refused_pack_go_alone(stage: Stage) -> None:
    take_burst(stage, PACKED, refusing=True)


@extended
def each_message_of_a_pack_for_a_capability_is_taken_once(stage: Stage) -> None:
    def pack(*numbers: int) -> Frame:
        data = b"".join(OWN_IDS.pack(0x8002, 0, each, each) + b"m%d" % each for each in numbers)
        return stage.say(data, PACKED, addressing=TO_PROVIDER, conversation=numbers[0],
                         message=numbers[0], tlvs=[(TLV_NAME, WORK_NAME.encode())])

    stage.offer()
    lead = stage.say(b"m1", addressing=1, destination=WORK, tlvs=[(TLV_LEAD, b"")])
    takes_packs = stage.report_of(lead, TAKEN).frame.flags & PACKED
    stage.printed("begun m1")
    if takes_packs:
        stage.report_of(pack(3, 4), TAKEN)
        stage.report_of(pack(2, 3, 5), TAKEN)
        stage.report_of(stage.say(b"m4", conversation=4, message=4,
                                  tlvs=[(TLV_NAME, WORK_NAME.encode())]), TAKEN)
        stage.printed("begun m3", "begun m4", "begun m2", "begun m5")
    stage.nothing_more_is_printed()
