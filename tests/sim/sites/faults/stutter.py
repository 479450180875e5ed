# SPDX-License-Identifier: BSD-3-Clause
"""A router stands still several times, each about as long as the others' timers."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import Kind
from history.record import Span
from history.ways import Damage
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import Scenario
from ..virtual_site import VirtualSite

OUT_OF_SERVICE_SECONDS = 0.7  # without a response to path tests


def stutter(number: int, site: VirtualSite, agents: VirtualProcesses) -> Fault:
    for _ in range(3):
        begin, seconds = agents.clock.now(), site.lab.dice.uniform(0.1, 1.2)
        with site.faults.pause(number):
            agents.clock.let_pass(seconds)
        if seconds >= OUT_OF_SERVICE_SECONDS:
            agents.record.absences.append(Span(begin, begin + seconds))
        agents.clock.let_pass(site.lab.dice.uniform(1.5, 2.5))
    return Fault()


def kinds(_: Scenario) -> Iterator[Kind]:
    for n in (1, 3):
        yield Kind(f"r{n} stutters", partial(stutter, n), Damage(down=(n,)), 0.0, needs=(n,))
