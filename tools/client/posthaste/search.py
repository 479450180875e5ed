# SPDX-License-Identifier: BSD-3-Clause
"""Finds out whether another provider has a message, before one that has not seen it may begin."""
from __future__ import annotations

import functools

from posthaste_client import CAPABILITY_ANY

from .delivery import Delivery
from .errors import PosthasteError
from .frame import ASK, PROBE, PROBE_PAYLOAD, UNKNOWN_AGENT
from .path import Path
from .queries import ALL_STATES, ONLY_UNAVAILABLE, Queries, Query
from .sending import ABSENT, Deliveries

QUERY_SECONDS = 2.0
SINCE_SLACK = 0.05  # seconds by which the query may be slower than the message was
SILENT_SECONDS = 0.1  # less than any lease
NEWS_SECONDS = 2.0  # until all routers have heard of a registration


class Search:
    """For one message. `candidate` gets it if no other provider has it."""

    def __init__(self, deliveries: Deliveries, delivery: Delivery, candidate: bytes) -> None:
        self.deliveries = deliveries
        self.delivery = delivery
        self.candidate = candidate
        self.probes: dict[bytes, Delivery] = {}  # by provider
        delivery.search = self

    def end(self) -> None:
        self.delivery.search = None
        probes, self.probes = self.probes, {}
        for probe in probes.values():
            self.deliveries.finish(probe, None, self.deliveries.now)

    def ask(self, providers: list[bytes], now: float) -> None:
        """A provider that has the message reports it, and that ends the search. The others report
        the probe, and refuse a late copy from then on."""
        delivery = self.delivery
        for agent in providers:
            self.probes[agent] = self.deliveries.probe(
                delivery, PROBE_PAYLOAD.pack(ASK, delivery.message), now,
                functools.partial(self._answered, agent), agent)
            self.probes[agent].asks = True
        if not providers:
            self._conclude(now)

    def _answered(self, agent: bytes, error: PosthasteError | None) -> None:
        """The provider has not seen the message, or is gone; or else the search has failed.

        The lease of a provider that has the message may end just as it is asked. So the search for
        a silent message begins again then, and finds that the provider has vanished."""
        if self.probes.pop(agent, None) is None:
            return
        code = getattr(error, "code", 0)
        if error is not None and code not in ABSENT or \
                code == UNKNOWN_AGENT and self.delivery.was_silent:
            self.end()
        elif not self.probes:
            self._conclude(self.deliveries.now)

    def _conclude(self, now: float) -> None:
        delivery, deliveries = self.delivery, self.deliveries
        self.end()
        delivery.was_silent = delivery.searched = False
        delivery.open, delivery.doubt = 0, True  # a provider that has left may have had it
        if self.candidate:
            deliveries.pin(delivery, deliveries.paths[self.candidate], now)
        if delivery.path is not None and delivery.path.scout is not delivery:
            deliveries.transmitter.resend(delivery)


class Searches:
    """Those for one capability share a query. One that fails begins again with the next report."""

    def __init__(self, deliveries: Deliveries, queries: Queries) -> None:
        self.deliveries = deliveries
        self.queries = queries
        self._waiting: dict[tuple[str, int], list[Search]] = {}  # while such a query runs

    def start(self, delivery: Delivery, candidate: bytes, offered: float, now: float) -> None:
        """`offered`: seconds for which the candidate has been a provider.

        With consistent hashing, the first copy went to the candidate or to a provider that is not
        available now, unless the candidate is new. In all other cases every provider is asked."""
        delivery.searched = True
        delivery.asks_everyone |= (
            delivery.was_silent or delivery.addressing != CAPABILITY_ANY or
            offered < now - delivery.first_at + NEWS_SECONDS or
            delivery.first_at < self.deliveries.registration.joined_at)
        self._add(Search(self.deliveries, delivery, candidate),
                  ALL_STATES | (0 if delivery.asks_everyone else ONLY_UNAVAILABLE), now)

    def note(self, delivery: Delivery, path: Path, now: float) -> None:
        """Notes the providers while a message gets no report. One that has begun it may stand still
        until its lease ends, and then no query lists it."""
        silence = max(SILENT_SECONDS, 2 * self.deliveries.transmitter.timeout(path))
        if delivery.searched or delivery.flags & PROBE or path.code or \
                not delivery.may_have_arrived() or now < delivery.first_at + silence:
            return
        delivery.was_silent = True
        if path.listed_at < delivery.first_at:
            path.listed_at = now
            query = Query(delivery.capability, False, now + QUERY_SECONDS,
                          lambda error: self._noted(path, query, error, now), {})
            self.queries.start(query)

    @staticmethod
    def _noted(path: Path, query: Query, error: PosthasteError | None, at: float) -> None:
        if error is not None:
            path.listed_at = 0.0
            return
        oldest = min((each.first_at for each in path.deliveries if each.was_silent), default=at)
        path.listed = {agent: last for agent, last in (path.listed or {}).items() if last >= oldest}
        path.listed.update((agent.bytes, at) for agent in query.found)

    @staticmethod
    def _has_vanished(delivery: Delivery, query: Query) -> bool:
        """Whether a provider that may have the message is no longer listed."""
        if not delivery.was_silent or delivery.path is None or not delivery.path.listed:
            return False
        listed = {agent.bytes for agent in query.found}
        return any(last >= delivery.first_at and agent not in listed
                   for agent, last in delivery.path.listed.items())

    def replace(self, delivery: Delivery, now: float) -> None:
        """Finds another provider than the silent one."""
        if delivery.search is None and (delivery.parts is None or not delivery.parts.begun):
            self._add(Search(self.deliveries, delivery, delivery.holder), 0, now)

    def _add(self, search: Search, flags: int, now: float) -> None:
        """`flags`: of the query; 0: any other provider may begin the message."""
        key = search.delivery.capability, flags
        if key in self._waiting:
            self._waiting[key].append(search)
        else:
            self._query(key, [search], now)

    def _query(self, key: tuple[str, int], searches: list[Search], now: float) -> None:
        self._waiting[key] = []
        query = Query(key[0], bool(key[1]), now + QUERY_SECONDS,
                      lambda error: self._listed(key, query, searches, error), {})
        query.only_unavailable = bool(key[1] & ONLY_UNAVAILABLE)
        registration = self.deliveries.registration
        first_at = min(each.delivery.first_at for each in searches)
        query.since = first_at - (NEWS_SECONDS if first_at < registration.joined_at else
                                  SINCE_SLACK + registration.pace.round_trip)
        self.queries.start(query)

    def _listed(self, key: tuple[str, int], query: Query, searches: list[Search],
                error: PosthasteError | None) -> None:
        now, registration = self.deliveries.now, self.deliveries.registration
        unsettled = query.unsettled or not query.extended and registration.is_unsettled(now)
        for search in searches:
            delivery = search.delivery
            if delivery.search is not search:
                continue
            others = [agent.bytes for agent in query.found
                      if agent.bytes not in (search.candidate, registration.agent)]
            if error is not None or unsettled:
                delivery.asks_everyone |= unsettled
                search.end()
            elif query.unavailable and self._has_vanished(delivery, query):
                search.end()
            elif query.unavailable:
                search.ask(others, now)
            else:
                search.end()
                if others:
                    self.deliveries.replace(
                        delivery, others[self.deliveries.random() % len(others)], now)
        if following := [each for each in self._waiting.pop(key) if each.delivery.search is each]:
            self._query(key, following, now)
