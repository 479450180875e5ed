# SPDX-License-Identifier: BSD-3-Clause
"""Measures the program posthaste on a capture that its port repeats without end.

The agents come from a store. Routers and dpdk-testpmd have the same devices and the same core, and
run in turn: a router is stopped by a signal while another one is measured.

The capture is so long that the flow cache has forgotten nearly every request when it comes again.
The port copies each frame, which is part of each row. A second ratio to the earlier release leaves
out the time of testpmd's io mode.
"""
import configparser
import contextlib
import dataclasses
import functools
import pathlib
import shutil
import signal
import statistics
import sys
from collections.abc import Iterator
from typing import Any

from benchmark.forward.findings import WARM_UP_SHARE, Findings, Ratio, Row, Slice, paired_ratios
from lab import clock
from lab.laboratory import Laboratory, program
from lab.namespaces import Namespace, wait_until
from lab.replay import BOX_MAC
from lab.router import Router, ini_text
from lab.testpmd import Testpmd, let_pass

Settings = dict[str, dict[str, Any]]  # keys by section
START_SECONDS = 180.0
SPARE_MBUFS = 16_384  # for forwarding; the port keeps each frame of the capture in an mbuf
REFERENCE_GOAL = 0.98  # the least throughput relative to another build, as in forward_run.cpp
SINK = "net_null1,no-rx=1"


@dataclasses.dataclass
class ReplayOptions:
    builds: dict[str, pathlib.Path]  # of "posthaste", and perhaps of "earlier" or "reference"
    earlier_name: str
    testpmd: str  # "off": without
    ini: str  # empty: none
    agents: int
    frames: int  # in the capture
    repeat: int
    seconds: float
    core: int  # forwards
    other_core: int

    def name_of(self, build: str) -> str:
        return self.earlier_name if build == "earlier" else build

    def testpmd_path(self) -> str | None:
        return None if self.testpmd == "off" else shutil.which(self.testpmd)


class MeasuredRouter(Router):
    """A router with the default of every key that is not in its settings. It stands still, but
    within `running_now()`."""

    def __init__(self, lab: Laboratory, options: ReplayOptions, build: str, settings: Settings,
                 namespace: Namespace | None = None) -> None:
        cores = list(dict.fromkeys((options.other_core, options.core)))
        self.settings: Settings = {
            "eal": {"hugepages": False, "cores": cores,
                    **({"share_cores": True} if len(cores) == 1 else {})},
            "http": {"listen": "off"}, **settings}
        super().__init__(program(options.builds[build].resolve(), "posthaste"),
                         f"{lab.prefix}-{build}", lab.folder / build, [], namespace)
        lab.routers.append(self)
        self.launch()
        wait_until(self._answers, START_SECONDS, f"{build} ready", pause=0.05)
        self.signal(signal.SIGSTOP)

    def configure(self, sections: object) -> None:
        system = {"name": self.name, "run_dir": self.folder}
        self.ini.write_text(ini_text([("system", system), *self.settings.items()]), "utf-8")

    def settings_text(self) -> str:
        """Its settings in one line, but for its ports and files."""
        shown = [(header, keys) for header, keys in self.settings.items()
                 if not header.startswith(("port ", "store"))]
        return " ".join(line if line.startswith("[") else f"{line};"
                        for line in ini_text(shown).splitlines() if line).removesuffix(";")

    @contextlib.contextmanager
    def running_now(self) -> Iterator[None]:
        self.signal(signal.SIGCONT)
        try:
            yield
        finally:
            if self.running:
                self.signal(signal.SIGSTOP)

    def check_nothing_dropped(self) -> None:
        if drops := {reason: frames for reason, frames in self.drops().items() if frames}:
            raise RuntimeError(f"{self.binary} dropped frames: {drops}\n{self.log_text()}")

    def fast_path_share(self) -> float:
        """From the sample of `show stages`."""
        frames = {row["stage"]: row["frames"] for row in self.command("show", "stages")}
        return float(1 - frames["parse"] / max(frames["receive"], 1))


def worker_settings(options: ReplayOptions) -> Settings:
    """The sections of --ini that concern a worker."""
    file = configparser.ConfigParser(inline_comment_prefixes=(";", "#"), interpolation=None)
    file.read([options.ini] if options.ini else [], encoding="utf-8-sig")
    return {name: {key: value for key, value in file[name].items()
                   if key not in ("workers", "udp_port")}
            for name in ("dataplane", "lookup", "capabilities") if name in file}


def capture_device(lab: Laboratory) -> str:
    return f"net_pcap0,rx_pcap={lab.folder / 'frames.pcap'},infinite_rx=1"


def recorded_ports(devices: list[str]) -> Settings:
    """The ports of the recorded senders and receivers."""
    return {f"port port{number}": {"device": device, "role": "edge", "mac": BOX_MAC,
                                   "addresses": f"10.0.{number}.1/24", "identity": "open"}
            for number, device in enumerate(devices)}


def stored_settings(store: pathlib.Path | str, options: ReplayOptions,
                    devices: list[str]) -> Settings:
    """For a router with the recorded agents, which are on two ports with these devices."""
    settings = worker_settings(options)
    settings["agents"] = {"agents_max": max(options.agents + 1, 100_000)}
    settings["store"] = {"path": store}
    return settings | recorded_ports(devices)


def start_replay(lab: Laboratory, options: ReplayOptions, build: str) -> MeasuredRouter:
    print(f"forward: starting {options.name_of(build)}", file=sys.stderr)
    store = shutil.copy(lab.folder / "agents.db", lab.folder / f"{build}.db")
    settings = stored_settings(store, options, [capture_device(lab), SINK])
    settings.setdefault("dataplane", {})["mbufs"] = options.frames + SPARE_MBUFS
    return MeasuredRouter(lab, options, build, settings)


def forwarding_ns(router: MeasuredRouter, seconds: float) -> float:
    def transmitted() -> tuple[int, float]:
        return router.ports()["port1"]["transmitted"], clock.now()

    with router.running_now():
        let_pass(seconds * WARM_UP_SHARE)
        first, began = transmitted()
        let_pass(seconds)
        last, ended = transmitted()
        router.check_nothing_dropped()
    return (ended - began) * 1e9 / max(last - first, 1)


def add_ratios(options: ReplayOptions, slices: dict[str, list[float]], findings: Findings) -> None:
    ns = {key.removeprefix("replay_"): times for key, times in slices.items()}
    for mode in ("io", "csum"):
        if f"testpmd_{mode}" in ns:
            findings.ratios[f"replay_rate_to_{mode}"] = Ratio(
                f"pcap replay: throughput vs testpmd {mode}",
                paired_ratios(ns[f"testpmd_{mode}"], ns["posthaste"]))
    if "earlier" not in ns:
        return
    findings.ratios["rate_to_earlier"] = Ratio(
        f"pcap replay: throughput vs {options.earlier_name}",
        paired_ratios(ns["earlier"], ns["posthaste"]), REFERENCE_GOAL)
    if "testpmd_io" in ns:
        port = statistics.median(ns["testpmd_io"])
        earlier, now = ([each - port for each in ns[key]] for key in ("earlier", "posthaste"))
        findings.ratios["rate_to_earlier_beyond_io"] = Ratio(
            "the same, excluding testpmd io's time", paired_ratios(earlier, now), REFERENCE_GOAL)


def measure_replay(lab: Laboratory, options: ReplayOptions, findings: Findings) -> None:
    """The folder of the laboratory has the files of `posthaste-bench forward --record`."""
    routers = {build: start_replay(lab, options, build) for build in options.builds}
    turns: dict[str, Slice] = {}
    for build, router in routers.items():
        findings.rows[f"replay_{build}"] = Row(f"{options.name_of(build)} on pcap replay")
        turns[f"replay_{build}"] = functools.partial(forwarding_ns, router)
    if path := options.testpmd_path():
        testpmd = Testpmd(lab, path, [capture_device(lab), SINK], options.frames + SPARE_MBUFS,
                          (options.other_core, options.core))
        for mode in ("io", "csum"):
            findings.rows[f"replay_testpmd_{mode}"] = Row(f"testpmd {mode} on pcap replay")
            turns[f"replay_testpmd_{mode}"] = functools.partial(testpmd.ns_per_frame, mode)
    add_ratios(options, findings.measure_in_turn(turns, options.repeat, options.seconds), findings)
    findings.notes.append(f"net_pcap copies each of the {options.frames} frames of the capture "
                          "from memory; this is part of every pcap replay row.")
    for build, router in routers.items():
        with router.running_now():
            findings.rows[f"replay_{build}"].fast_path = router.fast_path_share()
        findings.notes.append(f"settings of {options.name_of(build)} on pcap replay, besides two "
                              f"ports and a store: {router.settings_text()}")
