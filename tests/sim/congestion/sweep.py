# SPDX-License-Identifier: BSD-3-Clause
"""Each shape on each network, as the median of three seeds: tools/test --only congestion."""
import statistics

import pytest

from .cells import Network, measure
from .shapes import NETWORKS, SHAPES

# The cells that may cost over three times their payload. A policer drops all first windows at once.
COSTLY_CELLS = {"policer": 4, "100M-near": 2}
# The simulated seconds of each shape without a pacer, in the order of NETWORKS. None: a flood.
UNPACED_SECONDS = {
    "one-peer": (2.65, 2.65, 1.45, 0.268, 0.72, 0.328, 0.327, 0.027, 0.108),
    "fan-out": (2.81, 2.29, 1.86, 0.33, 0.838, 0.337, 0.323, 0.085, 0.023),
    "incast": (5.75, 5.11, 3.52, 0.651, 0.695, 0.728, 0.61, 0.056, 0.154),
    "replies": (5.06, 4.58, 3.15, 0.665, 0.991, 0.607, 0.587, 0.103, 0.424),
    "shared-uplink": (4.95, 5.09, 2.93, 0.609, 0.905, 0.537, 0.523, 0.076, 0.053),
    "one-topic": (2.61, 2.3, 1.21, 0.432, 0.696, 0.733, 2.44, 0.046, 0.17),
    "topics": (None, 3.14, None, None, 1.19, 0.62, 0.564, 0.292, 0.128),
    "publishers": (None, 2.17, None, 0.387, 1.61, 0.471, 0.415, 0.086, 0.127),
    "subscribers": (None, 4.56, 2.92, None, 2.4, 1.38, 1.12, 0.356, 0.0415),
    "slow-subscriber": (5.44, 2.07, 1.09, 1.17, 1.16, 0.682, 1.66, 0.027, 0.178),
    "slow-peers": (2.69, 2.67, 1.4, 0.271, 0.553, 0.328, 0.32, 0.204, 0.392),
    "mixed": (4.44, 3.6, 2.32, 0.515, 1.1, 0.473, 0.492, 0.046, 0.118)}
SINGLE_FLOWS = ("one-peer", "one-topic")


def median_of_seeds(core, shape, network):
    results = [measure(core, SHAPES[shape], network, seed) for seed in (1, 2, 3)]
    assert not any(each.lost or each.failovers for each in results), (shape, results)
    return type(results[0])(*map(statistics.median, zip(*results)))


@pytest.mark.parametrize("network", NETWORKS)
def test_all_shapes(core, network):
    results = {shape: median_of_seeds(core, shape, NETWORKS[network]) for shape in SHAPES}
    slow = []
    for shape, result in results.items():
        unpaced = UNPACED_SECONDS[shape][[*NETWORKS].index(network)]
        print(f"{network:12}{shape:16}{result.cost:4.1f} times the bytes {result.seconds:7.3f} s",
              f"({result.seconds / unpaced:.2f} times unpaced)" if unpaced else "")
        limit = (1.15 if shape in SINGLE_FLOWS else 2) * (unpaced or result.link_seconds + 0.5)
        slow += [shape] * (result.seconds > limit)
    assert not slow
    assert sum(each.cost > 3 for each in results.values()) <= COSTLY_CELLS.get(network, 0)
    assert max(each.cost for each in results.values()) < 4


@pytest.mark.parametrize("shape, unpaced", [("one-peer", 7.07), ("one-topic", 4.37)])
def test_random_loss_does_not_slow_a_single_flow(core, shape, unpaced):
    assert median_of_seeds(core, shape, Network(100, 20, 20, loss=0.1)).seconds < 1.15 * unpaced
