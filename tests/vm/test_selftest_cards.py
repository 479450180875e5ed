# SPDX-License-Identifier: BSD-3-Clause
"""posthastectl selftest on emulated cards, whose cables end at one bridge."""
import json
import pathlib

import pytest

from lab.laboratory import program
from lab.namespaces import run
from vm.cards import CARDS
from vm.initramfs import make_initramfs
from vm.kernel import IMAGE, NoKernel, kernel_folder
from vm.machine import Machine

PAIRS = (("virtio2", "e1000e"), ("vmxnet3", "virtio2"))
USED = [card for card in CARDS if any(card.name in pair for pair in PAIRS)]
REPORT_SECONDS = 280.0


def make_disk(lab):
    """The file system of the other tests, whose first process runs selftests and no router."""
    router = lab.router("selftest", [
        ("system", {"run_dir": "/run/posthaste"}), ("eal", {"hugepages": True, "cores": [0, 1]}),
        ("dataplane", {"workers": 2}),
        *((f"port {card.name}", {"device": card.device, "role": "edge", "queues": card.queues,
                                 "addresses": card.prefixes(1), "mtu": 4000}) for card in USED)])
    disk, last = router.folder / "initramfs", router.folder / "last"
    make_initramfs(disk, router.folder / "files", kernel=kernel_folder(), ini=router.ini,
                   programs=(router.binary, program(lab.build, "posthastectl")))
    setup, start, _ = pathlib.Path(__file__).with_name("guest_init").read_text().partition(
        "posthaste /posthaste.ini")
    assert start
    last.mkdir()
    (last / "init").write_text(setup + "".join(
        "posthastectl --json selftest --config /posthaste.ini --vlan 0 --vlan 9 --seconds 1 "
        f"{one} {other} >/report || true\n"
        "echo \"report: $(tr -d '\\n' </report | tr -s ' ')\"\n" for one, other in PAIRS
    ) + "stty sane\npoweroff -f\n")  # stty waits until the output is sent
    (last / "init").chmod(0o755)
    # The kernel unpacks archives in turn, so this file replaces the first one.
    with disk.open("ab") as stream:
        stream.write(run("cpio", "--create", "--format=newc", "--quiet", f"--directory={last}",
                         input=b"init", text=False).stdout)
    return disk


def test_the_emulated_cards_pass_the_selftest(lab):
    try:
        disk = make_disk(lab)
    except NoKernel as error:
        pytest.skip(str(error))
    space = lab.namespace("selftest")
    space.disable_ipv6()
    space.ip("link", "add", "lan", "up", "type", "bridge", "mcast_snooping", 0)
    machine = Machine(space, kernel_folder() / IMAGE, disk, USED)
    try:
        machine.await_cards()
        for card in USED:
            space.ip("link", "set", card.name, "mtu", 9000, "master", "lan", "up")
        reports = [json.loads(machine.console.find("report: ", REPORT_SECONDS)) for _ in PAIRS]
    finally:
        machine.close()
    for pair, report in zip(PAIRS, reports):
        print(json.dumps(report, indent=1))
        assert report["outcome"] == "passed"
        assert all(each["kernel_driver"] == "uio_pci_generic" for each in report["ports"])
        for way in (" > ".join(pair), " > ".join(reversed(pair))):
            passed = [row["check"] for row in report["results"]
                      if (row["subject"], row["verdict"]) == (way, "ok")]
            assert passed.count("vlan") == passed.count("mtu") == 2
            assert {"tx-queues", "rx-queues", "delivery", "multicast", "second-mac"} <= set(passed)
    assert [each["driver"] for each in reports[0]["ports"]] == ["net_virtio", "net_e1000_em"]
