# SPDX-License-Identifier: BSD-3-Clause
"""What a router says about the providers of a capability."""
from __future__ import annotations

import uuid
from typing import NamedTuple

from posthaste_client import STATE_NAMES

from .native import PROVIDER


class Provider(NamedTuple):
    """A provider of a capability, as listed by providers()."""
    agent: uuid.UUID
    priority: int
    weight: int
    load_per_mille: int
    state: str   # "running", "draining" or "stopped"
    router: str  # the name of its router; empty if that is the router that was queried


def providers_in(data: bytes) -> list[Provider]:
    """Reads an array of ph_provider."""
    return [Provider(uuid.UUID(bytes=agent), priority, weight, load, STATE_NAMES.get(state, "?"),
                     router.rstrip(b"\0").decode(errors="replace"))
            for agent, priority, weight, load, router, state in PROVIDER.iter_unpack(data)]
