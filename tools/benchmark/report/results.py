# SPDX-License-Identifier: BSD-3-Clause
"""The results folder: run.json names the machine and the steps, and each step has a JSON file."""
from __future__ import annotations

import json
import os
import pathlib
import platform
import re
from typing import Any, NamedTuple

Json = dict[str, Any]


class ReportError(RuntimeError):
    """The text is for the user."""


class Run(NamedTuple):
    machine: Json
    versions: dict[str, str]
    dates: list[str]  # sorted
    steps: dict[str, Json]  # the output of each benchmark

    def of_kind(self, kind: str) -> list[Json]:
        return [output for name, output in self.steps.items() if name.startswith(f"{kind}-")]


def this_machine() -> Json:
    """Virtual machines hide the CPU's generation from its name, but not from its model number."""
    cpu = dict(re.findall(r"^(.+?)\t*: (.*)$", pathlib.Path("/proc/cpuinfo").read_text(), re.M))
    name = " ".join(re.sub(r"\((R|TM)\)", "", cpu["model name"]).split())
    return {"host": platform.node(),
            "cpu": f"{name} (family {cpu['cpu family']}, model {cpu['model']})",
            "cores": len(os.sched_getaffinity(0)), "virtual": "hypervisor" in cpu["flags"].split(),
            "kernel": re.split(r"[^\d.]", platform.release())[0]}


class Results:
    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder

    def read(self, name: str) -> Json | None:
        path = self.folder / f"{name}.json"
        try:
            return dict(json.loads(path.read_bytes()))
        except FileNotFoundError:
            return None
        except (ValueError, TypeError) as error:
            raise ReportError(f"{path} is damaged; delete it to measure again") from error

    def write(self, name: str, content: Json) -> None:
        """Atomic, so that an interrupted run leaves no partial file."""
        self.folder.mkdir(parents=True, exist_ok=True)
        partial = self.folder / f"{name}.partial"
        partial.write_text(json.dumps(content, indent=1) + "\n")
        partial.replace(self.folder / f"{name}.json")

    def require_machine(self, name: str, machine: Json) -> None:
        if (stored := self.read(name)) and stored["machine"] != machine:
            differences = "; ".join(f"{key} is {value}, not {machine.get(key)}" for key, value
                                    in stored["machine"].items() if value != machine.get(key))
            raise ReportError(f"{self.folder / name}.json is from another machine ({differences}). "
                              "Delete the folder, or choose another one with --results.")

    def begin(self, machine: Json, versions: dict[str, str], inputs: dict[str, Json]) -> list[str]:
        """inputs: what each step's result depends on. Returns the steps that remain to be run."""
        for name in ("run", *inputs):
            self.require_machine(name, machine)
        self.write("run", {"machine": machine, "versions": versions, "inputs": inputs})
        return self.missing(inputs)

    def missing(self, inputs: dict[str, Json]) -> list[str]:
        return [name for name in inputs if (self.read(name) or {}).get("inputs") != inputs[name]]

    def load(self) -> Run:
        if (run := self.read("run")) is None:
            raise ReportError(f"{self.folder} has no results; run without --render first")
        if missing := self.missing(run["inputs"]):
            raise ReportError(f"the run lacks {', '.join(missing)}; repeat its command to resume")
        steps = {name: self.read(name) or {} for name in run["inputs"]}
        for name in steps:
            self.require_machine(name, run["machine"])
        return Run(run["machine"], run["versions"], sorted({it["date"] for it in steps.values()}),
                   {name: step["output"] for name, step in steps.items()})
