# SPDX-License-Identifier: BSD-3-Clause
"""The traffic of the history check, as a script for the role `record` of testkit/agents."""
from __future__ import annotations

import dataclasses
import math
from collections.abc import Iterator

SHORT, MEDIUM, LONG = 100, 5_000, 20_000
PING_MS, CALL_MS, TIMEOUT_MS, FLUSH_MS = 100, 300, 8_000, 35_000
PAIRS, BURST = 6, 6
LISTINGS = {1: "providers", 3: "gather", 5: "providers"}  # by turn, of seven
KINDS = {"plain": "plain-send", "bare": "bare-send", "retry": "request"}  # other than the verb


def wait(verb: str, ms: int) -> str:
    return f"{verb} - - - 0 0 {ms}"


@dataclasses.dataclass
class Workload:
    ids: dict[str, str]  # of the peers, by name
    pinged: list[str]
    flushes: bool  # as in C: a send has no timeout, outcome or conversation of its own

    def script(self) -> str:
        loops = self.pings(), self.ordered_messages(), self.peer_calls(), self.provider_calls()
        return "".join(f"{number} {step}\n" for number, loop in enumerate(loops) for step in loop)

    def call(self, verb: str, name: str, size: int, conversation: int = 0, kind: str = "") -> str:
        ms = TIMEOUT_MS
        if verb in ("send", "plain") and self.flushes:
            ms = FLUSH_MS + (2 * PAIRS * CALL_MS if name in self.ids else TIMEOUT_MS)
        kind = kind or KINDS.get(verb, verb)
        return f"{verb} {kind} {name} {self.ids.get(name, name)} {conversation} {size} {ms}"

    def pings(self) -> Iterator[str]:
        yield from (self.call("ping", peer, 0) for peer in self.pinged)
        yield wait("pause", PING_MS)

    def ordered_messages(self) -> Iterator[str]:
        for turn in range(math.lcm(2, 3, 5)):
            for pair in range(turn * PAIRS, (turn + 1) * PAIRS):
                # The short message must not overtake a longer one.
                verbs = ("plain" if pair % 5 < 3 else "send", "plain" if pair % 2 else "send")
                for verb, size in zip(verbs, (SHORT if pair % 4 else MEDIUM, SHORT)):
                    yield self.call(verb, self.pinged[pair % len(self.pinged)], size, 7)
                yield wait("pause", CALL_MS)
            yield from self.burst(turn)
            if self.flushes:
                yield wait("flush", FLUSH_MS)

    def burst(self, turn: int) -> Iterator[str]:
        """Anycast and pub/sub messages without a pause, so that the client batches them."""
        to = "a/spare" if turn % 3 == 2 else "a/work"
        for place in range(BURST):
            kind = "forbidden-send" if turn % 5 == 0 and place == 3 else ""
            yield self.call("plain" if turn % 5 > 1 else "send", to, SHORT,
                            0 if self.flushes else 9 * (turn % 2), kind)
        yield self.call("bare", to, SHORT)
        for place in range(BURST):
            yield self.call("all", to, MEDIUM if to == "a/work" and place == 3 else SHORT)

    def peer_calls(self) -> Iterator[str]:
        peers = list(self.ids)
        for turn in range(math.lcm(4, 13, len(peers))):
            kind = "stream" if turn % 4 == 1 else "request"
            yield self.call(kind, peers[turn % len(peers)], (LONG, MEDIUM, SHORT, SHORT)[turn % 4],
                            kind="forbidden" if turn % 13 == 12 else kind)
            yield wait("pause", CALL_MS)

    def provider_calls(self) -> Iterator[str]:
        for turn in range(math.lcm(3, 5, 7)):
            yield self.call("request" if turn % 3 else "retry",
                            "a/spare" if turn % 5 == 4 else "a/work",
                            SHORT if turn % 7 else MEDIUM, turn % 5 % 4)
            if turn % 7 in LISTINGS:
                yield self.call(LISTINGS[turn % 7], "a/spare" if turn % 2 else "a/work", SHORT)
            yield wait("pause", CALL_MS)
