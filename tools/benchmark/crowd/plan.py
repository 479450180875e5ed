# SPDX-License-Identifier: BSD-3-Clause
"""Sizes and durations of a run, and the settings of its routers."""
import configparser
import dataclasses
import math
import pathlib
from typing import Any

from lab.laboratory import ROOT

PLANNED_AGENTS = 1_000_000  # by production.ini
HOSTS_MAX, AGENTS_OF_HOST = 50_000, 20  # as in hosts.cpp
TABLE_MIN = 1_024
CLAIMS_MAX = 2**24  # the highest value of claims_max
ROUTES_PER_KB = 8  # in a full route table
Settings = dict[str, dict[str, Any]]


def production(agents: int) -> Settings:
    """The rings of production.ini, and its tables scaled to so many agents."""
    file = configparser.ConfigParser()
    file.read(ROOT / "configs/production.ini", encoding="utf-8")
    hosts = min(HOSTS_MAX, math.ceil(agents / AGENTS_OF_HOST))
    settings: Settings = {
        "dataplane": {key: int(value) for key, value in file["dataplane"].items()
                      if key != "workers"}}
    for section in ("agents", "capabilities", "neighbours", "cluster"):
        scale = hosts / HOSTS_MAX if section == "neighbours" else agents / PLANNED_AGENTS
        settings[section] = {key: max(TABLE_MIN, round(int(value) * scale))
                             for key, value in file[section].items() if key.endswith("_max")}
    settings["cluster"]["claims_max"] = min(settings["cluster"]["claims_max"], CLAIMS_MAX)
    return settings


@dataclasses.dataclass(frozen=True)
class Plan:
    build: pathlib.Path
    agents: int
    cores: tuple[int, int]  # of the control thread and of the worker
    seconds: float  # of the rows that measure a steady state
    patience: float  # seconds that one wait may take
    changes: tuple[tuple[str, str, str], ...] = ()  # section, key and value
    # The memory plan takes all agents for local ones. Ten million and a third would not fit 24 GB.
    tight: bool = False
    small_table: bool = False  # the route cache has a tenth of the memory of a full one

    def settings(self) -> Settings:
        """All that differs from the defaults, but for names, addresses and paths."""
        settings = production(self.agents)
        if self.tight:
            settings["agents"]["agents_max"] = max(TABLE_MIN, self.agents * 51 // 50)
        settings["eal"] = {"hugepages": "no", "share_cores": "yes", "cores": list(self.cores)}
        settings["dataplane"]["idle_sleep_us"] = 250
        if self.small_table:
            settings["lookup"] = {"table": "no", "cache_kb": self.agents // 10 // ROUTES_PER_KB}
        for section, key, value in self.changes:
            settings.setdefault(section, {})[key] = value
        return settings

    def with_agents(self, agents: int) -> "Plan":
        return dataclasses.replace(self, agents=agents)
