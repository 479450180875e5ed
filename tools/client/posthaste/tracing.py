# SPDX-License-Identifier: BSD-3-Clause
"""W3C trace context, and its inheritance by the calls that a handler makes."""
from __future__ import annotations

import contextvars
import os

MALFORMED = ("a traceparent must be 00-TRACE-PARENT-FLAGS, with 32, 16 and 2 hexadecimal digits in "
             "lower case; no id is all zero")

HANDLER_KEY: contextvars.ContextVar[object] = contextvars.ContextVar("posthaste", default=None)
# The traceparents of the running handlers of all agents. Hot paths first test whether it is empty.
ACTIVE_TRACES: dict[object, str] = {}


def new_traceparent() -> str:
    """Returns a new, sampled W3C trace context, for applications without a tracing library."""
    return f"00-{os.urandom(16).hex()}-{os.urandom(8).hex()}-01"


def encode_traceparent(traceparent: str | None) -> bytes:
    """The core checks the rest. Raises ValueError."""
    if traceparent and "\0" in traceparent:
        raise ValueError(MALFORMED)
    return (traceparent or "").encode(errors="replace")


def begin_handler(traceparent: str) -> object:
    """Lets calls in the current context inherit the trace. Returns the key for end_handler()."""
    HANDLER_KEY.set(key := object())
    ACTIVE_TRACES[key] = traceparent
    return key


def end_handler(key: object) -> None:
    """Tasks that outlive the handler stop inheriting, since they may work for other requests."""
    ACTIVE_TRACES.pop(key, None)


def inherited_trace() -> str | None:
    return ACTIVE_TRACES.get(HANDLER_KEY.get())


def untraced_context() -> contextvars.Context:
    """A copy of the current context that belongs to no handler."""
    context = contextvars.copy_context()
    if HANDLER_KEY in context:
        context.run(HANDLER_KEY.set, None)
    return context
