# SPDX-License-Identifier: BSD-3-Clause
"""A caller of another tenant asks the providers for too much. The others are served as before."""
from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from history.faults import BRIEF_SECONDS, Kind
from lab.site_faults import Fault

from ..agents import Traffic, VirtualProcesses, ending
from ..scenario import WORK, Scenario
from ..virtual_site import VirtualSite

GREEDS = {"floods": Traffic("request", (WORK,), 0.3, (100, 1_300, 5_000), burst=100, turns=8),
          "reads no stream": Traffic("endless", (WORK,), 0.3, (2_000,), turns=6),
          "gets no answers": Traffic("stuck", (WORK,), 0.3, burst=30, turns=6)}


def call(traffic: Traffic, _: VirtualSite, agents: VirtualProcesses) -> Fault:
    return ending(agents.guest("greedy", tenant="b").add(traffic))


def kinds(_: Scenario) -> Iterator[Kind]:
    for verb, traffic in GREEDS.items():
        yield Kind(f"a caller {verb}", partial(call, traffic), seconds=BRIEF_SECONDS)
