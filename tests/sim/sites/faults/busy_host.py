# SPDX-License-Identifier: BSD-3-Clause
"""The spare threads of a router get a processor late. They build tables and write the store."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def delay_threads(site: VirtualSite, _: VirtualProcesses) -> Fault:
    host = site.routers[2].namespace
    host.set(spare_thread_delay=site.lab.dice.uniform(0.005, 0.05))
    return Fault(partial(host.set, spare_thread_delay=0))


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("slow spare threads r2", delay_threads)
