# SPDX-License-Identifier: BSD-3-Clause
"""Questions to the router: which agents have a capability, and which tenant an agent has."""
from __future__ import annotations

import dataclasses
import uuid
from collections.abc import Callable
from typing import NamedTuple

import posthaste_client
from posthaste_client import (
    ERROR, HEADER_BYTES, QUERY, QUERY_REPLY, ROUTER_ID, TLV_CAPABILITY, TLV_CURSOR, TLV_PROVIDER,
    TLV_QUERY_FLAGS, decode_tlvs, encode_tlvs)

from .delivery import Done, ignore
from .errors import NoAnswer, PosthasteError, refusal
from .frame import (
    DATAGRAM_MIN, EXTENDED, NUMBERS, TOO_LARGE, TRANSIENT, UNKNOWN_CAPABILITY, UNREACHABLE,
    UNSETTLED, WORD, Frame)
from .refusals import reason_of
from .pace import TRY_SECONDS, TRY_SECONDS_MAX
from .timers import NEVER, Random, jitter

PAGE_BYTES = 1_024  # a reply is no longer than its query
SMALL_PAGE_BYTES = DATAGRAM_MIN - HEADER_BYTES  # once a page was lost, or too large
DISCOVER_SECONDS = 0.1  # for a router that knows no provider to ask the other routers
TLV_ABOUT, TLV_TENANT, TLV_SINCE = 15, 16, 48
ALL_STATES, ONLY_UNAVAILABLE = 1, 4  # flags of a query


class Provider(NamedTuple):
    """An agent that has a capability."""
    agent: uuid.UUID
    priority: int
    weight: int
    load_per_mille: int
    state: str   # "running", "draining" or "stopped"
    router: str  # its name; empty: the router that was asked


@dataclasses.dataclass(slots=True)
class Query:
    name: str
    unavailable: bool = False  # those are listed too
    deadline: float = 0.0
    done: Done = ignore
    found: dict[uuid.UUID, Provider] = dataclasses.field(default_factory=dict)
    cursor: bytes = bytes(4)
    again_at: float = 0.0
    denied: bool = False  # the router has said once that nobody has it
    only_unavailable: bool = False  # routers of earlier releases list all
    since: float = -NEVER  # providers whose router was out of use before are left out
    extended: bool = False  # the router has this flag
    unsettled: bool = False  # it says that the list may be incomplete
    wait: float = TRY_SECONDS
    page_bytes: int = PAGE_BYTES
    about: bytes = b""  # instead of a name: the id whose tenant is wanted
    tenant: str = ""


class Queries:
    """Asks for page after page, and repeats each question until the deadline."""

    def __init__(self, agent: bytes, emit: Callable[[bytes], None], random: Random) -> None:
        self.agent = agent
        self.emit = emit
        self.random = random
        self.conversation = random()
        self.message = 0
        self.open: dict[int, Query] = {}  # by message id

    def start(self, query: Query, at: float = 0.0) -> None:
        """due() sends it, not before this time."""
        self.message += 1
        query.again_at, query.wait = at, TRY_SECONDS
        self.open[self.message] = query

    def answer(self, frame: Frame, now: float) -> bool:
        """Takes a frame of the router. False: it belongs to no query. Raises Malformed."""
        if frame.conversation != self.conversation:
            return False
        query = self.open.get(frame.message)
        if query is not None:
            query.extended = bool(frame.flags & EXTENDED)
            query.unsettled |= bool(frame.flags & (UNSETTLED | UNREACHABLE))
        if query is not None and frame.type == QUERY_REPLY:
            cursor = b""
            for kind, value in decode_tlvs(bytes(frame.payload)):
                if kind == TLV_PROVIDER:
                    told = posthaste_client.Provider.decode(value)
                    query.found[told.agent] = Provider(*dataclasses.astuple(told))
                elif kind == TLV_CURSOR:
                    cursor = bytes(value)
                elif kind == TLV_TENANT:
                    query.tenant = bytes(value).decode(errors="replace")
            del self.open[frame.message]
            query.cursor = cursor
            self.start(query) if cursor else query.done(None)
        elif query is not None and frame.type == ERROR and frame.performative not in TRANSIENT:
            del self.open[frame.message]
            if frame.performative == TOO_LARGE and query.page_bytes > SMALL_PAGE_BYTES:
                query.page_bytes = SMALL_PAGE_BYTES
                self.start(query)
            elif frame.performative != UNKNOWN_CAPABILITY:
                query.done(refusal(frame.performative, reason_of(frame)))
            elif query.denied or now + 2 * DISCOVER_SECONDS > query.deadline:
                query.done(None)
            else:
                query.denied = True
                self.start(query, now + DISCOVER_SECONDS)
        return True

    def due(self, now: float) -> float:
        """Sends what is due. Returns when to call it next."""
        for message, query in [*self.open.items()]:
            if now >= query.deadline:
                self.open.pop(message).done(NoAnswer("the router does not answer"))
            elif now >= query.again_at:
                if query.wait > TRY_SECONDS:
                    query.page_bytes = SMALL_PAGE_BYTES
                query.again_at = min(now + jitter(query.wait, self.random), query.deadline)
                query.wait = min(TRY_SECONDS_MAX, 2 * query.wait)
                flags = ALL_STATES * query.unavailable | ONLY_UNAVAILABLE * query.only_unavailable
                tlvs = encode_tlvs([(TLV_CAPABILITY, query.name.encode()),
                                    (TLV_CURSOR, query.cursor), (TLV_QUERY_FLAGS, bytes((flags,)))])
                if query.about:
                    tlvs = encode_tlvs([(TLV_ABOUT, query.about)])
                elif query.since != -NEVER:
                    since_ms = min(NUMBERS - 1, round((now - query.since) * 1_000))
                    tlvs += encode_tlvs([(TLV_SINCE, WORD.pack(since_ms))])
                self.emit(Frame(ROUTER_ID.bytes, self.agent, tlvs.ljust(query.page_bytes, b"\0"),
                                type=QUERY, conversation=self.conversation,
                                message=message).encode())
        return min((query.again_at for query in self.open.values()), default=NEVER)

    def end(self, error: PosthasteError) -> None:
        queries, self.open = self.open, {}
        for query in queries.values():
            query.done(error)
