# SPDX-License-Identifier: BSD-3-Clause
"""A provider answers requests that others have got. The rule "damaged" sees if that counts."""
from __future__ import annotations

from collections.abc import Iterator

from history.faults import BRIEF_SECONDS, Kind
from lab.site_faults import Fault

from ..agents import Traffic, VirtualProcesses, ending
from ..scenario import WORK, Scenario
from ..virtual_site import VirtualSite


def forge(_: VirtualSite, agents: VirtualProcesses) -> Fault:
    forger, caller = agents.guest("forger", tenant="b", forges=True), agents.guest("deceived")
    caller.add(Traffic("stuck", (WORK,), 0.2, conversations=(5,), timeout=1.0))
    caller.add(Traffic("request", (forger.name,), 0.2, conversations=(5,)))
    return ending(caller, forger)


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("a provider forges answers", forge, seconds=BRIEF_SECONDS)
