# SPDX-License-Identifier: BSD-3-Clause
"""Reads the errors with which a router answers a request."""
from __future__ import annotations

from posthaste_client import TLV_ERROR, Malformed, decode_tlvs

from .errors import IdInUse, Refused, refusal
from .frame import DRAINING, EXTENDED, ID_TAKEN, OVERLOADED, RATE_LIMITED, UNREACHABLE, Frame

FOR_A_WHILE = {DRAINING, RATE_LIMITED, OVERLOADED}  # refusals that end by themselves
# Routers without the flag EXTENDED begin their reason so, instead of setting ID_TAKEN.
TAKEN_REASONS = ("another host has registered", "registered at another router", "id in use")


def told_in(frame: Frame) -> dict[int, bytes]:
    """The TLVs of an error; none if they are malformed."""
    try:
        return dict(decode_tlvs(bytes(frame.payload)))
    except Malformed:
        return {}


def seconds_in(told: dict[int, bytes], kind: int) -> float | None:
    """Of a TLV with milliseconds. None: it is missing."""
    value = told.get(kind, b"")
    return int.from_bytes(value, "big") / 1000 if len(value) == 4 else None


def reason_of(frame: Frame) -> str:
    """The text of an error."""
    return told_in(frame).get(TLV_ERROR, b"")[1:].decode(errors="replace")


def error_in(frame: Frame) -> Refused:
    """Of the answer to a register or a heartbeat. IdInUse: another process holds the id."""
    reason = reason_of(frame)
    taken = frame.flags & ID_TAKEN if frame.flags & EXTENDED else reason.startswith(TAKEN_REASONS)
    return IdInUse(frame.performative, reason) if taken else refusal(frame.performative, reason)


def is_holder_down(frame: Frame) -> bool:
    """Whether the id's holder is at a router that is down, so that it may be dead."""
    if frame.flags & EXTENDED:
        return bool(frame.flags & UNREACHABLE)
    return ", which is down" in reason_of(frame)
