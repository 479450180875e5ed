# SPDX-License-Identifier: BSD-3-Clause
"""The features that a seed enables, and the values that it draws for them.

Each seed enables only a subset, because features hide each other's bugs: a pool whose handlers all
fail has no backlog, and a caller that is being throttled moves no requests."""
import random

from ..c_core import REPEATS, STRATEGIES

TRACEPARENTS = [f"00-{number:032x}-{number:016x}-0{number % 2}" for number in (1, 2, 4)]
# Around the limits of one frame, of the first flight of fragments, and of a batch.
SIZES = (8, 9, 470, 490, 1_150, *range(1_290, 1_410, 17), 8_900, 44_000, 66_000, 150_000)
# The values of each option. Those of calls have the names of the fields of Call.
CALL_OPTIONS = {
    "waits": (True,), "priority": (1, 8, 10), "traceparent": TRACEPARENTS, "strategy": STRATEGIES,
    "headers": ({"empty": ""}, {"long": "x" * 3_000}), "size": SIZES, "conversation": (1, 3)}
REQUEST_OPTIONS = {
    "repeat": REPEATS, "repeats_max": (0, 1, 5), "failure": ("", "not-found"),
    "work": (0.002, 0.07, 0.3, 2.5), "answer_size": SIZES[:-3], "parts": (1, 5),
    "joined_bytes": (4, 2_000)}
AGENT_OPTIONS = {
    "name": (b"agent", "ä".encode() * 127), "lease_ms": (5_000, 60_000),
    "mtu": (1_280, 1_500, 9_216), "key_file": (True,), "notify": (True,), "binding": (True,),
    "rank": ("@90", "@10", "*1", "*1000", "@50*300"), "more_offers": (3, 40),
    "load": (0, 500, 1_000)}
# One value applies to the whole history.
SHARED_OPTIONS = {
    "slots": (1, 1, 2, 5), "pattern": ("j*", "j?[a-c]"), "secret_file": (True,),
    "rate_limit": (1_000, 5_000), "to_provider": (True,), "conversation_names": (True,),
    "queue_timeout": (0.003, 0.1, 1)}
# With "defaults", a request has no retry option, and a message is plain.
OPTIONS = CALL_OPTIONS | REQUEST_OPTIONS | AGENT_OPTIONS | SHARED_OPTIONS | {"defaults": (True,)}


class Draws:
    """`activities`: the names of further features. `density`: the share of all that is enabled."""

    def __init__(self, seed, activities, density=None):
        self.random = pick = random.Random(f"swarm {seed}")
        density = density or pick.choice((0.15, 0.3, 0.6))
        self.rates = {}  # of the enabled features: the share of calls or agents that use each
        for name in (*OPTIONS, *activities):
            own = random.Random(f"{name} {seed}")  # so a new feature changes no other seed's subset
            if own.random() < density:
                self.rates[name] = own.choice((0.1, 0.5, 1))
        self.burst_share = pick.choice((0.15, 0.15, 0.4, 1))  # of the history's own calls
        self.shared = {name: pick.choice(values) if name in self else None
                       for name, values in SHARED_OPTIONS.items()}

    def __contains__(self, name):
        return name in self.rates

    def __str__(self):
        return ", ".join(self.rates) or "no features"

    def applies(self, name):
        return name in self and self.random.random() < self.rates[name]

    def value(self, name, default=None):
        """For one call or agent."""
        return self.random.choice(OPTIONS[name]) if self.applies(name) else default
