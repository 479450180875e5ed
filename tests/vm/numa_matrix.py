# SPDX-License-Identifier: BSD-3-Clause
"""What --check passes, starts: with 1, 2, 4 and 8 NUMA nodes, both page sizes, cards on each node,
and several sizes of the tables. Runs by name: tools/test --only numa."""
from __future__ import annotations

import itertools

import pytest

from vm.numa_server import NO_NODE, Case, Server, assert_released, assert_started

AGENTS = (10_000, 50_000, 1_000_000, 1_000, 100_000, 20_000, 500_000, 200_000)


def server_with(nodes: int, iommu: bool = True) -> Server:
    """Each node has an aligned gigabyte that the kernel does not need for itself."""
    return Server((4_608, *[2_048] * (nodes - 1)), iommu)


def cases_for(nodes: int) -> list[Case]:
    """Each node has the first card once with each page size. The other values go round."""
    last = nodes - 1
    agents = itertools.cycle(AGENTS)
    cases = [Case((last, NO_NODE), 2_000_000, gigabyte=True)]  # needs pages of both sizes
    for gigabyte, node in itertools.product((True, False), range(nodes)):
        other = (node + 1) % nodes if nodes > 1 and node % 3 != 2 else NO_NODE
        far = (node + nodes // 2) % nodes
        cores = ((), (2 * far, 2 * node + 1), (2 * node, 2 * far + 1))[(node + gigabyte) % 3]
        cases.append(Case((node, other), next(agents), cores, gigabyte=gigabyte))
    pair = (last, 0 if last else NO_NODE)
    cases += [Case(pair, count, pages="even") for count in (10_000, 50_000, 1_000_000)]
    cases += [Case(pair, 100_000, more="[lookup]\ntable = no\ncache_kb = 16384"),
              Case(pair, 100_000, more="memory_mb = 600")]
    if last:
        cases.append(Case((0, NO_NODE), 500_000, (0, 1), pages="far"))
    if nodes >= 4:
        cases.append(Case((0, NO_NODE), 50_000, (0, 1), bond=(2, 3)))
    return cases


@pytest.mark.parametrize("nodes, iommu", [(1, True), (2, True), (2, False), (4, True), (8, True)])
def test_what_the_check_passes_starts(nodes: int, iommu: bool) -> None:
    server, cases = server_with(nodes, iommu), cases_for(nodes)
    for case, seen in zip(cases, server.run(cases)):
        assert_started(server, case, seen)
        if case.pages == "far":
            assert f"the route table is on NUMA node {nodes - 1}," in seen["check"]["text"]
    print(f"\nmeasured: {len(cases)} starts with {nodes} nodes", "" if iommu else "and no IOMMU")


def test_a_table_that_its_node_cannot_hold_goes_to_another() -> None:
    server, case = Server((2_560, 384)), Case((1, NO_NODE), 1_000_000, (2, 3))
    seen, = server.run([case])
    assert_started(server, case, seen)
    assert "the route table is on NUMA node 0, because" in seen["check"]["text"]


def test_a_card_on_a_node_without_memory_is_refused_with_a_cure_that_works() -> None:
    server, case = Server((1_024, 0)), Case((1, 0), 50_000)
    seen, = server.run([case])
    assert "is on NUMA node 1, which has no memory" in seen["refusal"]
    assert_started(server, case, seen)


@pytest.mark.parametrize("iommu", [True, False])
def test_the_kernel_takes_nics_back(iommu: bool) -> None:
    """The UIO driver does not wait for the router, and unmaps the registers of a removed NIC."""
    case = Case((0, 1), 1_000, backup=NO_NODE)
    assert_released(case, *Server((768, 512), iommu=iommu).run([case]))
