# SPDX-License-Identifier: BSD-3-Clause
"""The faults of a virtual site: those of the history check, and those of each file in this folder.

Such a file has a function kinds(), which takes the Scenario and yields each Kind that fits it."""
from __future__ import annotations

import importlib
import pkgutil

from history.faults import KINDS, Kind

from ..failover_limits import with_failover_limit
from ..scenario import Scenario


def kinds_for(scenario: Scenario) -> dict[str, Kind]:
    kinds = {name: kind for name, kind in KINDS.items()
             if not kind.only_in_rack or scenario.rack and not name.startswith("bond")}
    for file in pkgutil.iter_modules(__path__):
        module = importlib.import_module(f"{__name__}.{file.name}")
        kinds |= {kind.name: kind for kind in module.kinds(scenario)}
    return {name: with_failover_limit(kind, scenario.routers) for name, kind in kinds.items()
            if kind.fits(scenario.routers)}
