# SPDX-License-Identifier: BSD-3-Clause
"""Numbers of routing/wire-format.md, and what tests read in a frame or change in it."""
from frames import HEADER, read_tlvs
from harness import ROUTER

MESSAGE, REGISTER, HEARTBEAT, DEREGISTER, QUERY, QUERY_REPLY, ACK, ERROR = 1, *range(16, 23)
HELLO, COOKIE, STATS_REPORT = 23, 24, 29
UNKNOWN_CAPABILITY, NO_PROVIDER, MALFORMED, UNAUTHORISED, OVERLOADED, TOO_LARGE = 2, 3, 6, 7, 10, 11
WANT_ERROR, FRAGMENT, PACKED, REPORT, EXTENDED, PROBE, ATTEMPT = 1, 16, 32, 128, 256, 1024, 0x7000
UNREACHABLE, UNSETTLED = 512, 1024  # in the frames of a router
TO_ALL, TO_PROVIDER = 2, 0x80
RUNNING, DRAINING = 1, 2
TLV_DRAINED = 58  # it has no value


def flags_of(datagram):
    return datagram[8] << 8 | datagram[9]


def with_flags(frame, flags):
    return frame[:8] + flags.to_bytes(2, "big") + frame[10:]


def payload_of(datagram):
    return datagram[(datagram[2] & 15) * 16:]


def tlvs_of(datagram):
    """Those of the payload, by type."""
    return dict(read_tlvs(payload_of(datagram)))


def _frame(header, tlvs):
    payload = b"".join(bytes((kind, len(value))) + value for kind, value in tlvs.items()
                       if value or kind == TLV_DRAINED)
    return HEADER.pack(*header[:8], len(payload), *header[9:]) + payload


def with_tlvs(answer, changes):
    """An empty value removes a TLV."""
    return _frame(HEADER.unpack_from(answer), tlvs_of(answer) | changes)


def answer_to(datagram, kind, code, tlvs):
    *_, source, conversation, number = HEADER.unpack_from(datagram)
    return _frame((0x5048, 0x14, kind, code, 0, 0x50, 8, EXTENDED | flags_of(datagram) & ATTEMPT, 0,
                   0, source, ROUTER, conversation, number), tlvs)
