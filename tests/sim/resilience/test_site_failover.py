# SPDX-License-Identifier: BSD-3-Clause
"""Requests while providers and routers die for good, close or restart."""
import contextlib
import dataclasses
import signal
import struct
import uuid

import pytest

from lab.site import R1, R2, R3
from sim.sites.agents import Repeat, Traffic
from sim.sites.run import opened
from sim.sites.scenario import WORK, Scenario

SCENARIO = Scenario(sockets=(1, 2, 3), tags=False, policy=False, rules=False)
ROUTER_LISTS = (R1, R2), (R2, R3), (R3, R1)
REQUESTS = 600


class Service:
    """Nine providers. Provider N has host N + 1 and router N % 3 + 1; the caller has router 1."""

    def __init__(self, site, agents, providers, offer):
        self.offer = offer
        self.site, self.agents, self.wait = site.start(), agents, agents.clock.let_pass
        self.providers = {number: self.provider(number) for number in providers}
        self.caller = agents.guest("caller", R1, R3, host=12).opened()
        self.wait(3)

    def provider(self, number):
        return self.agents.guest("provider", *ROUTER_LISTS[number % 3], capability=self.offer,
                                 host=number + 1)

    def lose_host(self, number=4):
        self.site.faults.drop(f'iifname "h{number + 1}"', f'oifname "h{number + 1}"')
        self.providers[number].kill()

    def lose_router(self, router):
        self.site.faults.cut(router, *self.site.networks)
        self.site.faults.kill(router)

    def lose_machine(self, router=2):
        self.lose_router(router)
        for number in self.providers:
            if number % 3 + 1 == router:
                self.lose_host(number)

    def lose_router_and_close(self, router=2):
        self.lose_router(router)
        self.wait(0.7)
        self.providers[2].process.send_signal(signal.SIGTERM)

    def lose_own_router_and_close(self):
        self.lose_router_and_close(1)


@contextlib.contextmanager
def running(build, seed=1, providers=range(9), offer=WORK, **changes):
    with opened(build, seed, dataclasses.replace(SCENARIO, **changes)) as (site, agents):
        service = Service(site, agents, providers, offer)
        yield service
        assert all(len(call.arrivals) <= 1 for call in service.caller.calls)


@pytest.mark.slow
@pytest.mark.parametrize("fault, failures_max", [
    (Service.lose_host, 20), (Service.lose_machine, 20), (Service.lose_router_and_close, 0),
    (Service.lose_own_router_and_close, 0)])
def test_few_of_3000_requests_fail_in_an_outage(build, fault, failures_max):
    answered = 0
    for seed in range(1, 6):
        with running(build, seed) as service:
            # Without a retry, a request that the lost router had fails if a provider exits.
            service.caller.add(Traffic("request", [WORK], 0.01, turns=REQUESTS, **(
                {} if failures_max else {"repeat": Repeat.IF_GONE})))
            service.wait(2)
            fault(service)
            service.wait(9)
            answered += sum(call.outcome == "ok" for call in service.caller.calls)
    assert 5 * REQUESTS - answered <= failures_max


def frames_of(agent, capture):
    """Counts the frames that the agent's host sends or receives, also in shared datagrams."""
    count, at = 0, 24
    while at < len(capture):
        size, = struct.unpack_from("I", capture, at + 8)
        packet, at = capture[at + 16:at + 16 + size], at + 16 + size
        if bytes((10, 7, 0, 22)) in (packet[26:30], packet[30:34]):
            count += packet.count(uuid.UUID(agent.id).bytes)
    return count


@pytest.mark.slow
@pytest.mark.parametrize("seeds, after_outage", [(range(1, 6), False), ([1], True)])
def test_a_healthy_request_takes_two_frames(build, tmp_path, seeds, after_outage):
    for seed in seeds:
        with running(build, seed) as service:
            if after_outage:
                service.caller.add(Traffic("request", [WORK], 0.01, turns=1_400, timeout=60))
                service.lose_host()
                service.wait(15)
            service.agents.clock.do("set_switch", capture=tmp_path / "pcap")
            service.caller.add(Traffic("request", [WORK], 0.01, turns=REQUESTS))
            service.wait(7)
            frames = frames_of(service.caller, (tmp_path / "pcap").read_bytes())
            assert 2 <= frames / REQUESTS <= (2.3 if after_outage else 2.2)


@pytest.mark.parametrize("kind, timeout, idle_seconds", [
    ("request", 4, 0), ("request", 120, 0), ("send", 120, 0), ("request", 1, 34)])
@pytest.mark.sampled
def test_a_conversation_leaves_a_dead_machine(build, kind, timeout, idle_seconds):
    with running(build, providers=[1]) as service:
        service.caller.add(Traffic(kind, [WORK], conversations=[5], turns=1))
        service.wait(1)
        spare = service.provider(2).opened()
        service.lose_machine()
        died_at = service.agents.clock.now()
        service.wait(idle_seconds)
        service.caller.add(Traffic(kind, [WORK], 0.2, conversations=[5], timeout=timeout,
                                   turns=5 * (38 - idle_seconds)))
        service.wait(45 - idle_seconds)
        calls = service.caller.calls[1:]
        moved = [call for call in calls if call.arrivals]
        assert {call.arrivals[0].process for call in moved} == {spare.recorded}
        assert 30 <= moved[0].end - died_at <= 35
        assert {call.outcome for call in calls if call.begin > died_at + 33} == {"ok"}


@pytest.mark.slow
@pytest.mark.parametrize("providers, store", [((0, 1, 4), True), ((0, 1, 2), False)],
                         ids=["never used", "abandoned"])
def test_short_timeouts_suffice_while_an_unrelated_router_keeps_crashing(build, store, providers):
    with running(build, providers=providers, store=store) as service:
        for crash in range(9):
            with service.site.faults.kill(3):
                service.wait(3 if crash == 0 else 0.5)
            if crash >= 3:
                service.caller.add(Traffic("request", [WORK], 0.001, turns=1))  # resets the RTO
                service.wait(0.3)
                with service.site.faults.drop('iifname "h12"'):
                    service.caller.add(Traffic("request", [WORK], 0.001, burst=4, turns=1,
                                               timeout=0.2))
                    service.wait(0.005)
            service.wait(0.6)
        assert [call.outcome for call in service.caller.calls] == 30 * ["ok"]
        assert sum(call.span.seconds > 0.004 for call in service.caller.calls) == 24


@pytest.mark.slow
@pytest.mark.parametrize("router, offer", [(1, WORK), (2, WORK), (2, "a/*")])
def test_no_duplicate_while_a_restarted_router_lacks_a_stalled_provider(build, router, offer):
    """The routers forget the provider before the caller has seen it, and stay unsettled."""
    with running(build, providers=(0, 1), offer=offer, store=False) as service:
        service.caller.add(Traffic("request", [WORK], 0.001, burst=10, turns=1))
        service.wait(1)
        faults, stalled = service.site.faults, service.providers[router - 1]
        with faults.drop(f'iifname "h{router}"'):
            service.caller.add(Traffic("request", [WORK], 0.001, burst=20, turns=1, timeout=30))
            service.wait(0.005)
            stalled.process.send_signal(signal.SIGSTOP)
        assert any(call.arrivals and call.outcome != "ok" for call in service.caller.calls)
        with faults.drop('iifname "h12"'):
            faults.kill(router).undo()
            service.wait(0.2)
        for _ in range(10):
            faults.kill(3).undo()
            service.wait(1.2)
        stalled.process.send_signal(signal.SIGCONT)
        service.wait(8)
        assert {(call.outcome, len(call.arrivals)) for call in service.caller.calls} == {("ok", 1)}
