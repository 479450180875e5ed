# SPDX-License-Identifier: BSD-3-Clause
"""A server with two NUMA nodes. numa_matrix.py has many more servers and starts."""
from __future__ import annotations

from vm.numa_server import Case, Server, assert_started


def test_a_server_with_two_nodes_starts_what_the_check_passes() -> None:
    server = Server((768, 512))
    cases = (Case(cards=(0, 1), agents=50_000),
             Case(cards=(1, 0), agents=50_000, cores=(0, 1), pages="even", doctor=True))
    by_service, by_hand = server.run(cases)
    assert_started(server, cases[0], by_service)
    assert [row["pool"] for row in by_service["memory"]["pools"]] == [
        "frames", "frames_node1", "control"]
    assert_started(server, cases[1], by_hand)
    assert "not enough hugepages on NUMA node 0" in by_hand["refusal"]
    found = [(each["level"], each["topic"], each["subject"])
             for each in by_hand["doctor"]["findings"]]
    assert {("problem", "hugepages", "node 0"), ("ok", "hugepages", "node 1"),
            ("warning", "numa", "")} <= set(found)
