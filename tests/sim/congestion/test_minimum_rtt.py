# SPDX-License-Identifier: BSD-3-Clause
"""The minimum RTT is neither too low nor too high, whatever a caller has sent before."""
import random
from statistics import median

import pytest

from sim.clients.seeds import FIRST_SEED

from .cells import Network
from .minimum_rtt import Transfers, tcp_share, transfer_seconds
from .shapes import NETWORKS


def median_seconds(core, transfers, earlier, count):
    return median(transfer_seconds(core, transfers, earlier, FIRST_SEED + n) for n in range(count))


def test_twelve_transfers_to_a_far_provider_take_a_second_after_a_call_to_a_near_one(core):
    """At 5% loss, one run in five leaves slow start early, even without the near provider."""
    assert median_seconds(core, Transfers(), "near provider", 15) <= 1


@pytest.mark.parametrize("draw", range(2))
@pytest.mark.parametrize("earlier", ["near provider", "provider's link", "own link"])
@pytest.mark.sampled
def test_a_shorter_rtt_in_the_past_does_not_slow_transfers(core, earlier, draw):
    pick = random.Random(f"{FIRST_SEED} {earlier} {draw}")
    count = pick.choice((1, 6, 20))
    transfers = Transfers(count, 1_000_000 // count, pick.choice((0.4, 2, 10)),
                          pick.choice((40, 80, 200)), pick.choice((20, 100)), loss=0.015)
    assert median_seconds(core, transfers, earlier, 3) < \
        2 * median_seconds(core, transfers, "nobody", 3), transfers


@pytest.mark.slow
def test_tcp_keeps_its_share_beside_transfers_to_a_hundred_providers(core):
    """The model of TCP keeps about 30% here, and Linux about 40%."""
    shares = [tcp_share(core, NETWORKS["10M-shallow"], 100, 100_000, "names", FIRST_SEED + n)
              for n in range(3)]
    assert median(shares) >= 0.25, shares


@pytest.mark.parametrize("draw", range(2))
@pytest.mark.parametrize("known_by", ["names", "ids", "pool", "nothing"])
@pytest.mark.sampled
def test_transfers_that_begin_behind_a_queue_do_not_starve_tcp(core, known_by, draw):
    pick = random.Random(f"{FIRST_SEED} {known_by} {draw}")
    network = Network(pick.choice((4, 8, 16)), pick.choice((10, 20, 40)), pick.choice((20, 40)))
    providers = pick.choice((8, 15, 25))
    shares = [tcp_share(core, network, providers, 3_000_000 // providers, known_by, FIRST_SEED + n)
              for n in range(3)]
    assert median(shares) >= 0.2, (network, providers, shares)
