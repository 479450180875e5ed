# SPDX-License-Identifier: BSD-3-Clause
"""The headers of messages: names and values of text, each of which ends with a NUL."""
from __future__ import annotations

from collections.abc import Mapping

from .native import HEADERS_BYTES_MAX

Headers = Mapping[str, str]


def encode_headers(headers: Headers | None) -> bytes:
    """Raises TypeError or ValueError."""
    if not headers:
        return b""
    for name, value in headers.items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise TypeError("header names and values must be str")
        if not name or "\0" in name or "\0" in value:
            raise ValueError("a header must have a name, and no NUL character")
    block = "".join("\0".join((name, value, "")) for name, value in headers.items()).encode()
    if len(block) > HEADERS_BYTES_MAX:
        raise ValueError(f"headers are limited to {HEADERS_BYTES_MAX} bytes, got {len(block)}")
    return block


def decode_headers(block: bytes) -> dict[str, str]:
    words = block.decode(errors="replace").split("\0")
    return dict(zip(words[:-1:2], words[1::2], strict=True))
