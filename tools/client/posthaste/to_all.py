# SPDX-License-Identifier: BSD-3-Clause
"""What both kinds of Agent do for messages to all providers."""
from __future__ import annotations

import functools
import logging
import uuid
from collections.abc import Callable
from typing import Any, NamedTuple

from posthaste_client import capability_id

from .delivery import Done
from .line import Line

log = logging.getLogger("posthaste")


class Missed(NamedTuple):
    """Consecutive messages of one sender to all providers that the agent will not get."""
    source: uuid.UUID
    capability: str
    messages: int


class ToAll:
    missed = 0  # messages to all providers that have not reached this agent
    on_missed: Callable[[Missed], None] | None = None

    @property
    def line(self) -> Line:
        raise NotImplementedError

    def _feed_is_full(self, to: uuid.UUID | str) -> bool:
        """Whether a message to all must wait for those before it."""
        return not self.line.feeds.has_room(id_of(to))

    def _when_feed_room(self, to: uuid.UUID | str, done: Done) -> None:
        with self.line as (core, _):
            core.feeds.when_room(id_of(to), lambda: done(None))

    def _note_missed(self, sender: bytes, capability: str, count: int) -> None:
        self.missed += count
        if self.on_missed is not None:
            self._call(self._tell_missed, Missed(uuid.UUID(bytes=sender), capability, count))

    def _tell_missed(self, missed: Missed) -> None:
        try:
            if self.on_missed is not None:
                self.on_missed(missed)
        except Exception:
            log.exception("on_missed failed")

    def _call(self, function: Callable[..., None], *arguments: Any) -> None:
        """Calls a function of the program where it expects to be called."""
        raise NotImplementedError


@functools.lru_cache(maxsize=1_000)
def id_of(to: uuid.UUID | str) -> bytes:
    return capability_id(str(to)).bytes
