# SPDX-License-Identifier: BSD-3-Clause
"""The service's step with the real doctor and real interfaces. The PCI bus is a folder."""
import os
import socket
import subprocess
import sys

import pytest

from lab.laboratory import ROOT, program
from lab.namespaces import link

PORT, MANAGEMENT, SPARE = "0000:03:00.0", "0000:04:00.0", "0000:05:00.0"
INTERFACES = {PORT: "eno2", MANAGEMENT: "eno1", SPARE: "eno3"}
X520, CONNECTX_5 = ("0x8086", "0x10fb", "ixgbe"), ("0x15b3", "0x1017", "mlx5_core")
# Prints each NIC instead of binding it, and each pause instead of waiting.
STEP = """
import select, sys, time, service_steps
clock = [0.0]
time.monotonic = lambda: clock[0]
def pause(readable, *_):
    clock[0] += 4
    print("pause", flush=True)
    sys.stdin.readline()
    return wait(readable, [], [], 0)
wait, select.select = select.select, pause
service_steps.prepare_card = lambda card: print(card.name)
try:
    service_steps.prepare_cards(sys.argv[1:])
except service_steps.Refused as error:
    sys.exit(str(error))
"""
DHCP_SOCKET = (socket.AF_PACKET, socket.SOCK_DGRAM)


class Server:
    """A machine with three NICs, whose interfaces are down."""

    def __init__(self, lab, folder):
        self.here, self.switch = lab.namespace("server"), lab.namespace("switch")
        self.bus = folder / "bus"
        self.environment = {"PATH": f"{program(lab.build, 'posthastectl').parent}:{os.defpath}",
                            "PYTHONPATH": ROOT / "tools/packaging", "STATE_DIRECTORY": folder}
        for address, name in INTERFACES.items():
            link(self.here, name, self.switch, name, up=False)
            (self.card(address) / "net" / name).mkdir(parents=True)
            (self.card(address) / "iommu").mkdir()
            self.set_model(address, X520)

    def card(self, address):
        return self.bus / "devices" / address

    def set_model(self, address, model):
        card = self.card(address)
        for name, text in zip(("class", "vendor", "device"), ("0x020000", *model)):
            (card / name).write_text(f"{text}\n")
        (self.bus / model[2]).mkdir(exist_ok=True)
        (card / "driver").unlink(missing_ok=True)
        (card / "driver").symlink_to(f"../../{model[2]}")

    def set_up(self, address, has_link=True):
        self.here.ip("link", "set", INTERFACES[address], "up")
        self.switch.ip("link", "set", INTERFACES[address], "up" if has_link else "down")

    def get_lease(self):
        self.set_up(MANAGEMENT)
        self.here.ip("address", "add", "192.0.2.9/24", "dev", "eno1")
        self.here.ip("route", "add", "default", "via", "192.0.2.1")

    def prepare(self, *addresses, meanwhile=lambda: None):
        """The NICs that get bound, the refusal, and the number of pauses of 4 s."""
        script = ('mount --bind "$0" /sys/bus/pci && mount -t tmpfs tmpfs /run && '
                  '{ [ ! -d /etc/network ] || mount -t tmpfs tmpfs /etc/network; } && exec "$@"')
        command = self.here.command(
            "sh", "-c", script, self.bus, "env", *(f"{k}={v}" for k, v in self.environment.items()),
            sys.executable, "-Bc", STEP, *addresses)
        with subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as step:
            if (first := step.stdout.readline()) == "pause\n":
                meanwhile()
            step.stdin.close()
            lines, refusal = (first + step.stdout.read()).split(), step.stderr.read()
        assert step.returncode == bool(refusal), refusal
        return [line for line in lines if line != "pause"], refusal, lines.count("pause")


@pytest.fixture(name="server")
def new_server(lab, tmp_path):
    if not os.path.isdir("/sys/bus/pci"):
        pytest.skip("the kernel has no PCI bus")
    return Server(lab, tmp_path)


def test_spare_nics_are_bound_at_once_while_the_machine_is_managed(server):
    server.get_lease()
    server.set_up(SPARE)
    server.here.ip("address", "add", "169.254.7.7/16", "scope", "link", "dev", "eno3")
    assert server.prepare(PORT, SPARE) == ([PORT, SPARE], "", 0)


@pytest.mark.parametrize("cause", ["virtual functions", "another network namespace", "IOMMU group",
                                   "has the address 192.0.2.77/24", "not a NIC", "no IOMMU"])
def test_one_refused_nic_keeps_all_with_the_kernel(server, cause):
    server.get_lease()
    card = server.card(SPARE)
    if cause == "virtual functions":
        (card / "sriov_numvfs").write_text("2\n")
    elif cause == "another network namespace":
        (card / "net/eno3").rmdir()
    elif cause == "IOMMU group":
        (card / "iommu_group/devices" / MANAGEMENT).mkdir(parents=True)
    elif cause == "not a NIC":
        (card / "class").write_text("0x010802\n")
    elif cause == "no IOMMU":
        (card / "iommu").rmdir()
    else:
        server.here.ip("address", "add", "192.0.2.77/24", "dev", "eno3")
    server.environment["POSTHASTE_DHCP_GUARD"] = "no"
    bound, refusal, _ = server.prepare(PORT, SPARE)
    assert not bound and SPARE in refusal and cause in refusal.partition("; ")[0]
    assert refusal.partition("; ")[2], "the fix"


def test_a_nic_whose_driver_is_still_probing_is_awaited(server):
    server.get_lease()
    interface = server.card(SPARE) / "net/eno3"
    interface.rmdir()
    assert server.prepare(PORT, SPARE, meanwhile=interface.mkdir)[:2] == ([PORT, SPARE], "")


def test_the_management_nic_is_recognized_although_it_was_still_down(server):
    bound, refusal, pauses = server.prepare(MANAGEMENT, meanwhile=server.get_lease)
    assert (bound, pauses) == ([], 1) and "eno1 has the default route" in refusal


def test_the_wait_ends_as_soon_as_the_management_nic_has_its_lease(server):
    server.set_up(PORT)
    assert server.prepare(PORT, meanwhile=server.get_lease) == ([PORT], "", 1)


@pytest.mark.parametrize("model, is_up", [(X520, False), (X520, True), (CONNECTX_5, True)])
def test_a_correct_file_starts_while_the_management_link_is_down(server, model, is_up):
    server.set_model(PORT, model)
    server.set_up(MANAGEMENT, has_link=False)
    if is_up:
        server.set_up(PORT)
    assert server.prepare(PORT) == ([PORT], "", 3)
    assert "eno1 is up, and no NIC has a management address" in server.prepare(MANAGEMENT)[1]


def test_a_nic_with_a_dhcp_client_needs_the_override_or_an_earlier_start(server):
    server.set_up(MANAGEMENT, has_link=False)
    server.set_up(PORT)
    with server.here.socket(*DHCP_SOCKET) as client:
        client.bind(("eno2", 0x0800))
        bound, refusal, _ = server.prepare(PORT)
        assert not bound and "POSTHASTE_DHCP_GUARD=no" in refusal
        server.environment["POSTHASTE_DHCP_GUARD"] = "no"
        assert server.prepare(PORT) == ([PORT], "", 0)
        del server.environment["POSTHASTE_DHCP_GUARD"]
        assert server.prepare(PORT) == ([PORT], "", 3)
        assert server.prepare(SPARE)[0] == [SPARE]
        assert "eno2 waits for an address" in server.prepare(PORT)[1]


@pytest.mark.parametrize("address, is_refused", [
    ("2001:db8::1/64 mngtmpaddr", False), ("2001:db8::1/64 valid_lft 99 preferred_lft 99", False),
    ("2001:db8::1/128 valid_lft 99 preferred_lft 99", True), ("2001:db8::1/64", True),
    ("192.0.2.1/24", True)])
def test_a_mellanox_nic_may_have_only_an_address_from_a_router_advertisement(server, address,
                                                                             is_refused):
    server.get_lease()
    server.set_model(PORT, CONNECTX_5)
    server.set_up(PORT)
    server.here.ip("address", "add", "dev", "eno2", *address.split())
    bound, refusal, _ = server.prepare(PORT)
    assert bound == [PORT] * (not is_refused)
    assert (f"eno2 has the address {address.split()[0]}" in refusal) == is_refused
