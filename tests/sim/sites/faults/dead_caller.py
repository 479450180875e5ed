# SPDX-License-Identifier: BSD-3-Clause
"""A caller dies. Its providers stop the work that nobody waits for."""
from __future__ import annotations

import math
from collections.abc import Iterator

from history.faults import Kind
from lab.site_faults import Fault

from ..agents import VirtualProcesses
from ..scenario import WORK, Scenario
from ..virtual_site import VirtualSite

NOTICE_SECONDS = 5.0


def die(site: VirtualSite, agents: VirtualProcesses) -> Fault:
    caller = agents.guest("dying", tenant=site.lab.dice.choice("abc"))
    calls = [caller.call(kind, WORK, 20_000, 600.0) for kind in ("stuck", "paced", "endless")]
    agents.clock.let_pass(site.lab.dice.uniform(0.5, 3.0))
    caller.kill()

    def going_on() -> list[str]:
        return [call.label for call in calls if call.dropped == math.inf]
    agents.expect("orphan", NOTICE_SECONDS, lambda: not going_on(),
                  lambda: f"{' and '.join(going_on())} is given up")
    return Fault()


def kinds(_: Scenario) -> Iterator[Kind]:
    yield Kind("a caller dies", die, seconds=0.0, pairs=False)
