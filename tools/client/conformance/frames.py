# SPDX-License-Identifier: BSD-3-Clause
"""Reads and writes the frames of clients, by the wire format and not by the code of a client."""
from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import NamedTuple

HEADER = struct.Struct("!HBBBBBBHHI16s16sQQ")
PACKED = 32
FOLLOWS, ANSWERS_OFFER, SHARED, CONFIRMS_PADDING = 1, 2, 4, 8  # in Frame.marks
FILLER_IDS = b"\x08" + bytes(16)  # of a record that only gives a pack its length


class Frame(NamedTuple):
    type: int
    performative: int = 0
    addressing: int = 0
    flags: int = 0
    destination: bytes = b""
    source: bytes = b""
    conversation: int = 0
    message: int = 0
    tlvs: tuple[tuple[int, bytes], ...] = ()
    data: bytes = b""
    datagram: bytes = b""  # from which it was decoded
    marks: int = 0  # bits 0 to 3 of byte 6

    def encode(self, lifetime_ms: int = 0) -> bytes:
        tlvs = b"".join(bytes((kind, len(value))) + value for kind, value in self.tlvs)
        tlvs += bytes(-len(tlvs) % 16)
        return HEADER.pack(0x5048, 16 | 4 + len(tlvs) // 16, self.type, self.performative,
                           self.addressing, 0x50 | self.marks, 7, self.flags, len(self.data),
                           lifetime_ms, self.destination, self.source, self.conversation,
                           self.message) + tlvs + self.data

    @classmethod
    def decode(cls, datagram: bytes) -> Frame:
        (magic, length, kind, performative, addressing, priority, hops, flags, payload, _,
         destination, source, conversation, message) = HEADER.unpack_from(datagram)
        header = (length & 15) * 16
        assert (magic, length >> 4, hops) == (0x5048, 1, 8), "the header is wrong"
        assert not priority & SHARED, "the router has not offered to read shared datagrams"
        assert header + payload == len(datagram), "the lengths do not fill the datagram"
        assert len(datagram) <= 1_472, "the datagram does not fit an Ethernet frame"
        return cls(kind, performative, addressing, flags, destination, source, conversation,
                   message, tuple(read_tlvs(datagram[HEADER.size:header])), datagram[header:],
                   datagram, priority & 15)

    @property
    def ids(self) -> tuple[int, int]:
        return self.conversation, self.message

    @property
    def follows(self) -> bool:
        """Whether the frame follows a redirect."""
        return bool(self.marks & FOLLOWS)

    @property
    def lifetime(self) -> int:
        """In ms, of a frame that was decoded."""
        return int.from_bytes(self.datagram[12:16], "big")


def read_tlvs(data: bytes) -> Iterator[tuple[int, bytes]]:
    while data and data[0]:
        yield data[0], data[2:2 + data[1]]
        data = data[2 + data[1]:]


def read_records(frame: Frame) -> list[bytes]:
    """The data of each message in a frame."""
    if not frame.flags & PACKED:
        return [frame.data]
    found, at = [], 0
    while at < len(frame.data):
        length = int.from_bytes(frame.data[at:at + 2], "big")
        is_filler = length & 0x8000 and frame.data[at + 2:at + 19] == FILLER_IDS
        at += 19 if length & 0x8000 else 2
        if not is_filler:
            found.append(frame.data[at:at + (length & 0x7fff)])
        at += length & 0x7fff
    return found
