# SPDX-License-Identifier: BSD-3-Clause
"""A few cells of sweep.py, and cells and topologies that a seed draws."""
import random

import pytest

from sim.clients.seeds import HISTORIES, seeds_in_parts

from . import shapes
from .cells import Network, measure
from .shapes import NETWORKS, SHAPES
from .topologies import KINDS, Topology, draw_topology, measure_rates

SHALLOW = NETWORKS["10M-shallow"]


@pytest.mark.parametrize("shape", ["topics", "publishers", "subscribers", "fan-out", "incast"])
@pytest.mark.sampled
def test_many_flows_share_a_shallow_queue(core, shape):
    result = measure(core, SHAPES[shape], SHALLOW)
    assert result.lost == 0 and result.cost < 3, result
    assert result.seconds < 2 * result.link_seconds and result.small_call_seconds < 2, result


@pytest.mark.parametrize("network", ["10M-shallow", "10M-deep"])
@pytest.mark.slow
def test_own_traffic_causes_no_failover(core, network):
    for seed in range(1, 6):
        assert measure(core, SHAPES["shared-uplink"], NETWORKS[network], seed).failovers == 0, seed


def test_reordering_does_not_slow_a_topic(core):
    result = measure(core, SHAPES["one-topic"], NETWORKS["reordering"])
    assert result.seconds < 3 * result.link_seconds and result.cost < 1.1, result


def test_slow_peers_do_not_hold_back_a_fast_one_that_loses_frames_too(core):
    result = measure(core, shapes.two_links, SHALLOW)
    assert result.fast_peer_seconds < 0.5 < 2 < result.seconds, result


def draw_cell(seed):
    pick = random.Random(seed)
    peers, topics = pick.choice((3, 10, 30, 60)), pick.choice((1, 4, 20, 60))
    size = 1_000_000 // peers
    traffic = pick.choice((
        (shapes.fan_out, peers, size), (shapes.incast, peers, size), (shapes.replies, peers, size),
        (shapes.fan_out, peers, size, 1, True), (shapes.shared_uplink, peers, size),
        (shapes.mixed, peers, size // 2, topics, 500 // topics),
        (shapes.pubsub, 1, topics, 3, 1_000 // topics, True),
        (shapes.pubsub, 1, topics, 1, 1_000 // topics, False),
        (shapes.pubsub, peers, 1, 1, 1_000 // peers, pick.random() < 0.5),
        (shapes.pubsub, 1, 1, peers, 1_000 // peers, False)))
    return traffic, Network(pick.choice((5, 20, 100, 1_000)), pick.choice((0.2, 5, 40)),
                            pick.choice((5, 20, 200)), loss=pick.choice((0, 0, 0.01)))


@seeds_in_parts(HISTORIES // 5)
def test_seeded_cells_lose_nothing_and_bound_their_bytes(core, seeds):
    for seed in seeds:
        (shape, *arguments), network = draw_cell(seed)
        result = measure(core, shape(*arguments), network, seed)
        assert result.lost == result.failovers == 0 and result.cost < 4.5, \
            f"seed {seed}: {shape.__name__}{arguments} on {network}: {result}"


@pytest.mark.parametrize("peer_mbit", [(1,) * 8 + (20,), (0.5, 0.5, 0.5, 1, 1, 2, 5)], ids=len)
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.sampled
def test_a_bottleneck_of_one_peer_slows_only_that_peer(core, kind, peer_mbit):
    rates = measure_rates(core, Topology(kind, 1_000, peer_mbit))
    assert rates.lost == 0 and min(rates.shares) >= 0.65 and rates.cost < 1.4, rates


@pytest.mark.slow
def test_a_sender_that_wakes_up_late_fills_its_uplink(core):
    rates = measure_rates(core, Topology("replies", 40, (1_000,) * 10, rtt_ms=1, pause_ms=20))
    assert rates.lost == 0 and rates.total >= 0.85 and min(rates.shares) >= 0.4, rates


@seeds_in_parts(HISTORIES // 5)
def test_seeded_topologies_give_each_peer_its_share(core, seeds):
    """Flows compete for a full uplink like TCP connections, so not for equal shares. A feed sends
    in bursts, which a short queue drops even if the feed is alone."""
    for seed in seeds:
        topology = draw_topology(seed)
        rates = measure_rates(core, topology, seed)
        has_own_limits = topology.uplink_mbit > sum(topology.peer_mbit)
        least = 0.5 if has_own_limits and topology.kind != "topics" else 0.2
        assert rates.lost == 0 and min(rates.shares) >= least and rates.total >= 0.55 and \
            rates.cost < 1.6, f"seed {seed}: {topology}: {rates}"
