# SPDX-License-Identifier: BSD-3-Clause
"""The kernel module that the service gives a card. The cards are folders, and `modprobe` is a
script."""
import pytest

import service_steps

X520, X710, ENA = ("0x8086", "0x10fb"), ("0x8086", "0x1572"), ("0x1d0f", "0xec20")
INTEL_VF, CONNECTX_5 = ("0x8086", "0x1889"), ("0x15b3", "0x1017")


class Host:
    """A machine with one card."""

    def __init__(self, folder, monkeypatch):
        self.folder = folder
        self.card = folder / "0000:03:00.0"
        self.bound = []
        monkeypatch.setattr(service_steps, "bind", lambda _, module: self.bound.append(module))
        monkeypatch.setattr(service_steps, "device_files", lambda _: [])
        monkeypatch.setattr(service_steps, "NO_IOMMU_MODE", folder / "no_iommu_mode")
        monkeypatch.setenv("PATH", str(folder))
        monkeypatch.setenv("POSTHASTE_WITHOUT_IOMMU", "yes")
        self.script("modprobe", "exit 0")

    def script(self, name, text):
        (self.folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.folder / name).chmod(0o755)

    def prepare(self, ids, driver="", iommu=False):
        """Returns the modules that the card was bound to."""
        (self.card / "net/eth1").mkdir(parents=True)
        for name, text in zip(("class", "vendor", "device"), ("0x020000", *ids)):
            (self.card / name).write_text(text + "\n")
        if iommu:
            (self.card / "iommu").mkdir()
        if driver:
            (self.folder / driver).mkdir()
            (self.card / "driver").symlink_to(self.folder / driver)
        service_steps.prepare_card(self.card)
        return self.bound


@pytest.fixture(name="host")
def made_up_host(tmp_path, monkeypatch):
    return Host(tmp_path, monkeypatch)


@pytest.mark.parametrize("ids, driver, iommu, bound", [
    (X520, "ixgbe", False, ["uio_pci_generic"]), (X520, "uio_pci_generic", True, []),
    (X710, "i40e", False, ["igb_uio"]), (X710, "i40e", True, ["vfio-pci"]),
    (X710, "uio_pci_generic", True, ["vfio-pci"]), (INTEL_VF, "iavf", False, ["igb_uio"]),
    (ENA, "uio_pci_generic", False, ["igb_uio"]), (ENA, "igb_uio", False, []),
    (CONNECTX_5, "", True, ["mlx5_core"]), (CONNECTX_5, "vfio-pci", True, ["mlx5_core"]),
    (CONNECTX_5, "mlx5_core", False, [])])
def test_a_card_gets_a_module_that_its_driver_can_use(host, ids, driver, iommu, bound):
    assert host.prepare(ids, driver, iommu) == bound


def test_without_igb_uio_the_card_stays_with_the_kernel_and_the_package_is_named(host):
    host.script("modprobe", "exit 1")
    with pytest.raises(service_steps.Refused, match="dpdk-kmods-dkms"):
        host.prepare(ENA, "ena")
    assert not host.bound


def test_igb_uio_is_loaded_with_write_combining(host):
    host.script("modprobe", 'echo "$@" >>"$0.log"')
    host.prepare(ENA, "ena")
    assert (host.folder / "modprobe.log").read_text() == "--quiet igb_uio wc_activate=1\n"


def test_vfio_serves_without_an_iommu_if_that_mode_is_on(host):
    service_steps.NO_IOMMU_MODE.write_text("Y\n")
    assert host.prepare(ENA, "ena") == ["vfio-pci"]


def test_the_members_of_a_bond_are_cards_of_the_file(tmp_path):
    file = tmp_path / "router.ini"
    file.write_text("[port a]\nbond = lacp\nmembers = 03:00.0,x=1 , 0000:83:00.1 ; two\n"
                    "[port b]\nparent = a\nvlan = 7\n")
    assert service_steps.cards_of(service_steps.read_settings(file)) == [
        "0000:03:00.0", "0000:83:00.1"]
