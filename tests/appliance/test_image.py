# SPDX-License-Identifier: BSD-3-Clause
"""The disk image, in machines with BIOS and no IOMMU, and with UEFI and an IOMMU."""
from __future__ import annotations

import contextlib
import os
import pathlib
import re
import secrets
import shlex
import urllib.parse
from collections.abc import Callable, Iterator

import pytest

from appliance.booted_image import (
    ANSWER_SECONDS, BOOT_SECONDS, EDGE, IOMMU, LOOP, LOOP_OPTIONS, MANAGEMENT_CARD, SSH_PORT, UEFI,
    BootedImage)
from appliance.messages import await_hello
from debian_system import machine_mirrors
from disk import DISK_MIB, EFI_START, MIB
from lab import clock
from lab.laboratory import ROOT, Laboratory
from lab.namespaces import run, wait_until
from testkit.page import MANUAL, code_blocks

SECRET = "/var/lib/posthaste/default.secret"
# The port is open for the hand-written agents that measure the boot.
CONFIGURATION = f"""\
[eal]
cores = 0, 1
share_cores = yes
[dataplane]
idle_sleep_us = 10000
[agents]
agents_max = 10000
[store]
path = /var/lib/posthaste/store.db
[tenant default]
secret_file = {SECRET}
[port edge]
identity = open
device = {EDGE.device}
addresses = {EDGE.address(1)}/24
"""
# Stops one thread as a debugger does (PTRACE_SEIZE, PTRACE_INTERRUPT), until it is killed.
STOP_THREAD = ("import ctypes, os, sys; thread = int(sys.argv[1]); "
               "assert not any(ctypes.CDLL(None).ptrace(n, thread, 0, 0) for n in (16902, 16903)); "
               "os.waitpid(thread, 0); os.waitpid(thread, 0)")
WORKER = "$(grep -l worker /proc/$pid/task/*/comm | cut -d/ -f5)"
PASSWORD = secrets.token_urlsafe()
Measured = Callable[[str, float], None]


@pytest.fixture(name="image", scope="module")
def written_disk(lab: Laboratory, packages: pathlib.Path, measured: Measured) -> pathlib.Path:
    block, = code_blocks(MANUAL / "appliance.md", "a-disk-image")
    block = block.replace("/dev/DISK", "written.img")
    assert "/dev" not in block
    (lab.folder / "router.ini").write_text(CONFIGURATION)
    run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", lab.folder / "id_ed25519")
    make = f"'{ROOT}/tools/image' --packages '{packages}' --output build-image/posthaste.img"
    began = clock.now()
    run("bash", "-ec", block.replace("tools/image", make), cwd=lab.folder)
    measured("making and writing the image", clock.now() - began)
    return lab.folder / "written.img"


@pytest.fixture(name="disk", scope="class")
def larger_disk(image: pathlib.Path) -> Iterator[pathlib.Path]:
    disk = image.with_name("disk.img")
    run("cp", "--sparse=always", image, disk)
    os.truncate(disk, 2 * DISK_MIB * MIB)
    yield disk
    disk.unlink()


@contextlib.contextmanager
def forwarding(machine: BootedImage, name: str, measured: Measured) -> Iterator[BootedImage]:
    try:
        measured(f"power-on to first message, {name}",
                 machine.await_forwarding(BOOT_SECONDS) - machine.powered_on)
        yield machine
    finally:
        print(machine.console.text())
        machine.close()


@contextlib.contextmanager
def configured(machine: BootedImage, text: str) -> Iterator[None]:
    """Within it, the router's file has this text."""
    def write(lines: str) -> None:
        machine.shell(rf"printf '%s\n' {shlex.join(lines.splitlines())} "
                      ">/etc/posthaste/posthaste.ini")
    write(text)
    try:
        yield
    finally:
        print(machine.shell("journalctl -o cat -n 30 -u posthaste"))
        write(CONFIGURATION)
        machine.shell("systemctl restart posthaste")


def assert_ready(machine: BootedImage, driver: str) -> None:
    machine.shell("systemctl is-system-running --wait || ! systemctl --failed")
    assert machine.service("ActiveState") == "active"
    assert machine.shell(f"ps -o user:20= {machine.service('MainPID')}") == "posthaste"
    assert machine.shell(f"readlink /sys/bus/pci/devices/{EDGE.device}/driver").endswith(driver)


@pytest.fixture(name="earlier_secrets", scope="module")
def secrets_of_earlier_copies() -> set[str]:
    return set()


def assert_own_secret(machine: BootedImage, earlier: set[str]) -> None:
    assert machine.shell(f"stat -c '%U %a' {SECRET}") == "posthaste 600"
    assert "created a new secret" in machine.shell("journalctl -b -o cat -u posthaste")
    secret = machine.shell(f"cat {SECRET}")
    assert secret not in earlier
    earlier.add(secret)


class TestBios:
    @pytest.fixture(name="machine", scope="class")
    def as_it_was_made(self, lab: Laboratory, disk: pathlib.Path,
                       measured: Measured) -> Iterator[BootedImage]:
        with forwarding(BootedImage(lab.namespace("bios"), disk), "BIOS", measured) as machine:
            machine.log_in(PASSWORD, "New password: ", "Retype new password: ")
            yield machine

    def test_the_service_is_ready_without_an_iommu(self, machine: BootedImage) -> None:
        assert_ready(machine, "uio_pci_generic")

    def test_the_first_boot_creates_a_secret_that_no_other_copy_has(
            self, machine: BootedImage, earlier_secrets: set[str]) -> None:
        assert_own_secret(machine, earlier_secrets)

    def test_ssh_answers_on_the_address_of_dhcp(self, lab: Laboratory,
                                                machine: BootedImage) -> None:
        assert "edge" in machine.hosts.run(
            "ssh", "-F", "none", "-i", lab.folder / "id_ed25519", "-p", SSH_PORT,
            "-o", "BatchMode=yes", "-o", "IdentitiesOnly=yes",
            "-o", "StrictHostKeyChecking=accept-new",
            "-o", f"UserKnownHostsFile={lab.folder}/hosts",
            "root@127.0.0.1", "posthastectl show ports", timeout=ANSWER_SECONDS).stdout

    def test_the_file_system_fills_the_disk(self, machine: BootedImage) -> None:
        assert int(machine.shell("df -m --output=size /").split()[-1]) > 1.5 * DISK_MIB

    def test_no_setting_or_log_names_the_mirror(self, machine: BootedImage) -> None:
        for host in {urllib.parse.urlsplit(line.split()[1]).hostname for line in machine_mirrors()}:
            assert not machine.shell(f"grep -rlF {host} /etc /var/log /var/lib/apt; [ $? = 1 ]")

    @pytest.mark.parametrize("fault, result", [
        pytest.param("kill -KILL $pid", "signal", id="crash"),
        pytest.param("kill -STOP $pid", "watchdog", id="process hangs"),
        pytest.param(f"python3 -c '{STOP_THREAD}' {WORKER}", "watchdog", id="worker hangs")])
    def test_the_router_is_restarted(self, machine: BootedImage, fault: str, result: str) -> None:
        new_lines = "journalctl --unit posthaste --output cat --cursor-file /run/cursor"
        pid = machine.service("MainPID")
        assert pid != "0"
        machine.shell(f"{new_lines}; pid={pid}; {fault}")
        wait_until(lambda: machine.service("MainPID") not in (pid, "0"), ANSWER_SECONDS,
                   "a new process", pause=1)
        machine.await_forwarding()
        assert f"Failed with result '{result}'" in machine.shell(new_lines)

    @pytest.mark.parametrize("device, reason", [(MANAGEMENT_CARD, "has the default route"),
                                                ("0000:00:02.0", "is not a NIC"),
                                                (EDGE.device, "without-iommu.conf")])
    def test_a_card_is_refused(self, machine: BootedImage, device: str, reason: str) -> None:
        assert reason in machine.shell(
            f"sed s/{EDGE.device}/{device}/ /etc/posthaste/posthaste.ini >/run/wrong.ini; "
            "! /usr/share/posthaste/service_steps.py prepare /run/wrong.ini")

    def test_an_ordinary_debian_must_allow_cards_without_an_iommu(self,
                                                                  machine: BootedImage) -> None:
        allow, = code_blocks(MANUAL / "appliance.md", "cards")
        machine.shell("rm /etc/systemd/system-generators/posthaste-iommu && "
                      "systemctl daemon-reload && ! systemctl restart posthaste")
        assert "no IOMMU protects" in machine.shell(
            "systemctl stop posthaste; journalctl --sync; journalctl -o cat -n 30 -u posthaste")
        machine.type(f"{allow}systemctl restart posthaste")
        machine.await_forwarding()
        assert_ready(machine, "uio_pci_generic")

    def test_the_router_gets_an_isolated_core_after_a_reboot(self, machine: BootedImage) -> None:
        machine.shell("echo GRUB_CMDLINE_LINUX=isolcpus=1 >/etc/default/grub.d/cores.cfg; "
                      "update-grub")
        machine.reboot()
        machine.await_forwarding(BOOT_SECONDS)
        machine.log_in(PASSWORD, "Password: ")
        assert machine.shell("cat /sys/devices/system/cpu/isolated") == "1"


class TestManagementLinkDown:
    @pytest.fixture(name="machine", scope="class")
    def at_its_first_boot(self, lab: Laboratory, disk: pathlib.Path,
                          measured: Measured) -> Iterator[BootedImage]:
        booting = BootedImage(lab.namespace("unplugged"), disk)
        booting.set_management_link(up=False)
        with forwarding(booting, "management link down", measured) as machine:
            machine.log_in(PASSWORD, "New password: ", "Retype new password: ")
            yield machine

    def test_the_router_starts_at_the_first_try(self, machine: BootedImage) -> None:
        assert "10.0.2.15" not in machine.shell("ip address")
        assert machine.service("NRestarts") == "0"
        assert_ready(machine, "uio_pci_generic")

    def test_a_wrong_address_does_not_take_the_management_nic(self, machine: BootedImage) -> None:
        machine.shell(f"sed -i 's/^;interface.*/interface = {MANAGEMENT_CARD}/' "
                      "/boot/efi/machine.ini && "
                      f"sed -i s/{EDGE.device}/{MANAGEMENT_CARD}/ /etc/posthaste/posthaste.ini")
        machine.reboot()
        machine.log_in(PASSWORD, "Password: ")
        wait_until(lambda: "is about to be configured by /etc/systemd/network/10-management"
                   in machine.shell("journalctl -b -o cat -u posthaste"), ANSWER_SECONDS,
                   "the refusal", pause=2)
        machine.set_management_link(up=True)
        wait_until(lambda: "10.0.2.15" in machine.shell("ip address"), ANSWER_SECONDS,
                   "a lease", pause=2)


class TestUefi:
    @pytest.fixture(name="machine", scope="class")
    def with_edited_settings(self, lab: Laboratory, disk: pathlib.Path,
                             measured: Measured) -> Iterator[BootedImage]:
        hashed = run("openssl", "passwd", "-6", "-stdin", input=PASSWORD).stdout
        settings = lab.folder / "machine.ini"
        settings.write_text(f"[machine]\nhostname = west-1\npassword_hash = {hashed}"
                            "[management]\naddress = 10.0.2.77/24\ngateway = 10.0.2.2\n",
                            encoding="utf-8-sig", newline="\r\n")
        run("mcopy", "-o", "-i", f"{disk}@@{EFI_START}M", settings, "::")
        options = (*UEFI, *IOMMU, *LOOP_OPTIONS, "-smp", "3")
        with forwarding(BootedImage(lab.namespace("uefi"), disk, *options), "UEFI",
                        measured) as machine:
            machine.log_in(PASSWORD, "Password: ")
            yield machine

    def test_the_service_is_ready_with_an_iommu(self, machine: BootedImage) -> None:
        assert_ready(machine, "vfio-pci")
        assert "cap_sys_admin" not in machine.service("CapabilityBoundingSet")
        assert machine.shell("cat /sys/firmware/efi/fw_platform_size") == "64"

    def test_the_first_boot_creates_a_secret_that_no_other_copy_has(
            self, machine: BootedImage, earlier_secrets: set[str]) -> None:
        assert_own_secret(machine, earlier_secrets)

    def test_the_settings_of_the_machine_are_applied(self, machine: BootedImage) -> None:
        assert machine.shell("hostname") == "west-1"
        assert "10.0.2.77/24" in machine.shell("ip -brief address")
        assert "default via 10.0.2.2 " in machine.shell("ip route")

    def test_a_second_start_reserves_no_more_hugepages(self, machine: BootedImage,
                                                       measured: Measured) -> None:
        pages = machine.shell("systemctl stop posthaste; cat /proc/sys/vm/nr_hugepages")
        began = clock.now()
        machine.shell("systemctl start posthaste")
        measured("systemctl start to first message, emulated", machine.await_forwarding() - began)
        assert machine.shell("cat /proc/sys/vm/nr_hugepages") == pages != "0"

    @pytest.mark.parametrize("device, added", [
        ("net_tap0,iface=tap0", ""), ("net_af_xdp0,iface=veth0", "CAP_SYS_ADMIN CAP_DAC_OVERRIDE")])
    def test_the_capabilities_suffice_for_a_port(self, machine: BootedImage, device: str,
                                                 added: str) -> None:
        if added:
            folder = "/run/systemd/system/posthaste.service.d"
            text = rf"[Service]\nAmbientCapabilities={added}\nCapabilityBoundingSet={added}\n"
            machine.shell(f"mkdir {folder}; printf '{text}' >{folder}/override.conf; "
                          "systemctl daemon-reload")
        machine.shell("ip link add veth0 up type veth peer name veth1 && ip link set veth1 up && "
                      f"sed -i.old s/{EDGE.device}/{device}/ /etc/posthaste/posthaste.ini")
        try:
            machine.shell("systemctl restart posthaste || ! journalctl -o cat -n 30 -u posthaste")
            assert device.split(",")[0] in machine.shell("posthastectl --json show ports")
        finally:
            machine.shell("mv /etc/posthaste/posthaste.ini.old /etc/posthaste/posthaste.ini; "
                          "systemctl revert posthaste; systemctl restart posthaste; "
                          "ip link delete veth0")

    def test_the_first_router_of_the_manual(self, lab: Laboratory, machine: BootedImage) -> None:
        ini, start, agents = code_blocks(MANUAL / "appliance.md", "a-first-router")
        machine.hosts.address(EDGE.name, "10.1.0.254/24")  # the file's gateway
        # As on a new machine, the kernel has the card, and no hugepages are reserved.
        machine.type("systemctl stop posthaste\nsysctl vm.nr_hugepages=0\n"
                     f"echo >/sys/bus/pci/devices/{EDGE.device}/driver_override\n"
                     f"dpdk-devbind.py --bind e1000e {EDGE.device}")
        with configured(machine, re.sub("device = .*", f"device = {EDGE.device}", ini)):
            assert "OK" in machine.type(start)[-1]
            assert_ready(machine, "vfio-pci")
            copy, agents = agents.split("\n", 1)
            assert copy == f"scp root@router:{SECRET} ."
            (lab.folder / "default.secret").touch(0o600)
            (lab.folder / "default.secret").write_text(machine.shell(f"cat {SECRET}"))
            await_hello(lab, machine.hosts.command(
                "env", f"--chdir={lab.folder}", f"PATH={ROOT}/tools/packaging:{os.defpath}",
                f"PYTHONPATH={ROOT}/tools/client", "bash", "-c"), agents)

    def test_two_new_cards_pass_the_selftest(self, machine: BootedImage) -> None:
        block, = code_blocks(MANUAL / "nics.md", "test-new-hardware")
        ports = "".join(f"[port {card.name}]\ndevice = {card.device}\n"
                        f"addresses = {card.address(1)}/24\n" for card in LOOP)
        with configured(machine, CONFIGURATION.partition("[port")[0] + ports):
            assert re.search("ok +delivery +left > right", "".join(machine.type(block)))
            assert "right" in machine.shell("posthastectl show ports")
