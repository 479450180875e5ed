# SPDX-License-Identifier: BSD-3-Clause
"""The headers of requests and answers: names and values of text, behind the data."""
from __future__ import annotations

import struct
from collections.abc import Mapping

from posthaste_client import Malformed

HEADERS_BYTES_MAX = 16_384
LENGTH = struct.Struct("!H")

Headers = Mapping[str, str]


def encode_headers(headers: Headers | None) -> bytes:
    """What follows the data; empty without headers. Raises TypeError or ValueError."""
    if not headers:
        return b""
    for name, value in headers.items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise TypeError("names and values of headers are str")
        if not name or "\0" in name or "\0" in value:
            raise ValueError("a header has a name, and no NUL character")
    block = "".join(f"{name}\0{value}\0" for name, value in headers.items()).encode()
    if len(block) > HEADERS_BYTES_MAX:
        raise ValueError(f"headers have at most {HEADERS_BYTES_MAX} bytes, and these {len(block)}")
    return block + LENGTH.pack(len(block))


def split_headers(payload: bytes) -> tuple[bytes, dict[str, str]]:
    """The data and the headers of a message with the flag HEADERS. Raises Malformed."""
    end = len(payload) - LENGTH.size
    start = end - int.from_bytes(payload[-LENGTH.size:], "big")
    if start < 0:
        raise Malformed("the headers are longer than their message")
    *words, rest = payload[start:end].decode(errors="replace").split("\0")
    if rest or len(words) % 2:
        raise Malformed("a header has no value")
    return payload[:start], dict(zip(words[::2], words[1::2], strict=True))
