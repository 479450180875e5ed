# SPDX-License-Identifier: BSD-3-Clause
"""W3C trace context: a traceparent as text, and as the value of TLV 3 (routing/wire-format.md)."""
from __future__ import annotations

import os
import re
import struct

from posthaste_client import TRACE, encode_tlvs

TLV_TRACE_CONTEXT = 3
SAMPLED = 1
BINARY = struct.Struct("!BB16sB8sBB")  # the version, then three fields, each after its number
FIELDS = r"-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})"
TEXT = re.compile("00" + FIELDS)
# Later versions begin alike. They travel as version 00, with the flag that this version has.
LATER_TEXT = re.compile(f"(?!00|ff)[0-9a-f]{{2}}{FIELDS}(?:-.*)?", re.DOTALL)


def new_traceparent() -> str:
    """Begins a trace that is sampled, for programs without a tracing library."""
    return f"00-{os.urandom(16).hex()}-{os.urandom(8).hex()}-01"


def trace_tlv(traceparent: str | None) -> bytes:
    """Empty without a traceparent. Raises ValueError."""
    if not traceparent:
        return b""
    if (match := TEXT.fullmatch(traceparent) or LATER_TEXT.fullmatch(traceparent)) is None:
        raise ValueError("a traceparent is 00-TRACE-PARENT-FLAGS, with 32, 16 and 2 hexadecimal "
                         "digits in lower case; no id is all zero")
    trace, parent, flags = map(bytes.fromhex, match.groups())
    known = flags[0] if match.re is TEXT else flags[0] & SAMPLED
    return encode_tlvs([(TLV_TRACE_CONTEXT, BINARY.pack(0, 0, trace, 1, parent, 2, known))])


def trace_flag(tlv: bytes) -> int:
    """The flags of a frame with this trace_tlv()."""
    return TRACE if tlv and tlv[-1] & SAMPLED else 0


def traceparent_in(tlvs: dict[int, bytes]) -> str | None:
    """None if the TLVs of a header have no valid one."""
    value = tlvs.get(TLV_TRACE_CONTEXT, b"")
    if len(value) < BINARY.size:
        return None
    version, first, trace, second, parent, third, flags = BINARY.unpack_from(value)
    text = f"{version:02x}-{trace.hex()}-{parent.hex()}-{flags:02x}"
    return text if (first, second, third) == (0, 1, 2) and TEXT.fullmatch(text) else None
