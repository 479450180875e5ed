# SPDX-License-Identifier: BSD-3-Clause
"""Agents get the same errors and quotas from one worker as from many."""
import collections

import pytest

from lab.keyed import Prover, keyed, write_secrets
from lab.site import R1, new_id
from sim.sites.agents import Traffic
from sim.sites.in_tests import virtual_laboratory
from sim.sites.run import opened
from sim.sites.scenario import WORKERS, Scenario
from sim.sites.virtual_site import VirtualSite
from sim.router.test_metrics import OPEN

SECRET = "5a" * 32


@pytest.fixture(name="site", params=[1, 32])
def site_of_one_router(build, request):
    with virtual_laboratory(build) as lab:
        site = VirtualSite(lab, OPEN, 1)
        site.configure(1, {"dataplane": {"workers": request.param},
                           "port edge": {"queues": request.param, "error_rate": 200}})
        yield site.start()


def agents_at(site, count, secret=""):
    """Each has its own UDP port, which selects its queue."""
    agents = [site.lab.agent(site.host(), "10.7.0.11", R1) for _ in range(count)]
    agents = [keyed(agent, Prover(secret)) if secret else agent for agent in agents]
    for agent in agents:
        agent.register(lease_ms=600_000)
    return agents


def received(*agents):
    return sum(1 for agent in agents for _ in iter(lambda: agent.receive(0), None))


def offer(site, senders, to, receivers, **fields):
    """Sends 640 frames in one second. Returns how many frames the receivers get."""
    count = 0
    for turn in range(20):
        site.lab.clock.let_pass(0.04)
        for number in range(32):
            senders[(turn + number) % len(senders)].send(to, **fields)
        site.lab.clock.let_pass(0.01)
        count += received(*receivers)
    return count


@pytest.mark.parametrize("senders", [1, 32])
@pytest.mark.sampled
def test_a_port_has_one_error_rate(site, senders):
    agents = agents_at(site, senders)
    # Half of error_rate as a burst and again as the rate, less the reserve for other senders.
    assert 160 <= offer(site, agents, agents[0].id, agents, want_error=True, hop_limit=0) <= 200


@pytest.mark.parametrize("senders", [1, 32])
@pytest.mark.sampled
def test_a_tenant_has_one_quota(site, senders, tmp_path):
    site.faults.reconfigure({"tenant shop": {
        "secret_file": write_secrets(tmp_path / "shop", SECRET), "messages_per_second": 100}}, 1)
    receiver, *agents = agents_at(site, senders + 1, SECRET)
    passed = offer(site, agents, receiver.id, [receiver])
    assert 190 <= passed <= 200
    limit, = site.routers[1].command("show", "rate-limits")["limits"]
    assert limit["refused"] == 640 - passed


@pytest.mark.parametrize("workers", [1, 4, 32])
@pytest.mark.sampled
def test_200_requests_a_second_to_unknown_ids_all_get_their_error(build, workers):
    with opened(build, 1, Scenario(rules=False, policy=False)) as (site, agents):
        site.configure(1, {"dataplane": {"workers": workers}, "port edge": {"queues": workers}})
        site.start()
        caller = agents.guest("caller", R1).opened()
        agents.clock.let_pass(5)
        unknown = [str(new_id()) for _ in range(2_000)]
        caller.add(Traffic("request", unknown, 0.005, turns=800, timeout=2.0))
        agents.clock.let_pass(7)
        assert collections.Counter(call.error for call in caller.calls) == {"unknown agent": 800}


def test_seeds_vary_workers_and_queues():
    sites = [Scenario.of(seed) for seed in range(100)]
    assert {site.workers for site in sites} == set(WORKERS)
    assert {site.edge_queues - site.workers for site in sites} >= {-1, 0, 1}
    assert {site.fabric_queues for site in sites} >= {1, 2, 3}
