# SPDX-License-Identifier: BSD-3-Clause
"""The row about a megabyte each way, beside the Python package of the earlier release."""
from __future__ import annotations

import os
from collections.abc import Iterator
from unittest import mock

from benchmark.clients.figures import Figure, at_most
from benchmark.clients.network import Network
from benchmark.clients.plan import Plan
from benchmark.clients.programs import PYTHON_CLIENTS, Libraries
from benchmark.clients.small_rows import TIMEOUT, Comparison, new_pair
from lab.laboratory import Laboratory

DEFAULT_BUFFER = {"POSTHASTE_SOCKET_BUFFER": "212992"}  # net.core.rmem_max of a default Linux
REQUESTS = 5  # in a round


def compare(network: Network, plan: Plan, earlier: Libraries, port: str) -> Iterator[Figure]:
    for client in PYTHON_CLIENTS:
        with new_pair(network, client) as ours, new_pair(network, client, earlier) as theirs:
            for pair in (ours, theirs):
                pair.caller.ask(1, plan.megabyte, timeout=TIMEOUT)  # opens the windows
            both = Comparison(network, (ours, theirs), plan.rounds, REQUESTS, size=plan.megabyte)
        yield both.ratio(f"{client}, {port}", lambda each: each.us, at_most(1))
        yield both.ratio(f"{client}, {port}, CPU", lambda each: each.cpu_us, None)


def megabyte(network: Network, plan: Plan, earlier: Libraries) -> Iterator[Figure]:
    for port, environment in (("socket", {}), ("small buffers", DEFAULT_BUFFER)):
        with mock.patch.dict(os.environ, environment), Laboratory(network.lab.build) as lab:
            on_sockets = Network(lab, network.libraries, network.seed, sockets=True)
            yield from compare(on_sockets, plan, earlier, port)
    yield from compare(network, plan, earlier, "af_packet")
