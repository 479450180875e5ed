# SPDX-License-Identifier: BSD-3-Clause
"""An emulated server with NUMA nodes, the starts that are tried in it, and the rules for them.

Node N has the cores 2N and 2N + 1, and one card. A further card belongs to no node. All cards are
on one hub, with a card of the server's kernel that serves the agents."""
from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
import shutil
import tempfile
from collections.abc import Sequence
from typing import Any

import pytest

from lab.laboratory import ROOT, program
from lab.namespaces import run
from vm.initramfs import make_initramfs
from vm.kernel import IMAGE, MODULES, NoKernel, kernel_folder

PYTHON = pathlib.Path("/usr/bin/python3")
GUEST_SOURCES = (ROOT / "tests/vm/numa_guest.py", ROOT / "tools/packaging/service_steps.py",
                 ROOT / "tools/client/posthaste_client.py")
BOOT_SECONDS = 300
CASE_SECONDS = 180
NO_NODE = -1

Seen = dict[str, Any]


def bus_of(node: int) -> int:
    return 16 * (node + 1)


def card_on(node: int) -> str:
    return "0000:00:03.0" if node == NO_NODE else f"0000:{bus_of(node) + 1:02x}:00.0"


@dataclasses.dataclass(frozen=True)
class Case:
    """One start of a router with two cards."""
    cards: tuple[int, int]  # their nodes
    agents: int
    cores: tuple[int, ...] = ()  # none: the router chooses three
    # Who reserves pages of 2 MiB: "service"; "even": the kernel spreads the planned sum;
    # "far": they fit only with the route table on the worst node.
    pages: str = "service"
    gigabyte: bool = False  # each node has a page of 1 GiB from the boot
    more: str = ""  # further lines for [eal], or further sections
    bond: tuple[int, ...] = ()  # the nodes of the members of an LACP bond with two VLANs
    doctor: bool = False
    # The second port is an active-backup bond, with the card of this node as its backup. The kernel
    # then takes the active member back, and removes the NIC of the first port.
    backup: int | None = None
    vanishes: bool = False  # instead, that NIC leaves the bus without the kernel's notice

    def ini(self) -> str:
        workers = len(self.cores) - 1 if self.cores else 2
        cores = f"cores = {', '.join(map(str, self.cores))}\n" if self.cores else ""
        ports = "".join(f"[port p{number}]\ndevice = {card_on(node)}\nidentity = open\n"
                        f"addresses = 10.{number}.0.1/24\nlink_wait_ms = 1\n"
                        for number, node in enumerate(self.cards, 1))
        if self.backup is not None:
            active = card_on(self.cards[1])
            ports = ports.replace(f"device = {active}", "bond = active-backup\n"
                                  f"members = {active}, {card_on(self.backup)}")
        if self.bond:
            ports += (f"[port p3]\nbond = lacp\nmembers = {', '.join(map(card_on, self.bond))}\n"
                      "vlan = 3\nidentity = open\naddresses = 10.3.0.1/24\nlink_wait_ms = 1\n"
                      "[port p4]\nparent = p3\nvlan = 4\nidentity = open\n"
                      "addresses = 10.4.0.1/24\n")
        return (f"[system]\ndrain_ms = 0\n[agents]\nagents_max = {self.agents}\n"
                f"[dataplane]\nworkers = {workers}\nidle_sleep_us = 10000\n"
                f"{ports}[eal]\n{cores}{self.more}\n")


@dataclasses.dataclass(frozen=True)
class Server:
    megabytes: tuple[int, ...]  # of each node
    iommu: bool = True

    def qemu_options(self) -> list[str]:
        cpus = max(2 * len(self.megabytes), 3)
        words = [f"-smp {cpus},sockets={cpus} -m {sum(self.megabytes)}",
                 "-device intel-iommu,aw-bits=48" if self.iommu else ""]
        cards = {"kernel": "e1000,addr=2", "spare": "e1000e,addr=3"}
        for node, megabytes in enumerate(self.megabytes):
            last = cpus - 1 if node == len(self.megabytes) - 1 else 2 * node + 1
            if megabytes:
                words.append(f"-object memory-backend-ram,id=m{node},size={megabytes}M,reserve=off")
            words += [f"-numa node,nodeid={node},cpus={2 * node}-{last}"
                      + (f",memdev=m{node}" if megabytes else ""),
                      f"-device pxb-pcie,id=bus{node},bus_nr={bus_of(node)},numa_node={node},"
                      f"bus=pcie.0,addr={node + 8:#x}",
                      f"-device pcie-root-port,id=slot{node},bus=bus{node},chassis={node + 1}"]
            cards[f"card{node}"] = f"e1000e,bus=slot{node}"
        for name, card in cards.items():
            bus = "" if "bus=" in card else ",bus=pcie.0"
            words.append(f"-netdev hubport,id={name},hubid=0 "
                         f"-device {card}{bus},netdev={name},romfile=")
        return " ".join(words).split()

    def kernel_options(self, cases: Sequence[Case]) -> str:
        pages = ",".join(f"{node}:1" for node in range(len(self.megabytes)))
        return " ".join((
            "console=ttyS0 loglevel=1 panic=-1 mitigations=off cryptomgr.notests",
            "intel_iommu=on iommu=pt" if self.iommu else "POSTHASTE_WITHOUT_IOMMU=yes",
            f"hugepagesz=1G hugepages={pages}" if any(case.gigabyte for case in cases) else "",
            f"rdinit={PYTHON} -- -S /numa_guest.py"))

    def run(self, cases: Sequence[Case]) -> list[Seen]:
        """Boots once, and returns what each case has shown. Put cases with 1 GiB pages first."""
        for name in ("qemu-system-x86_64", "cpio", "busybox"):
            if not shutil.which(name):
                pytest.skip(f"{name} is not installed; tools/bootstrap --rest installs it")
        try:
            kernel = kernel_folder()
        except NoKernel as error:
            pytest.skip(str(error))
        with tempfile.TemporaryDirectory(prefix="posthaste-numa-") as folder:
            console = pathlib.Path(folder, "console")
            # One thread emulates all cores, so that other tests keep theirs.
            done = run("setpriv", "--pdeathsig", "TERM", "timeout",
                       BOOT_SECONDS + CASE_SECONDS * len(cases), "qemu-system-x86_64",
                       "-nodefaults", "-no-user-config", "-display", "none", "-no-reboot",
                       "-machine", "q35", "-accel", "tcg,thread=single", "-cpu", "max",
                       "-serial", f"file:{console}", *self.qemu_options(),
                       "-kernel", kernel / IMAGE, "-append", self.kernel_options(cases),
                       "-initrd", guest_files(pathlib.Path(folder), kernel, cases), check=False)
            text = console.read_text(errors="replace") if console.exists() else ""
        seen = [json.loads(line) for line in re.findall(r"^SEEN (.*)", text, flags=re.M)]
        assert len(seen) == len(cases), text[-4000:] + done.stderr
        return seen


def python_files() -> list[pathlib.Path]:
    """The interpreter's own files that the guest's program needs."""
    listed = run(PYTHON, "-SBc",
                 "import sys, numa_guest, grp, encodings.idna, encodings.utf_8_sig\n"
                 "for module in list(sys.modules.values()):\n"
                 "    print(*(getattr(module, name, '') for name in ('__file__', '__cached__')))",
                 env={"PYTHONPATH": ":".join(str(path.parent) for path in GUEST_SOURCES)})
    return [path for path in map(pathlib.Path, listed.stdout.split())
            if path.is_relative_to("/usr/lib") and path.exists()]


def guest_files(folder: pathlib.Path, kernel: pathlib.Path, cases: Sequence[Case]) -> pathlib.Path:
    """Writes the initramfs, and returns its path."""
    work = folder / "cases.json"
    modules = [name for name in MODULES if (kernel / name).exists()]
    work.write_text(json.dumps({"modules": modules, "cases": [
        {**dataclasses.asdict(case), "ini": case.ini()} for case in cases]}))
    build = pathlib.Path(os.environ.get("POSTHASTE_BUILD", ROOT / "build-test"))
    further = {str(path.relative_to("/")): path for path in (PYTHON, *python_files())}
    make_initramfs(folder / "initramfs", folder / "files", kernel=kernel, ini=work,
                   programs=(program(build, "posthaste"), program(build, "posthastectl")),
                   further={**further, **{path.name: path for path in (work, *GUEST_SOURCES)}})
    return folder / "initramfs"


def assert_started(server: Server, case: Case, seen: Seen) -> None:
    """--check has passed, at once or after its own commands, and the router has worked."""
    told = f"{case}\n{json.dumps(seen, indent=1)}".replace("\\n", "\n")
    assert "error" not in seen and seen["check"]["status"] == 0, told
    assert seen["started"] and seen["forwards"] and seen["status"] == 0, told
    if case.pages != "even" and all(server.megabytes):
        assert "refusal" not in seen, told
    if len(server.megabytes) == 1:
        return
    planned = dict(re.findall(r"^  node (\d+) +(\d+) MB", seen["check"]["text"], flags=re.M))
    assert seen["kernel"].keys() == planned.keys(), told
    if not case.gigabyte and "memory_mb" not in case.more:
        assert seen["kernel"] == {node: int(size) for node, size in planned.items()}, told
    taken = {row["node"]: row["bytes"] for row in seen["memory"]["nodes"]}
    smallest_pool = min(row["bytes"] for row in seen["memory"]["pools"] if row["pool"] != "control")
    for number, node in enumerate(case.cards, 1):
        if node == NO_NODE or not server.megabytes[node]:
            continue
        assert taken[node] > smallest_pool, told
        workers = [row for row in seen["lcores"] if row["role"] == "worker"]
        near = {row["cpu"] for row in workers if row["cpu"] // 2 == node}
        polling = {row["cpu"] for row in workers if f"p{number}/0" in row["queues"]}
        is_named = f"[port p{number}] device: NIC {card_on(node)}" in seen["check"]["text"]
        assert polling and (polling <= near and not is_named if near else is_named), told


def assert_released(case: Case, seen: Seen) -> None:
    """The router has released both NICs of a case with `backup`, and has said so."""
    told = json.dumps(seen, indent=1).replace("\\n", "\n")
    assert "error" not in seen and seen["status"] == 0, told
    assert seen["unbound"] and seen["forwards_afterwards"], told
    assert case.vanishes or seen["removed"], told
    texts = {row["code"]: row["text"] for row in seen["findings"]}
    assert "the kernel took it back" in texts["bond_member_down"], told
    assert ("see dmesg" if case.vanishes else "the kernel took it back") in texts["port_down"], told
    assert "the device was released" in seen["log"], told
    assert re.search("mbufs out 0|device that is gone: exiting without it", seen["log"]), told
    assert not re.search("port p.*(restarting|resetting|retrying|the switch)", seen["log"]), told
    print(f"unbind: {seen['unbind_seconds']:.2f} s, stop: {seen['stop_seconds']:.2f} s")
