# SPDX-License-Identifier: BSD-3-Clause
"""The first process of an emulated server. It starts the router once for each case of /cases.json,
by the steps of posthaste.service, and prints what it saw as a line of JSON."""
from __future__ import annotations

import contextlib
import io
import json
import os
import pathlib
import re
import resource
import socket
import subprocess
import threading
import time
import traceback
from typing import Any

import posthaste_client
import service_steps

INI = pathlib.Path("/tmp/router.ini")
PATIENCE_SECONDS = 60.0
USER_ID = 99
SETUP = f"""
export PATH=/bin
printf '#!/bin/sh\\n' >/bin/modprobe  # all modules are loaded below
/bin/busybox --install -s /bin
chmod 755 / /bin/modprobe  # DPDK loads no driver from a place where others may write
mount -t proc proc /proc; mount -t sysfs sysfs /sys; mount -t devtmpfs dev /dev
mkdir -p /run/posthaste /etc /tmp /var; ln -s /run /var/run; chmod 1777 /tmp
echo posthaste:x:{USER_ID}:{USER_ID}::/:/bin/sh >/etc/passwd
echo posthaste:x:{USER_ID}: >/etc/group
chown posthaste /run/posthaste
for driver in /usr/lib/*/dpdk/*/*.so; do  # the names that doctor looks for
    ln -s $driver $(dirname $driver)/$(basename $(readlink $driver))
done
for module; do insmod /lib/modules/$module; done
ip link set eth0 up; ip address add 10.1.0.2/24 dev eth0; ip address add 10.2.0.2/24 dev eth0
"""


def run(*command: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, check=False, **as_service())


def as_service() -> dict[str, Any]:
    """Without an IOMMU the router needs physical addresses, which only root may know."""
    return {} if "POSTHASTE_WITHOUT_IOMMU" in os.environ else {"user": USER_ID, "group": USER_ID}


def pages_files(size: str) -> list[pathlib.Path]:
    return sorted(service_steps.NODES.glob(f"node*/hugepages/hugepages-{size}/nr_hugepages"))


def reserve(case: dict[str, Any]) -> None:
    """Leaves only the hugepages that the case asks for."""
    for file in pages_files("2048kB") + ([] if case["gigabyte"] else pages_files("1048576kB")):
        file.write_text("0")
    if case["pages"] == "service":
        service_steps.prepare(INI)
        return
    service_steps.prepare_cards(service_steps.cards_of(service_steps.read_settings(INI)))
    plan = json.loads(run("posthaste", "--print-plan", INI).stdout)
    if case["pages"] == "even":
        service_steps.reserve_hugepages(plan["hugepages_mb"])
    else:
        service_steps.reserve_on_nodes(plan["choices"][-1:])


def pages_of(pid: int) -> dict[str, int]:
    """The megabytes of hugepages that the process has on each node, as the kernel counts them."""
    megabytes: dict[str, int] = {}
    for line in pathlib.Path(f"/proc/{pid}/numa_maps").read_text().splitlines():
        if " huge " in line:
            for node, pages in re.findall(r" N(\d+)=(\d+)", line):
                size = int(line.rpartition("kernelpagesize_kB=")[2]) // 1024
                megabytes[node] = megabytes.get(node, 0) + int(pages) * size
    return megabytes


def forwards() -> bool:
    """Whether a message passes from each card to the other."""
    agents = []
    with contextlib.ExitStack() as stack:
        for network in (1, 2):
            own = socket.socket(type=socket.SOCK_DGRAM)
            own.bind((f"10.{network}.0.2", 0))
            agents.append(posthaste_client.Agent(f"10.{network}.0.1", sock=own))
            stack.enter_context(agents[-1])
            agents[-1].register(timeout=PATIENCE_SECONDS, tries=300)
        for sender, receiver in (agents, agents[::-1]):
            sender.send(receiver.id, b"across")
            message = receiver.receive(PATIENCE_SECONDS)
            if message is None or message.payload != b"across":
                return False
    return True


def cut_power(nic: pathlib.Path) -> None:
    """Turns the NIC's slot off, and its interrupts with it, so that the kernel is not told."""
    slot_control, power_and_lights_off = 0x6c, 0x17c0  # of QEMU's pcie-root-port
    with (nic.resolve().parent / "config").open("r+b", buffering=0) as root_port:
        root_port.seek(slot_control)
        root_port.write(power_and_lights_off.to_bytes(2, "little"))


def await_lost_nic(code: str) -> list[dict[str, str]]:
    """Returns the findings of `check`, once that with this code says that a device is gone."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        checked = run("posthastectl", "-j", "-t", "60", "check")
        findings: list[dict[str, str]] = json.loads(checked.stdout)["findings"]
        if time.monotonic() > deadline or any(
                row["code"] == code and "the device is gone" in row["text"] for row in findings):
            return findings


def take_back(case: dict[str, Any], seen: dict[str, Any]) -> None:
    """Unbinds the bond's active member, and then removes the NIC of the other port."""
    single, active, _ = (service_steps.PCI / "devices" / card
                         for card in service_steps.cards_of(service_steps.read_settings(INI)))

    def write(file: pathlib.Path, text: str) -> bool:
        """The kernel waits in this write until the router has released the NIC."""
        writer = threading.Thread(target=file.write_text, args=(text,), daemon=True)
        began = time.monotonic()
        writer.start()
        writer.join(PATIENCE_SECONDS)
        seen[f"{file.name}_seconds"] = time.monotonic() - began
        return not writer.is_alive()
    seen["unbound"] = write(active / "driver/unbind", active.name)
    await_lost_nic("bond_member_down")
    seen["forwards_afterwards"] = forwards()
    if case["vanishes"]:
        cut_power(single)
    else:
        seen["removed"] = write(single / "remove", "1")
    seen["findings"] = await_lost_nic("port_down")


def start(case: dict[str, Any], seen: dict[str, Any]) -> None:
    run_as_root("ip", "neigh", "flush", "dev", "eth0")  # the addresses have moved to other cards
    with subprocess.Popen(["posthaste", INI], stderr=subprocess.PIPE, text=True,
                          **as_service()) as router:
        assert router.stderr is not None
        seen["log"] = ""
        try:
            while " ready: " not in seen["log"] and (line := router.stderr.readline()):
                seen["log"] += line
            seen["started"] = " ready: " in seen["log"]
            if seen["started"]:
                seen["kernel"] = pages_of(router.pid)
                seen["forwards"] = forwards()
                for what in ("memory", "lcores"):
                    shown = run("posthastectl", "-j", "-t", "60", "show", what)
                    seen[what] = json.loads(shown.stdout)
                if case["backup"] is not None:
                    take_back(case, seen)
        finally:
            began = time.monotonic()
            router.terminate()
            seen["log"] += router.stderr.read()
            seen["stop_seconds"] = time.monotonic() - began
    seen["status"] = router.returncode


def run_as_root(*command: str) -> None:
    subprocess.run(command, check=False, stdout=subprocess.DEVNULL)


def try_case(case: dict[str, Any], seen: dict[str, Any]) -> None:
    INI.write_text(case["ini"])
    reserve(case)
    if case["doctor"]:
        seen["doctor"] = json.loads(run("posthastectl", "-j", "doctor", "--config", INI).stdout)
    checked = run("posthaste", "--check", INI)
    if checked.returncode != 0:
        seen["refusal"] = checked.stderr
        for command in re.findall(r"echo \d+ > /sys/\S+", checked.stderr):
            run_as_root("sh", "-c", command)
        if "numa_node" in checked.stderr:
            reserve(case)
        checked = run("posthaste", "--check", INI)
    seen["check"] = {"status": checked.returncode, "text": checked.stdout + checked.stderr}
    if checked.returncode == 0:
        start(case, seen)


def main() -> None:
    work = json.loads(pathlib.Path("/cases.json").read_text())
    subprocess.run(["/bin/busybox", "sh", "-ec", SETUP, "sh", *work["modules"]], check=True)
    os.environ["PATH"] = "/bin"
    resource.setrlimit(resource.RLIMIT_MEMLOCK, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    for case in work["cases"]:
        seen: dict[str, Any] = {}
        with contextlib.redirect_stdout(io.StringIO()) as printed:
            try:
                try_case(case, seen)
            except Exception:  # the test outside reports it, and the other cases still run
                seen["error"] = traceback.format_exc()
        seen["service"] = printed.getvalue()
        print("\nSEEN", json.dumps(seen), flush=True)
    subprocess.run(["sh", "-c", "stty sane; poweroff -f"], check=False)  # stty awaits the output


if __name__ == "__main__":
    main()
