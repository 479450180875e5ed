# SPDX-License-Identifier: BSD-3-Clause
"""posthastectl doctor with real interfaces and the real check of the router."""
import json
import os
import socket

import pytest

from lab.laboratory import program
from lab.namespaces import link, run

OF_INTERFACES = {"interface", "addresses", "offloads"}


class Patient:
    """A namespace that is managed through mgmt0."""

    def __init__(self, lab, build, folder):
        self.build = build
        self.ctl = program(build, "posthastectl")
        self.ini = folder / "router.ini"
        self.here, self.there = lab.namespace("patient"), lab.namespace("outside")
        link(self.here, "mgmt0", self.there, "mgmt1")
        self.here.address("mgmt0", "192.0.2.9/24")
        self.here.ip("route", "add", "default", "via", "192.0.2.1")
        self.sys = folder / "sys"
        (self.sys / "devices").mkdir(parents=True)
        (self.sys / "online").write_text("0-3\n")

    def doctor(self, *words, status=(0,)):
        """It sees the cards and cores of self.sys. The mounts end with the process."""
        script = ('mount --bind "$0" /sys/bus/pci && mount --bind "$0" /sys/devices/system/cpu && '
                  'exec "$@"')
        done = self.here.run("sh", "-c", script, self.sys, self.ctl, "doctor", *words, check=False)
        assert done.returncode in status, done.stdout + done.stderr
        return done.stdout

    def complaints(self, interface, driver="net_af_packet0", status=0):
        self.ini.write_text("[eal]\nhugepages = no\nshare_cores = yes\n[port a]\nidentity = open\n"
                            f"device = {driver},iface={interface}\naddresses = 10.1.0.1/24\n")
        answer = json.loads(self.doctor("--config", self.ini, "--json", status=(status,)))
        return [finding for finding in answer["findings"]
                if finding["topic"] in OF_INTERFACES and finding["level"] != "ok"]

    def mend(self, findings):
        for finding in findings:
            self.here.run("bash", "-ec", "\n".join(finding["commands"]))

    def check_offer(self):
        self.ini.write_text(self.doctor("--ini"))
        return run(program(self.build, "posthaste"), "--check", self.ini, "--elsewhere")


@pytest.fixture(name="patient")
def managed_namespace(lab, build, tmp_path):
    if not os.path.isdir("/sys/bus/pci"):
        pytest.skip("the kernel has no PCI bus")
    return Patient(lab, build, tmp_path)


@pytest.mark.parametrize("name", ["edge0", "a$b&c", "a\\b"])
def test_the_printed_commands_mend_an_interface(patient, name):
    link(patient.here, name, patient.there, "peer", up=False)
    patient.here.ip("address", "add", "10.1.0.7/24", "dev", name)
    patient.here.run("ethtool", "-K", name, "gro", "on", "rx-udp-gro-forwarding", "on")
    found = patient.complaints(name)
    assert {finding["topic"] for finding in found} == OF_INTERFACES
    assert patient.complaints(name) == found, "the doctor itself changes nothing"
    patient.mend(found)
    assert not patient.complaints(name)


def test_an_xdp_port_must_read_all_queues(patient):
    patient.here.ip("link", "add", "edge0", "up", "numrxqueues", 4, "type", "veth")
    found = patient.complaints("edge0", "net_af_xdp0")
    assert [finding["commands"] for finding in found] == [["ethtool -L edge0 rx 1"]]
    patient.mend(found)
    assert not patient.complaints("edge0", "net_af_xdp0")


def test_the_management_interface_keeps_its_address(patient):
    [finding] = patient.complaints("mgmt0")
    assert "192.0.2.9/24" in finding["text"] and not finding["commands"]


def test_an_address_with_a_connection_is_kept(patient, v6):
    link(patient.here, "edge0", patient.there, "peer")
    address = "fd00:1::7" if v6 else "10.1.0.7"
    patient.here.address("edge0", f"{address}/24")
    assert patient.complaints("edge0")[0]["commands"]
    family = socket.AF_INET6 if v6 else socket.AF_INET
    with patient.here.socket(family) as server, patient.here.socket(family) as client:
        server.bind((address, 0))
        server.listen()
        client.connect(server.getsockname())
        assert not patient.complaints("edge0")[0]["commands"]


def test_a_missing_interface_is_a_problem(patient):
    assert patient.complaints("edge9", status=1)[0]["level"] == "problem"


def test_only_spare_interfaces_are_offered(patient):
    link(patient.here, "member0", patient.there, "member1")
    patient.here.ip("link", "add", "br0", "type", "bridge")
    patient.here.ip("link", "set", "member0", "master", "br0")
    patient.here.address("br0", "10.2.0.1/24")
    assert patient.doctor("--ini", status=(1,)) == ""
    link(patient.here, "edge0", patient.there, "peer")
    patient.check_offer()
    assert [line for line in patient.ini.read_text().splitlines() if line.startswith("device")] == [
        "device = net_af_packet0,iface=edge0"]


@pytest.mark.parametrize("cards", [1, 2, 33])
def test_the_router_accepts_the_offer_and_tells_its_memory(patient, cards):
    for bus in range(cards):
        card = patient.sys / f"devices/0000:{bus:02x}:00.0"
        card.mkdir()
        for name, text in {"class": "0x020000", "vendor": "0x8086", "device": "0x10fb"}.items():
            (card / name).write_text(text + "\n")
    checked = patient.check_offer()
    assert "warning" not in checked.stderr
    assert patient.ini.read_text().count("[port ") == min(cards, 32)
    megabytes = checked.stdout.split(" MB in hugepages")[0].split()[-1]
    assert f" {megabytes} MB are needed" in patient.doctor("--config", patient.ini, status=(1,))


def test_wrong_usage_and_bad_files_end_with_status_2(patient):
    patient.ini.write_text("[eal]\nhugepage = no\n")
    for words, cause in [(["--fix"], "no option"), (["--config"], "needs a file"),
                         (["--ini", "--all"], "only one"), (["--config", "/"], "regular file"),
                         ([f"--config={patient.ini}"], "did you mean hugepages")]:
        assert cause in str(json.loads(patient.doctor("--json", *words, status=(2,))))


def test_it_has_help_and_needs_no_dpdk(build):
    ctl = program(build, "posthastectl")
    assert "doctor" in run(ctl, "--help").stdout
    assert "--ini" in run(ctl, "doctor", "--help").stdout
    assert "librte" not in run("ldd", ctl).stdout
