# SPDX-License-Identifier: BSD-3-Clause
"""Measures the programs posthaste and l3fwd between two memif ports, on hugepages.

memif-peer sends the whole recorded capture from the other core, with a limited number of frames in
flight. Both programs copy each frame in and out, and only the router verifies checksums. Each has
its own peer, and stands still while the other one is measured.
"""
import dataclasses
import functools
import pathlib
import shutil
import signal
import subprocess
import sys
from typing import Any

from benchmark.forward.findings import Findings, Ratio, Row, Slice, paired_ratios
from benchmark.forward.ports_bench import Cables
from benchmark.forward.replay_bench import (
    START_SECONDS, MeasuredRouter, ReplayOptions, stored_settings)
from lab.laboratory import Laboratory
from lab.namespaces import wait_until

PEER = "tools/benchmark/memif-peer"
EAL = ("--in-memory", "--no-pci", "--no-telemetry", "--log-level=*:error", "--single-file-segments")
L3FWD_FLOWS_MAX = 2 ** 21


def start(lab: Laboratory, name: str, *words: object, **how: Any) -> "subprocess.Popen[str]":
    with open(lab.folder / f"{name}.log", "wb") as log:
        process = subprocess.Popen([*map(str, words)], text=True, bufsize=1, stderr=log, **how)
    lab.processes.append(process)
    return process


@dataclasses.dataclass
class Pair:
    """A measured program, which stands still between slices, and its peer."""
    near: "subprocess.Popen[Any]"
    peer: "subprocess.Popen[str]"
    log: pathlib.Path

    def ask(self, seconds: float) -> list[float]:
        """Frames sent and lost, and nanoseconds per frame."""
        assert self.peer.stdout is not None
        self.near.send_signal(signal.SIGCONT)
        print(seconds, file=self.peer.stdin)
        answer = self.peer.stdout.readline().split()
        self.near.send_signal(signal.SIGSTOP)
        if not answer:
            raise RuntimeError(self.log.read_text("utf-8"))
        return [*map(float, answer)]

    def forwards(self) -> bool:
        sent, lost, _ = self.ask(0.2)
        return sent > 0 and lost == 0

    def slice_ns(self, seconds: float) -> float:
        sent, lost, ns = self.ask(seconds)
        if lost:
            raise RuntimeError(f"on memif, {lost:.0f} of {sent:.0f} frames were lost")
        return ns


def start_l3fwd(lab: Laboratory, program: pathlib.Path, flows: int, core: int,
                devices: list[str]) -> "subprocess.Popen[str]":
    ipv4, ipv6 = lab.folder / "ipv4.rules", lab.folder / "ipv6.rules"
    ipv4.write_text("".join(f"R16.{n >> 16}.{n >> 8 & 255}.{n & 255} 10.0.0.9 4747 5000 0x11 1\n"
                            for n in range(flows)), "utf-8")
    ipv6.write_text("R{0} {0} 9 9 0x11 0\n".format("2001:0db8" + ":0000" * 6), "utf-8")
    l3fwd = start(lab, "l3fwd", program, f"--lcores=0@{core}", *EAL, "--log-level=user1:info",
                  *(f"--vdev={each}" for each in devices), "--", "-p3", "--parse-ptype",
                  "--config=(0,0,0),(1,0,0)", "--lookup=em", f"--rule_ipv4={ipv4}",
                  f"--rule_ipv6={ipv6}")
    # It refuses peers while it loads its rules, and they do not try again.
    log = lab.folder / "l3fwd.log"
    wait_until(lambda: "entering main loop" in log.read_text("utf-8") or l3fwd.poll() is not None,
               START_SECONDS, "l3fwd", pause=0.1)
    return l3fwd


def measure_beside_l3fwd(recorded: pathlib.Path, options: ReplayOptions, l3fwd: pathlib.Path,
                         findings: Findings) -> None:
    """`recorded` has the files of `posthaste-bench forward --record`."""
    turns: dict[str, Slice] = {}
    with Laboratory(options.builds["posthaste"]) as lab:
        for name in ("posthaste", "l3fwd"):
            print(f"forward: starting {name} on memif with hugepages", file=sys.stderr)
            cables = Cables(lab, "memif", name)
            flows = min(options.agents, L3FWD_FLOWS_MAX) if name == "l3fwd" else 0
            if flows:
                near: subprocess.Popen[Any] = start_l3fwd(lab, l3fwd, flows, options.core,
                                                          cables.near)
            else:
                store = shutil.copy(recorded / "agents.db", lab.folder)
                settings = stored_settings(store, options, cables.near)
                settings["eal"] = {"hugepages": True, "cores": [options.other_core, options.core]}
                near = MeasuredRouter(lab, options, name, settings).launched()
                near.send_signal(signal.SIGCONT)  # memif connects only to a running server
            peer = start(lab, f"{name}-peer", options.builds["posthaste"] / PEER,
                         f"--lcores=0@{options.other_core}", *EAL,
                         *(f"--vdev={each},zero-copy=yes" for each in cables.far),
                         recorded / "frames.pcap", flows,
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            pair = Pair(near, peer, lab.folder / f"{name}-peer.log")
            wait_until(pair.forwards, START_SECONDS, f"{name} forwarding on memif")
            pair.ask(1)  # the router builds its selection tables
            findings.rows[f"memif_huge_{name}"] = Row(f"{name} on memif, hugepages")
            turns[f"memif_huge_{name}"] = functools.partial(Pair.slice_ns, pair)
        slices = findings.measure_in_turn(turns, options.repeat, options.seconds)
    findings.ratios["memif_to_l3fwd"] = Ratio(
        "on memif, hugepages: throughput vs l3fwd",
        paired_ratios(slices["memif_huge_l3fwd"], slices["memif_huge_posthaste"]))
