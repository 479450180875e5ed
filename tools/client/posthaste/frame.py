# SPDX-License-Identifier: BSD-3-Clause
"""Frames as bytes: the header, several messages in one payload, and reports.

The formats are described in routing/wire-format.md and routing/agent-protocol.md."""
from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from posthaste_client import (
    FRAGMENT, HEADER, HEADER_BYTES, MAGIC, MESSAGE, VERSION, Malformed, decode_tlvs, encode_tlvs)

PACKED, ACKNOWLEDGE, REPORT = 32, 64, 128  # flags between agents
FAILURE, INFORM, REQUEST = 0x07, 0x08, 0x13  # performatives (FIPA00069)
TLV_NAME, TLV_FRAGMENT = 1, 2
PRIORITY_NORMAL = 5 << 4
HOP_LIMIT = 8
TAG_ROOM = 16  # bytes that a tag adds to a header

RECORD = struct.Struct("!H")
RECORD_IDS = struct.Struct("!HBQQ")
OWN_IDS = 0x8000  # in a record's length: performative, conversation and message id follow
REPORT_HEAD = struct.Struct("!QQHHBB")
RANGE = struct.Struct("!HH")
FRAGMENT_TLV = struct.Struct("!BBHH")


class Frame(NamedTuple):
    """One datagram. `payload` may be a view of the datagram."""
    destination: bytes
    source: bytes
    payload: bytes | memoryview = b""
    type: int = MESSAGE
    performative: int = 0
    addressing: int = 0  # with the strategy in the high nibble
    flags: int = 0
    conversation: int = 0
    message: int = 0
    tlvs: bytes = b""

    def encode(self) -> bytes:
        tlvs = self.tlvs.ljust(padded(self.tlvs), b"\0")
        return HEADER.pack(
            MAGIC, VERSION << 4 | (HEADER_BYTES + len(tlvs)) // 16, self.type, self.performative,
            self.addressing, PRIORITY_NORMAL, HOP_LIMIT, self.flags, len(self.payload), 0,
            self.destination, self.source, self.conversation, self.message) + tlvs + self.payload

    @classmethod
    def decode(cls, data: bytes) -> Frame:
        if len(data) < HEADER_BYTES:
            raise Malformed(f"{len(data)} bytes, the header has {HEADER_BYTES}")
        (magic, length, kind, performative, addressing, _, _, flags, payload, _, destination,
         source, conversation, message) = HEADER.unpack_from(data)
        header = (length & 15) * 16
        if magic != MAGIC or length >> 4 != VERSION or header < HEADER_BYTES or \
                header + payload != len(data):
            raise Malformed("no Posthaste frame of version 1")
        return cls(destination, source, memoryview(data)[header:], kind, performative, addressing,
                   flags, conversation, message, data[HEADER_BYTES:header])

    def fragment(self) -> tuple[int, int]:
        """Index and count; (0, 1) for a whole message."""
        if self.flags & FRAGMENT:
            for kind, value in decode_tlvs(self.tlvs):
                if kind == TLV_FRAGMENT and len(value) == RANGE.size:
                    index, count = RANGE.unpack(value)
                    if index < count:
                        return index, count
            raise Malformed("a fragment without index and count")
        return 0, 1


def padded(tlvs: bytes) -> int:
    """The room that TLVs take in a header."""
    return -(-len(tlvs) // 16) * 16


def fragment_tlv(index: int, count: int) -> bytes:
    return FRAGMENT_TLV.pack(TLV_FRAGMENT, RANGE.size, index, count)


def name_tlv(name: str) -> bytes:
    return encode_tlvs([(TLV_NAME, name.encode())])


class Record(NamedTuple):
    """One of several messages in a frame."""
    data: bytes | memoryview
    performative: int
    conversation: int
    message: int


def encode_record(record: Record, like: Record) -> bytes:
    """`like`: what the receiver assumes: the frame's own ids, with the number of the record added
    to the message id."""
    if record[1:] == like[1:]:
        return RECORD.pack(len(record.data)) + record.data
    return RECORD_IDS.pack(len(record.data) | OWN_IDS, *record[1:]) + record.data


def decode_records(frame: Frame) -> Iterator[Record]:
    """The messages of a frame with the flag PACKED."""
    data = memoryview(frame.payload)
    at, number = 0, 0
    while at < len(data):
        if at + RECORD.size > len(data):
            raise Malformed("a packed message without its length")
        performative, conversation = frame.performative, frame.conversation
        message = (frame.message + number) % 2**64
        length = RECORD.unpack_from(data, at)[0]
        if length & OWN_IDS:
            if at + RECORD_IDS.size > len(data):
                raise Malformed("a packed message without its ids")
            length, performative, conversation, message = RECORD_IDS.unpack_from(data, at)
            at += RECORD_IDS.size
        else:
            at += RECORD.size
        length &= ~OWN_IDS
        if at + length > len(data):
            raise Malformed("a packed message runs past the end")
        yield Record(data[at:at + length], performative, conversation, message)
        at, number = at + length, number + 1


class Report(NamedTuple):
    """What a receiver says of a message: complete if `received` is the number of its fragments."""
    conversation: int
    message: int
    received: int = 1  # fragments without a gap, from the first on
    granted: int = 1   # so many fragments may be sent
    code: int = 0      # an error code: the message is not accepted
    missing: tuple[tuple[int, int], ...] = ()  # (first, count) of gaps


def encode_reports(reports: Iterable[Report]) -> bytes:
    return b"".join(
        REPORT_HEAD.pack(*report[:5], len(report.missing)) +
        b"".join(RANGE.pack(*gap) for gap in report.missing) for report in reports)


def decode_reports(payload: bytes | memoryview) -> Iterator[Report]:
    at = 0
    while at < len(payload):
        if at + REPORT_HEAD.size > len(payload):
            raise Malformed("a report is cut short")
        conversation, message, received, granted, code, gaps = REPORT_HEAD.unpack_from(payload, at)
        at += REPORT_HEAD.size
        if at + gaps * RANGE.size > len(payload):
            raise Malformed("a report lacks gaps")
        yield Report(conversation, message, received, granted, code,
                     tuple((first, count) for first, count in
                           RANGE.iter_unpack(payload[at:at + gaps * RANGE.size])))
        at += gaps * RANGE.size
