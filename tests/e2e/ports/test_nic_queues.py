# SPDX-License-Identifier: BSD-3-Clause
"""Queue counts and thresholds that drivers accept; see tests/support/stand_in_card.h."""
from typing import Any

import pytest

from lab.laboratory import Laboratory, program
from lab.namespaces import run, wait_until
from lab.router import Router

Keys = dict[str, Any]

NICS = ["0000:b0:00.0,no-rx=1", "0000:b0:00.1,no-rx=1"]
SINGLE = {"device": NICS[0]}
BOND = {"bond": "active-backup", "members": NICS}


def router_on(lab: Laboratory, cards: str, keys: Keys, workers: int = 1) -> Router:
    """`cards` is one model, or two joined by "+"."""
    models = cards.split("+")
    sections = [("eal", {"extra": "--no-pci --iova-mode va"}),  # skips the search in sysfs
                ("dataplane", {"workers": workers, "ring_budget": 1}),
                ("port lan", {"addresses": "10.7.0.1/24", "queues": "auto", **keys})]
    router: Router = lab.router("r", sections, lab.namespace("r"), card=models[0],
                                idle_sleep_us=10_000)
    router.environment["POSTHASTE_STAND_IN_SECOND"] = models[-1]
    return router


def assert_before_and_after_reset(router: Router, **expected: object) -> None:
    def shown() -> Keys:
        port = router.ports()["lan"]
        return {key: port[key] for key in expected}
    assert shown() == expected
    router.order_card("reset")
    router.await_logged("was reset")
    wait_until(lambda: all(member["link"] for member in router.command("show", "bonds")))
    assert shown() == expected


@pytest.mark.parametrize("card, keys, workers, rx, tx", [
    pytest.param("iavf", SINGLE, 32, 16, 16, marks=pytest.mark.slow),
    ("iavf", {**SINGLE, "queues": 4}, 17, 4, 16),
    ("iavf", BOND, 17, 16, 16),
    pytest.param("i40e", SINGLE, 65, 64, 64, marks=pytest.mark.slow),
    ("bnxt_few_rings", {**SINGLE, "link_speed": "25g"}, 17, 8, 8),
    ("ice+bnxt_few_rings", BOND, 9, 8, 8)])
def test_refused_queue_counts_are_lowered(
        lab: Laboratory, card: str, keys: Keys, workers: int, rx: int, tx: int) -> None:
    router = router_on(lab, card, keys, workers).start()
    lowered = f"started with {rx} receive and {tx} transmit queues"
    wait_until(lambda: lowered in router.log_text(), what=router.log_text)
    assert "autonegotiation" not in router.log_text()
    assert_before_and_after_reset(router, rx_queues=rx, tx_queues=tx)
    wait_until(lambda: router.ports()["lan"]["up"])


def test_an_explicit_queue_count_is_not_lowered(lab: Laboratory) -> None:
    router = router_on(lab, "iavf", {**SINGLE, "queues": 17}, 17).launch()
    assert router.wait() > 0
    assert "the device refuses 17 receive queues" in router.log_text()


@pytest.mark.parametrize("card, keys", [
    ("ice", SINGLE), ("ice", BOND), ("i40e", {**BOND, "bond": "lacp"}), ("mlx5+ice", BOND)])
def test_ports_and_bond_members_use_vector_receive(lab: Laboratory, card: str, keys: Keys) -> None:
    router = router_on(lab, card, keys).start()
    assert_before_and_after_reset(
        router, rx_burst_mode="Vector AVX2 Offload", tx_burst_mode="Vector AVX2")
    ctl = program(lab.build, "posthastectl")
    assert "AVX2 Offload" in run(ctl, "--socket", router.socket, "--wide", "show", "ports").stdout
