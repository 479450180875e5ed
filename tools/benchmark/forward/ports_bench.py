# SPDX-License-Identifier: BSD-3-Clause
"""Measures the program posthaste between two memif ports, or two AF_XDP ports on veth pairs.

A dpdk-testpmd on the other core sends recorded frames as fast as it can, and counts those that come
back. Another testpmd in the router's place shows the limit of the ports and of the sender. Each row
has its own ports and its own sender, which stand still while another row is measured.

A router that is slower than the sender sheds frames as its defaults say. The report lists them.
"""
import functools
import pathlib
import shutil
import socket
import sys

from benchmark.forward.findings import Findings, Ratio, Row, Slice, paired_ratios
from benchmark.forward.replay_bench import (
    REFERENCE_GOAL, SINK, SPARE_MBUFS, MeasuredRouter, ReplayOptions, capture_device,
    stored_settings)
from lab.laboratory import Laboratory
from lab.namespaces import NeedsRoot, link
from lab.replay import BOX_MAC
from lab.testpmd import Testpmd

KINDS = {"memif": "memif", "af_xdp": "AF_XDP"}
AF_XDP = 44  # Linux
SENT_FRAMES = 65_536  # a longer capture slows the sender, and AF_XDP locks all its buffers
RETURN_DEVICE = 2  # of the sender: capture, way out, way back, sink


def copy_first_frames(source: pathlib.Path, target: pathlib.Path) -> None:
    with open(source, "rb") as whole, open(target, "wb") as part:
        part.write(whole.read(24))
        for _ in range(SENT_FRAMES):
            header = whole.read(16)
            part.write(header + whole.read(int.from_bytes(header[8:12], "little")))


class Cables:
    """Two links between a sender (`far`) and the measured program (`near`), as their devices."""

    def __init__(self, lab: Laboratory, kind: str, name: str) -> None:
        self.namespace = lab.namespace(name) if kind == "af_xdp" else None
        if self.namespace is None:
            self.near, self.far = (
                [f"net_memif{n},role={role},socket-abstract=no,socket={lab.folder}/{name}{n}"
                 for n in (0, 1)] for role in ("server", "client"))
            return
        self.near, self.far = ([f"net_af_xdp{n},iface={side}{n}" for n in (0, 1)]
                               for side in ("near", "far"))
        self.namespace.disable_ipv6()
        for n in (0, 1):
            link(self.namespace, f"near{n}", self.namespace, f"far{n}")
            self.namespace.ip("link", "set", f"near{n}", "address", BOX_MAC)


def delivered_ns(near: MeasuredRouter | Testpmd, sender: Testpmd, seconds: float) -> float:
    with near.running_now():
        return sender.ns_per_frame("io", seconds, RETURN_DEVICE)


def measure_kind(lab: Laboratory, recorded: pathlib.Path, options: ReplayOptions, kind: str,
                 findings: Findings) -> None:
    copy_first_frames(recorded / "frames.pcap", lab.folder / "frames.pcap")
    testpmd = functools.partial(Testpmd, lab, str(options.testpmd_path()))
    turns: dict[str, Slice] = {}
    routers: dict[str, MeasuredRouter] = {}
    near: MeasuredRouter | Testpmd
    for name in (*options.builds, "testpmd_io"):
        key, title = f"{kind}_{name}", f"{name.replace('_', ' ')} on {KINDS[kind]}"
        cables = Cables(lab, kind, name)
        print(f"forward: starting {title}", file=sys.stderr)
        if name in options.builds:
            store = shutil.copy(recorded / "agents.db", lab.folder / f"{name}.db")
            settings = stored_settings(store, options, cables.near)
            near = routers[key] = MeasuredRouter(lab, options, name, settings, cables.namespace)
        else:
            near = testpmd(cables.near, 2 * SPARE_MBUFS, (options.other_core, options.core),
                           cables.namespace)
        with near.running_now():  # memif connects only to a running server
            sender = testpmd([capture_device(lab), *cables.far, SINK],
                             min(options.frames, SENT_FRAMES) + 2 * SPARE_MBUFS,
                             (options.other_core, options.other_core), cables.namespace)
        findings.rows[key] = Row(title)
        turns[key] = functools.partial(delivered_ns, near, sender)
        turns[key](options.seconds)  # the links come up
    slices = findings.measure_in_turn(turns, options.repeat, options.seconds)
    for name, title, goal in (("reference", "the reference", REFERENCE_GOAL),
                              ("testpmd_io", "testpmd io", None)):
        if f"{kind}_{name}" in slices:
            findings.ratios[f"{kind}_to_{name}"] = Ratio(
                f"on {KINDS[kind]}: throughput vs {title}",
                paired_ratios(slices[f"{kind}_{name}"], slices[f"{kind}_posthaste"]), goal)
    for key, router in routers.items():
        with router.running_now():
            if drops := {why: frames for why, frames in router.drops().items() if frames}:
                findings.notes.append(f"{findings.rows[key].title} dropped: {drops}")


def what_is_missing(options: ReplayOptions, kind: str) -> str | None:
    if options.testpmd_path() is None or options.core == options.other_core:
        return "it needs dpdk-testpmd and two CPUs"
    if kind == "af_xdp":
        try:
            socket.socket(AF_XDP, socket.SOCK_RAW).close()
        except OSError as error:
            return f"it needs root, and a kernel with AF_XDP sockets ({error.strerror})"
    return None


def measure_ports(recorded: pathlib.Path, options: ReplayOptions, kinds: list[str],
                  findings: Findings) -> None:
    """`recorded` has the files of `posthaste-bench forward --record`."""
    for kind in kinds:
        if missing := what_is_missing(options, kind):
            findings.notes.append(f"{KINDS[kind]} is skipped: {missing}")
            continue
        try:
            with Laboratory(options.builds["posthaste"]) as lab:
                measure_kind(lab, recorded, options, kind, findings)
        except NeedsRoot as error:
            findings.notes.append(f"{KINDS[kind]} is skipped: {error}")
