# SPDX-License-Identifier: BSD-3-Clause
"""Addresses and offers. The core judges them, and these functions say what is wrong."""
from __future__ import annotations

import ctypes
import functools
import re
import uuid

from posthaste_client import STRATEGIES

from . import native
from .errors import plain

STICKY = STRATEGIES["sticky"]
TO_ALL, TO_AGENT = -1, -2  # in place of a strategy


def as_text(name: str) -> bytes:
    """For the core, which would read only up to a NUL."""
    if not isinstance(name, str):
        raise TypeError(f"a capability must be a str, not {type(name).__name__}")
    return name.encode(errors="replace").replace(b"\0", b" ")


def no_name(name: str) -> ValueError:
    hint = "; the wildcard for any suffix is **, not >" if ">" in name else \
        "; capital letters are not allowed" if name != name.lower() else ""
    return ValueError(f"{plain(name)!r} is no name of a capability: words of a-z and 0-9, joined "
                      "by single - _ . or /, then optionally : and a version; "
                      "at most 100 characters" + hint)


def address(text: bytes, strategy: int) -> bytes | None:
    made = ctypes.create_string_buffer(native.ADDRESS_BYTES)
    return made.raw if native.functions().address(text, strategy, made) else None


def capability(name: str, strategy: int = TO_ALL) -> bytes:
    """A ph_address. Raises ValueError."""
    if (found := address(as_text(name), strategy)) is None:
        raise no_name(name)
    return found


def with_priority(to: bytes, priority: str) -> bytes:
    """As ph_with_priority(). Raises ValueError."""
    if priority not in native.PRIORITIES:
        raise ValueError("a message priority must be one of low, normal, high, critical")
    made = bytearray(to)
    made[native.ADDRESSING_AT] |= native.PRIORITIES.index(priority) << native.ADDRESS_PRIORITY_SHIFT
    return bytes(made)


@functools.lru_cache(maxsize=1_000)
def destination(to: uuid.UUID | str, strategy: str = "sticky", to_all: bool = False,
                priority: str = "normal") -> bytes:
    """The ph_address of an agent or a capability. Raises ValueError."""
    if priority != "normal":
        return with_priority(destination(to, strategy, to_all), priority)
    if strategy not in STRATEGIES:
        raise ValueError(f"a strategy must be one of {', '.join(STRATEGIES)}")
    if isinstance(to, str):
        try:
            to = uuid.UUID(to)
        except ValueError:
            return capability(plain(to), TO_ALL if to_all else STRATEGIES[strategy])
    return address(to.bytes, TO_AGENT) or b""


def offer_name(text: str) -> str:
    """The name in NAME@PRIORITY*WEIGHT, or the whole of a pattern. Raises ValueError."""
    if length := native.functions().offer_name(as_text(text)):
        return text[:length]
    numbered = re.fullmatch(r"([^@*]*)(@\d{1,5})?(\*\d{1,5})?", text)
    if numbered is not None and address(as_text(numbered[1]), TO_ALL):
        raise ValueError(f"{text!r}: priority and weight must be at most 65535")
    if not is_pattern(text):
        raise no_name(text)
    raise ValueError(f"{text!r} is not a valid pattern: 1 to 200 characters of names, "
                     "with * ** ? and [ ]")


def subscription_offer(topic: str) -> str:
    """The text of the offer that subscribes to a name or pattern. Raises ValueError."""
    if offer_name(topic) != topic:
        raise ValueError(f"{plain(topic)!r}: a subscription has no priority or weight")
    return native.SUBSCRIPTION + plain(topic)


def is_pattern(name: str) -> bool:
    return not set(name).isdisjoint("*?[")


def covers(offered: str, name: str) -> bool:
    """Whether an offered name or pattern applies to the name."""
    return offered == name or \
        is_pattern(offered) and bool(native.functions().matches(offered.encode(), name.encode()))
