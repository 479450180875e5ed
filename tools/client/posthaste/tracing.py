# SPDX-License-Identifier: BSD-3-Clause
"""W3C trace context."""
from __future__ import annotations

import os

MALFORMED = ("a traceparent must be 00-TRACE-PARENT-FLAGS, with 32, 16 and 2 hexadecimal digits in "
             "lower case; no id is all zero")


def new_traceparent() -> str:
    """Begins a trace that is sampled, for programs without a tracing library."""
    return f"00-{os.urandom(16).hex()}-{os.urandom(8).hex()}-01"


def encode_traceparent(traceparent: str | None) -> bytes:
    """The core checks the rest. Raises ValueError."""
    if traceparent and "\0" in traceparent:
        raise ValueError(MALFORMED)
    return (traceparent or "").encode(errors="replace")
