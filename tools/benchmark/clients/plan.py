# SPDX-License-Identifier: BSD-3-Clause
"""The sizes and durations of the measurements."""
import dataclasses

MIB = 1 << 20


@dataclasses.dataclass(frozen=True)
class Plan:
    long_bytes: int = 10 * MIB
    long_timeout: float = 60.0
    round_trips_ms: tuple[int, ...] = (0, 2, 20, 100, 300)
    lossy_bytes: int = 10_000_000
    narrow_seconds: float = 15.0
    megabyte: int = 1_000_000
    senders: int = 100
    hold_seconds: float = 2.0  # from the arrival of a request until its provider is killed
    killed_timeout: float = 20.0
    age: int = 150_000  # requests
    idle_agents: int = 1_000
    idle_seconds: float = 10.0
    rounds: int = 11  # of each side of a comparison
    round_requests: int = 1_000  # all rounds together must not age an agent


# Shows that every measurement works. Its figures mean nothing.
QUICK = Plan(long_bytes=50_000, round_trips_ms=(2,), lossy_bytes=50_000, narrow_seconds=0.3,
             senders=2, hold_seconds=0.1, killed_timeout=2.0, age=200, idle_agents=3,
             idle_seconds=0.1, rounds=1, round_requests=64, megabyte=50_000)
