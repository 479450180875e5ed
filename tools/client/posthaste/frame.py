# SPDX-License-Identifier: BSD-3-Clause
"""Frames as bytes: the header, several messages in one payload, and reports.

The formats are described in routing/wire-format.md and routing/agent-protocol.md."""
from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import NamedTuple

from posthaste_client import (
    ERROR_NAMES, HEADER, HEADER_BYTES, MAGIC, MESSAGE, VERSION, Malformed, encode_tlvs)

# Flags of messages.
PACKED, ACKNOWLEDGE, REPORT, EXTENDED = 32, 64, 128, 256
REPEATED, PROBE, HEADERS, PART = 512, 1024, 2048, 32768
ATTEMPT_SHIFT, ATTEMPT_MAX = 12, 7
# Flags of a router's errors and query replies.
UNREACHABLE, UNSETTLED, ID_TAKEN, FINAL = 512, 1024, 2048, 32768

(UNKNOWN_AGENT, UNKNOWN_CAPABILITY, NO_PROVIDER, UNAUTHORISED, RATE_LIMITED, DRAINING, OVERLOADED,
 TOO_LARGE, SUPERSEDED) = map(ERROR_NAMES.index, (
     "unknown-agent", "unknown-capability", "no-available-provider", "unauthorised",
     "rate-limited", "draining", "overloaded", "too-large", "superseded"))
MALFORMED, REDIRECT = map(ERROR_NAMES.index, ("malformed", "redirected"))
# Errors of routers after which the same frame may well arrive a little later.
TRANSIENT = {ERROR_NAMES.index("lifetime"), UNAUTHORISED, RATE_LIMITED, DRAINING, OVERLOADED}

FAILURE, INFORM, REQUEST = 0x07, 0x08, 0x13  # performatives (FIPA00069)
ANSWERS = (INFORM, FAILURE)
TAKEN, HELD, PARTIAL, REFUSED, NOT_SEEN, READY = range(1, 7)  # what a report says of a message
ASK, CANCEL = 1, 2  # what a probe wants
TLV_NAME, TLV_FRAGMENT, TLV_ORDER, TLV_PART, TLV_LIMIT = 1, 2, 7, 8, 9
TLV_STRUCK, TLV_BEGIN_AGAIN, TLV_STANDING = 12, 13, 14  # in the errors of policies
TO_PROVIDER, TLV_LEAD = 0x80, 60  # of a pack for a capability, and of its lead
MESSAGE_BYTES_MAX = 10 * 2**20
FIRST_FRAGMENTS = 32  # sent before the receiver has said anything
FRAGMENTS_AHEAD = 8_000  # of the first missing one; so many bits fit a report
DATAGRAM_SMALL = 1_232  # fits any IPv6 network
DATAGRAM_MIN = 548  # fits any IPv4 network
NUMBERS = 2**32  # of the messages of a run; then they begin at 0 again
DELAY_UNIT = 0.000_01  # seconds, in a report
PRIORITY_NORMAL = 5 << 4
PRIORITY_AT, FOLLOWS = 6, 1  # a bit beside the priority: the frame follows a redirect
HOP_LIMIT = 8
TAG_ROOM = 16  # bytes that a tag adds to a header

RECORD = struct.Struct("!H")
RECORD_IDS = struct.Struct("!HBQQ")
OWN_IDS = 0x8000  # in a record's length: performative, conversation and message id follow
IDS = struct.Struct("!QQ")  # conversation id and message id
REPORT_HEAD = struct.Struct("!QQBBHH")  # ids, state, attempt, delay, length of the details
BASIC_REPORT_HEAD = struct.Struct("!QQHHBB")
RANGE = struct.Struct("!HH")
WORD = struct.Struct("!I")
RUN = struct.Struct("!II")  # in a report: a run, and the number that is next in it
PROBE_PAYLOAD = struct.Struct("!BQ")  # what it wants, and the id of the message
FRAGMENT_TLV = struct.Struct("!BBHH")
ORDER_TLV = struct.Struct("!BBIII")  # type, length, run, number, floor
ORDER = struct.Struct("!III")
PART_VALUE = struct.Struct("!QI")  # the id of the request, the incarnation of its provider


class Frame(NamedTuple):
    """One datagram."""
    destination: bytes
    source: bytes
    payload: bytes = b""
    type: int = MESSAGE
    performative: int = 0
    addressing: int = 0  # with the strategy in the high nibble
    flags: int = EXTENDED
    conversation: int = 0
    message: int = 0
    tlvs: bytes = b""
    lifetime_ms: int = 0
    key: bytes = b""  # of a frame that came: source, conversation id and message id

    def encode(self) -> bytes:
        tlvs = self.tlvs.ljust(padded(self.tlvs), b"\0")
        return HEADER.pack(
            MAGIC, VERSION << 4 | (HEADER_BYTES + len(tlvs)) // 16, self.type, self.performative,
            self.addressing, PRIORITY_NORMAL, HOP_LIMIT, self.flags, len(self.payload),
            self.lifetime_ms, self.destination, self.source, self.conversation,
            self.message) + tlvs + self.payload

    @classmethod
    def decode(cls, data: bytes) -> Frame:
        if len(data) < HEADER_BYTES:
            raise Malformed(f"{len(data)} bytes, the header has {HEADER_BYTES}")
        (magic, length, kind, performative, addressing, _, _, flags, payload, lifetime, destination,
         source, conversation, message) = HEADER.unpack_from(data)
        header = (length & 15) * 16
        if magic != MAGIC or length >> 4 != VERSION or header < HEADER_BYTES or \
                header + payload != len(data):
            raise Malformed("no Posthaste frame of version 1")
        # The constructor of a NamedTuple takes twice as long.
        return tuple.__new__(cls, (
            destination, source, data[header:], kind, performative, addressing, flags, conversation,
            message, data[HEADER_BYTES:header], lifetime, data[32:HEADER_BYTES]))

    @property
    def attempt(self) -> int:
        return self.flags >> ATTEMPT_SHIFT & ATTEMPT_MAX


def read_tlvs(tlvs: bytes) -> dict[int, bytes]:
    """The first value of each type. Raises Malformed."""
    found: dict[int, bytes] = {}
    at, size = 0, len(tlvs)
    while at + 1 < size and (kind := tlvs[at]):
        end = at + 2 + tlvs[at + 1]
        if end > size:
            raise Malformed("a TLV runs past the end")
        if kind not in found:
            found[kind] = tlvs[at + 2:end]
        at = end
    return found


def value_at(tlvs: bytes, kind: int) -> int:
    """Where the first value of this type begins. read_tlvs() must have found it."""
    at = 0
    while tlvs[at] != kind:
        at += 2 + tlvs[at + 1]
    return at + 2


def precedes(first: int, second: int) -> bool:
    """Whether a number of a run comes before another one (RFC 1982)."""
    return 0 < (second - first) % NUMBERS < NUMBERS // 2


def padded(tlvs: bytes) -> int:
    """The room that TLVs take in a header."""
    return -(-len(tlvs) // 16) * 16


def name_tlv(name: str) -> bytes:
    return encode_tlvs([(TLV_NAME, name.encode())])


class Record(NamedTuple):
    """One of several messages in a frame."""
    data: bytes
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
    data = frame.payload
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


def decode_reports(payload: bytes) -> Iterator[tuple[int, int, int, int, int, bytes]]:
    """Conversation id, message id, state, attempt, delay and details of each report."""
    at, size = 0, len(payload)
    while at < size:
        if at + REPORT_HEAD.size > size:
            raise Malformed("a report is cut short")
        conversation, message, state, attempt, delay, length = REPORT_HEAD.unpack_from(payload, at)
        at += REPORT_HEAD.size + length
        if at > size:
            raise Malformed("a report lacks its details")
        yield conversation, message, state, attempt, delay, payload[at - length:at]


class BasicReport(NamedTuple):
    """A report of a frame without the flag EXTENDED."""
    conversation: int
    message: int
    received: int = 1  # fragments without a gap, from the first on
    granted: int = 1   # so many fragments may be sent
    code: int = 0      # an error code: the message is not accepted
    missing: tuple[tuple[int, int], ...] = ()  # (first, count) of gaps

    def encode(self) -> bytes:
        return BASIC_REPORT_HEAD.pack(*self[:5], len(self.missing)) + \
            b"".join(RANGE.pack(*gap) for gap in self.missing)


def decode_basic_reports(payload: bytes) -> Iterator[BasicReport]:
    at = 0
    while at < len(payload):
        if at + BASIC_REPORT_HEAD.size > len(payload):
            raise Malformed("a report is cut short")
        conversation, message, received, granted, code, gaps = \
            BASIC_REPORT_HEAD.unpack_from(payload, at)
        at += BASIC_REPORT_HEAD.size
        if at + gaps * RANGE.size > len(payload):
            raise Malformed("a report lacks gaps")
        yield BasicReport(conversation, message, received, granted, code,
                          tuple((first, count) for first, count in
                                RANGE.iter_unpack(payload[at:at + gaps * RANGE.size])))
        at += gaps * RANGE.size
