# SPDX-License-Identifier: BSD-3-Clause
"""A router lacks CPU time, for the threads that build tables and write the store, or for all."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from history.ways import Damage
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite


def delay_threads(site: VirtualSite, _: VirtualProcesses) -> Fault:
    host = site.routers[2].namespace
    host.set(spare_thread_delay=site.lab.dice.uniform(0.005, 0.05))
    return Fault(partial(host.set, spare_thread_delay=0))


def starve(number: int, site: VirtualSite, _: VirtualProcesses) -> Fault:
    """As under a cgroup's CPU quota, the router runs only at the start of each period."""
    host, period = site.routers[number].namespace, site.lab.dice.uniform(0.05, 0.3)
    host.set(cpu_period=period, cpu_quota=period * site.lab.dice.uniform(0.02, 0.33))
    return Fault(partial(host.set, cpu_period=0))


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("slow spare threads r2", delay_threads)
    for n in (1, 2):
        yield Kind(f"r{n} is starved", partial(starve, n), Damage(starved=(n,)), 10.0, needs=(n,),
                   pair_weight=3)
