# SPDX-License-Identifier: BSD-3-Clause
"""Scenarios with batches, for an agent and for a capability."""
from __future__ import annotations

import struct
from collections.abc import Iterator

from fields import FINAL, TAKEN, TLV_NAME, TRACED_BATCHES, UNAUTHORISED, is_posted, name_of
from frames import PACKED, Frame, read_records
from registry import alone, scenario
from scenarios.receiving import send_fragment
from stage import ANN, OTHER, OTHER_NAME, WORK, WORK_NAME, Stage, address

TLV_TRACE, TLV_LEAD, TO_PROVIDER = 3, 60, 0x80
OWN_IDS = struct.Struct("!HBQQ")
BURST = 700


def ids_in(pack: Frame) -> Iterator[tuple[int, int]]:
    at = 0
    while at < len(pack.data):
        length, _, conversation, message = OWN_IDS.unpack_from(pack.data, at)
        assert length & 0x8000, "a record of a pack for a capability lacks its own ids"
        at += OWN_IDS.size + (length & 0x7fff)
        yield conversation, message


def take_burst(stage: Stage, refusing: bool = False) -> None:
    """ANN is the provider. She must get each message."""
    arrived: set[tuple[int, int]] = set()

    def respond(frame: Frame) -> None:
        if not is_posted(frame):
            return
        if frame.flags & PACKED:
            assert (frame.destination, frame.addressing) == (ANN, TO_PROVIDER), \
                "a pack is not marked for a provider's id"
            assert name_of(frame) == OTHER_NAME.encode(), "a pack lacks the capability's name"
            if refusing:
                stage.error(frame, UNAUTHORISED, FINAL)
                return
        arrived.update(ids_in(frame) if frame.flags & PACKED else [frame.ids])
        stage.report(frame, TAKEN)

    stage.order(f"burst {OTHER_NAME} {BURST}")
    assert (line := stage.line(respond)) == "delivered", f"the adapter printed {line!r}"
    assert len(arrived) == BURST, f"{len(arrived)} of {BURST} messages have come"
    assert not any(frame.destination == OTHER and frame.flags & PACKED for frame in stage.history)


@scenario
def packs_for_a_capability_go_to_the_provider_and_have_the_name(stage: Stage) -> None:
    take_burst(stage)


@scenario
def the_messages_of_a_refused_pack_go_alone(stage: Stage) -> None:
    take_burst(stage, refusing=True)


@scenario
def each_message_of_a_pack_for_a_capability_is_taken_once(stage: Stage) -> None:
    def pack(*numbers: int) -> Frame:
        data = b"".join(OWN_IDS.pack(0x8002, 0, each, each) + b"m%d" % each for each in numbers)
        return stage.say(data, PACKED, addressing=TO_PROVIDER, conversation=numbers[0],
                         message=numbers[0], tlvs=[(TLV_NAME, WORK_NAME.encode())])

    stage.offer()
    lead = stage.say(b"m1", addressing=1, destination=WORK, tlvs=[(TLV_LEAD, b"")])
    assert stage.report_of(lead, TAKEN).frame.flags & PACKED, "the ACK does not allow batches"
    stage.printed("begun m1")
    stage.report_of(pack(3, 4), TAKEN)
    stage.report_of(pack(2, 3, 5), TAKEN)
    stage.report_of(stage.say(b"m4", conversation=4, message=4,
                              tlvs=[(TLV_NAME, WORK_NAME.encode())]), TAKEN)
    stage.printed("begun m3", "begun m4", "begun m2", "begun m5")
    stage.nothing_more_is_printed()


@scenario
def ack_of_a_traced_message_allows_traced_batches(stage: Stage) -> None:
    traceparent = b"\0\0" + bytes(range(1, 17)) + b"\1" + bytes(range(1, 9)) + b"\2\1"
    message = stage.say(b"nothing", tlvs=((TLV_TRACE, traceparent),))
    assert stage.report_of(message, TAKEN).frame.flags & TRACED_BATCHES, "flag 16384 is missing"


@scenario
def batch_is_unpacked(stage: Stage) -> None:
    stage.say(b"\0\6note a\0\6note b" + OWN_IDS.pack(0x8006, 0, 8, 9) + b"note c", PACKED)
    stage.printed("note a", "note b", "note c")


@scenario
def batch_in_fragments_is_unpacked(stage: Stage) -> None:
    records = [struct.pack("!H", 998) + text.ljust(998) for text in (b"note a", b"note b")]
    batch = stage.compose(b"".join(records), PACKED)
    for index in (3, 1, 0, 1, 2):
        send_fragment(stage, batch, index, 4, 500)
    stage.printed("note a", "note b")


@scenario
@alone  # a client that is preempted between two messages does not batch them
def small_messages_share_frames(stage: Stage) -> None:
    arrived: dict[tuple[int, int], int] = {}

    def respond(frame: Frame) -> None:
        if is_posted(frame):
            arrived[frame.ids] = len(read_records(frame))
        stage.accept(frame)

    stage.accept(stage.post())
    stage.forget()
    stage.order(f"burst {address(ANN)} 500")
    assert (line := stage.line(respond)) == "delivered", f"the adapter printed {line!r}"
    assert sum(arrived.values()) == 500
    assert len(arrived) < 200, f"{len(arrived)} frames for 500 messages"
