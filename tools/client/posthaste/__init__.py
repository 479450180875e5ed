# SPDX-License-Identifier: BSD-3-Clause
"""Agents for the Posthaste message router.

    async with posthaste.Agent("192.0.2.1") as agent:
        answer = await agent.request("vision/ocr", image, timeout=2)

posthaste.blocking.Agent is the same without asyncio."""
from . import blocking, crypto, version
from .agent import Agent
from .errors import (
    Closed, Failed, Forbidden, GateRefused, Gone, IdentityError, IdInUse, NoAnswer, NoProvider,
    PosthasteError, RateLimited, Refused, TooLarge, Undelivered, UnknownAgent, Unsupported)
from .identity import key_id
from .message import Message, Missed
from .queries import Provider
from .tracing import new_traceparent

__all__ = ["Agent", "Closed", "Failed", "Forbidden", "GateRefused", "Gone", "IdInUse",
           "IdentityError", "Message", "Missed", "NoAnswer", "NoProvider", "PosthasteError",
           "Provider", "RateLimited", "Refused", "TooLarge", "Undelivered", "UnknownAgent",
           "Unsupported", "blocking", "crypto", "key_id", "new_traceparent"]
__version__ = version.VERSION
