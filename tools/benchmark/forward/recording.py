# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench forward --record`: the files for a throughput test between two servers.

posthaste-bench writes the capture and the store (replay_files.h). This adds the router's ini file.
"""
import json
import pathlib
import subprocess
import sys
from typing import Any

from benchmark.forward.replay_bench import Settings, recorded_ports
from lab.router import ini_text

FILES = ("frames.pcap", "agents.db", "router.ini")


def router_settings(folder: pathlib.Path, recorded: dict[str, Any], cores: str,
                    devices: list[str]) -> Settings:
    return {"eal": {"cores": cores},
            # As in the benchmark's measurement of the peak: the NIC drops the excess, at no cost.
            "dataplane": {"workers": "auto", "shed": False},
            "agents": {"agents_max": max(recorded["agents"] * 13 // 10, 100_000)},
            "store": {"path": folder.resolve() / "agents.db"},
            **{name: {**keys, "queues": "auto"} for name, keys in recorded_ports(devices).items()}}


def record(bench: list[str], folder: pathlib.Path, cores: str, devices: list[str]) -> int:
    """Runs `bench`, a command line that records into `folder`, and returns its exit status."""
    for name in FILES:
        if (folder / name).exists():
            raise RuntimeError(f"{folder / name} exists; remove it, or record into another folder")
    folder.mkdir(parents=True, exist_ok=True)
    done = subprocess.run(bench, stdout=subprocess.PIPE, text=True, check=False)
    print(done.stdout, end="")
    if done.returncode == 0:
        settings = router_settings(folder, json.loads(done.stdout), cores, devices)
        (folder / "router.ini").write_text(ini_text(settings.items()), "utf-8")
        print(f"forward: wrote {', '.join(FILES)} to {folder.resolve()}; see "
              "tools/docs/appliance.md for the next steps", file=sys.stderr)
    return done.returncode
