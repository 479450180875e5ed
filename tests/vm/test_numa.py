# SPDX-License-Identifier: BSD-3-Clause
"""A server with two NUMA nodes. numa_matrix.py has many more servers and starts."""
from __future__ import annotations

import pytest

from vm.numa_server import NO_NODE, Case, Seen, Server, assert_released, assert_started

SERVER = Server((768, 512))
TAKEN_BACK = Case(cards=(0, 1), agents=1_000, backup=NO_NODE, vanishes=True)
# TAKEN_BACK is the last, since it removes a NIC.
CASES = (Case(cards=(0, 1), agents=50_000),
         Case(cards=(1, 0), agents=50_000, cores=(0, 1), pages="even", doctor=True), TAKEN_BACK)


@pytest.fixture(name="starts", scope="module")
def one_boot() -> list[Seen]:
    return SERVER.run(CASES)


def test_the_kernel_gets_its_nics_back_from_a_running_router(starts: list[Seen]) -> None:
    assert_released(TAKEN_BACK, starts[-1])


def test_a_server_with_two_nodes_starts_what_the_check_passes(starts: list[Seen]) -> None:
    by_service, by_hand, _ = starts
    assert_started(SERVER, CASES[0], by_service)
    assert [row["pool"] for row in by_service["memory"]["pools"]] == [
        "frames", "frames_node1", "control"]
    assert_started(SERVER, CASES[1], by_hand)
    assert "not enough hugepages on NUMA node 0" in by_hand["refusal"]
    found = [(each["level"], each["topic"], each["subject"])
             for each in by_hand["doctor"]["findings"]]
    assert {("problem", "hugepages", "node 0"), ("ok", "hugepages", "node 1"),
            ("warning", "numa", "")} <= set(found)
