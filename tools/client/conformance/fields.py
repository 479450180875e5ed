# SPDX-License-Identifier: BSD-3-Clause
"""The flags, TLVs and ACK entries of frames, by routing/agent-protocol.md."""
from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import NamedTuple

from frames import Frame

MESSAGE, REGISTER, HEARTBEAT, DEREGISTER, ACK, ERROR, COOKIE = 1, 16, 17, 18, 21, 22, 24
QUERY, QUERY_REPLY = 19, 20
FAILURE, INFORM, REQUEST = 0x07, 0x08, 0x13
WANT_ERROR, FRAGMENT, ACKNOWLEDGE, REPORT = 1, 16, 64, 128
EXTENDED, REPEATED, PROBE, HEADERS, ATTEMPT, PART = 256, 512, 1_024, 2_048, 0x7000, 32_768
UNREACHABLE, UNSETTLED, ID_TAKEN, FINAL = 512, 1_024, 2_048, 32_768  # flags of errors
OFFERS_SHARING, ACCEPTS_PADDING, NEW_SOCKET = 512, 2_048, 32_768  # flags of requests to a router
TRACED_BATCHES = 16_384  # a flag of ACK frames
TAKEN, HELD, PARTIAL, REFUSED, NOT_SEEN, READY = range(1, 7)
UNKNOWN_AGENT, UNKNOWN_CAPABILITY, NO_PROVIDER, HOP_LIMIT, LIFETIME, MALFORMED = range(1, 7)
UNAUTHORISED, RATE_LIMITED, DRAINING, OVERLOADED, TOO_LARGE = range(7, 12)
SUPERSEDED, CONFLICT = 13, 14
TLV_NAME, TLV_FRAGMENT, TLV_ORDER, TLV_PART = 1, 2, 7, 8
TLV_LEASE, TLV_ADDS, TLV_SINCE, TLV_DEPARTURE, TLV_FORMERS, TLV_OUTAGES = 33, 42, 48, 53, 54, 55
MAY_RUN, GONE = 1, 2  # verdicts in TLV_DEPARTURE
SHUTS_DOWN = bytes((34, 1, 2))  # the TLV in the `ack` frame for a heartbeat
ASK, CANCEL = 1, 2  # the first byte of a probe
RECORD = struct.Struct("!QQBBHH")

Tlv = tuple[int, bytes]


class Report(NamedTuple):
    ids: tuple[int, int]
    state: int
    attempt: int
    details: bytes
    frame: Frame  # that has it


class Order(NamedTuple):
    run: int
    number: int
    floor: int


def read_states(frame: Frame) -> Iterator[Report]:
    at = 0
    while at < len(frame.data):
        assert at + RECORD.size <= len(frame.data), "a report is cut off"
        conversation, message, state, attempt, _, length = RECORD.unpack_from(frame.data, at)
        at += RECORD.size + length
        assert at <= len(frame.data), "the details of a report are cut off"
        yield Report((conversation, message), state, attempt, frame.data[at - length:at], frame)


def attempt_of(frame: Frame) -> int:
    return (frame.flags & ATTEMPT) >> 12


def with_attempt(frame: Frame, attempt: int, flags: int = 0) -> Frame:
    return frame._replace(flags=frame.flags & ~ATTEMPT | attempt << 12 | flags)


def name_of(frame: Frame) -> bytes:
    return dict(frame.tlvs).get(TLV_NAME, b"")


def order_of(frame: Frame) -> Order:
    assert TLV_ORDER in dict(frame.tlvs), "the frame has no order"
    return Order(*struct.unpack("!III", dict(frame.tlvs)[TLV_ORDER]))


def order_tlv(run: int, number: int, floor: int) -> Tlv:
    return TLV_ORDER, struct.pack("!III", run, number % 2**32, floor % 2**32)


def fragment_of(frame: Frame) -> tuple[int, int]:
    """The index and the count. A whole message is its own first frame."""
    if not frame.flags & FRAGMENT:
        return 0, 1
    index, count = struct.unpack("!HH", dict(frame.tlvs)[TLV_FRAGMENT])
    return index, count


def partial_details(count: int, arrived: set[int]) -> bytes:
    gapless = min(set(range(count + 1)) - arrived)
    base = gapless // 8 * 8
    bits = sum(1 << index - base for index in arrived if index >= base)
    length = (bits.bit_length() + 7) // 8
    return struct.pack("!HH", count, gapless) + bits.to_bytes(length, "little")


def taken_details(frame: Frame) -> bytes:
    """The details that accept a message, and so all before it in its run."""
    if TLV_ORDER not in dict(frame.tlvs):
        return b""
    run, number, _ = order_of(frame)
    return struct.pack("!II", run, (number + 1) % 2**32)


def ack_entry(frame: Frame, state: int, details: bytes) -> bytes:
    return RECORD.pack(*frame.ids, state, attempt_of(frame), 0, len(details)) + details


def with_headers(data: bytes, value: bytes) -> bytes:
    """The payload of a message that has the header "key"."""
    block = b"key\0" + value + b"\0"
    return data + block + struct.pack("!H", len(block))


def probe_data(kind: int, about: Frame) -> bytes:
    return struct.pack("!BQ", kind, about.message)


def is_request(frame: Frame) -> bool:
    return frame.type == MESSAGE and frame.performative == REQUEST


def is_posted(frame: Frame) -> bool:
    return frame.type == MESSAGE and frame.performative == 0 and not frame.flags & REPORT


def is_probe(frame: Frame) -> bool:
    return frame.type == MESSAGE and bool(frame.flags & PROBE)
