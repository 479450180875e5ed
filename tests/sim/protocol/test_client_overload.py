# SPDX-License-Identifier: BSD-3-Clause
"""Retries, searches and pings never sustain an overload: near capacity, a fault's effects end."""
import contextlib
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest

from sim.clients import processes
from sim.clients.calls import Call
from sim.clients.wire import REGISTER

PROVIDERS, CALLS_PER_SECOND, LOAD, ETHERNET_BYTES = 20, 40, 0.8, 14
KINDS: dict[str, dict[str, Any]] = {
    "quick": {}, "long": {"work": 1}, "weighted": {"strategy": "weighted"}, "stream": {"parts": 5}}


class Period(NamedTuple):
    calls: list[Call]
    frames_per_call: float
    bits_per_second: float

    def p90_delay(self) -> float:
        delays = sorted(call.ended_at - call.started_at for call in self.calls)
        return delays[len(delays) * 9 // 10]


class Site(processes.World):
    def __init__(self, core: type) -> None:
        super().__init__(1, core, routers=1, lease=30)
        for _ in range(PROVIDERS):
            self.start(["job"])
        self.caller = self.start(delay=0.01, queue=0.2)
        self.clock.run(3)

    def load(self, kind: str, seconds: int, rate: float = CALLS_PER_SECOND) -> Period:
        uplink, calls = self.caller.up, []
        uplink.bytes = uplink.datagrams = 0
        for _ in range(round(seconds * rate)):
            calls.append(self.caller.call(Call("job", 500, timeout=10, **KINDS[kind])))
            self.clock.run(1 / rate)
        return Period(calls, uplink.datagrams / len(calls),
                      8 * (uplink.bytes + ETHERNET_BYTES * uplink.datagrams) / seconds)

    def disturb(self, kind: str, fault: str) -> None:
        if fault == "restart":
            self.cluster.crash(0)
            self.load(kind, 1)
            self.cluster.restart(0)
        elif fault == "outage":
            self.caller.up.cut = True
            self.load(kind, 1)
            self.caller.up.cut = False
        else:
            self.load(kind, 5, 1.1 * CALLS_PER_SECOND / LOAD)


@pytest.fixture(name="site")
def site_with_one_caller(core: type, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    monkeypatch.setattr(processes, "LOOK_SECONDS", 0.1)  # hundreds of streams may be waiting
    with contextlib.closing(Site(core)) as site:
        yield site


@pytest.mark.slow
@pytest.mark.parametrize("limit, kind, fault", [
    ("rate", "long", "restart"), ("rate", "long", "burst"), ("rate", "stream", "outage"),
    ("uplink", "quick", "outage"), ("uplink", "long", "restart"), ("uplink", "weighted", "burst"),
    ("uplink", "stream", "restart")])
def test_calls_return_to_normal(site: Site, limit: str, kind: str, fault: str) -> None:
    site.load(kind, 2)
    before = site.load(kind, 2)
    if limit == "rate":
        site.cluster.reload(
            {"port edge": {"agent_messages_per_second": round(CALLS_PER_SECOND / LOAD)}})
    else:
        site.caller.up.bits_per_second = before.bits_per_second / LOAD
    site.load(kind, 5)
    site.disturb(kind, fault)
    site.load(kind, 45)
    after = site.load(kind, 5)
    site.settle()
    assert {call.outcome for call in after.calls} == {"ok"}
    assert after.p90_delay() < before.p90_delay() + 0.3
    assert after.frames_per_call < 1.25 * before.frames_per_call
    assert sum(call.outcome != "ok" for call in site.calls) <= CALLS_PER_SECOND
    assert all(len(call.begun) <= 1 for call in site.calls)


@pytest.mark.parametrize("limit", ["rate", "uplink"])
def test_registrations_end_after_a_restart(site: Site, limit: str) -> None:
    if limit == "rate":
        site.cluster.reload({"agents": {"registrations_per_second": 5}})
    else:
        shared = site.caller.up
        for process in site.processes:
            process.up = shared
        shared.bytes = shared.datagrams = 0
        site.clock.run(5)
        shared.bits_per_second = 8 * (shared.bytes + ETHERNET_BYTES * shared.datagrams) / 5 / LOAD
    site.clock.run(1)
    site.cluster.restart(0)
    site.clock.run(30)
    site.cluster.requests.clear()
    site.clock.run(10)
    assert len(site.cluster.sessions) == len(site.processes)
    assert REGISTER not in {request.kind for request in site.cluster.requests}
    assert len(site.cluster.requests) < 12 * len(site.processes)
