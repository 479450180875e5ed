# SPDX-License-Identifier: BSD-3-Clause
"""posthastectl selftest over veth pairs and a bridge, with faults that it must name."""
from __future__ import annotations

import json
import os
import pathlib
import signal
import socket
import subprocess

import pytest

from lab.laboratory import port, program
from lab.namespaces import link, run, wait_until
from lab.open_vswitch import OpenVSwitch
from lab.router import af_packet, preloadable
from lab.switch import Switch
from lab.timing import HANG_SECONDS

THERE, BACK = "left > right", "right > left"
NO_LOAD = ("--seconds", 0)


class Bench:
    """A machine with the ports `left` and `right`, on a cable or on a switch."""

    def __init__(self, lab, left=None, right=None, networks=("lan", "lan"), workers=1, more=()):
        self.lab = lab
        self.environment = []
        self.space = lab.namespace("server")
        self.space.disable_ipv6()
        if networks:
            self.switch = Switch(lab, set(networks))
            for name, network in zip(("left", "right"), networks):
                self.switch.plug(self.space, name, network, f"to-{name}")
        else:
            link(self.space, "left", self.space, "right")
        self.ports = [port("left", "edge", **{"addresses": ["10.1.0.1/24"], **(left or {})}),
                      port("right", "fabric", ["10.0.0.1/24"], **right or {})]
        self.router = lab.router(
            "server", [("dataplane", {"workers": workers}), *self.ports, *more], self.space)

    def use_card(self, model):
        library = self.lab.build / "tests/support/libpreloaded_card.so"
        self.environment = [f"LD_PRELOAD={preloadable(library, self.lab.folder)}",
                            f"POSTHASTE_STAND_IN={model}"]

    def command(self, *options):
        return self.space.command("env", *self.environment, program(self.lab.build, "posthastectl"),
                                  "selftest", "--config", self.router.ini, *options)

    def report(self, *options, status):
        done = run(*self.command("--json", *options), check=False, timeout=240)
        assert done.returncode == status, done.stdout + done.stderr
        return json.loads(done.stdout)

    def failures(self, *options):
        """The text and cure of each failed check, by check and subject."""
        return {(row["check"], row["subject"]): f"{row['text']}. {row['cure']}"
                for row in rows(self.report(*options, status=1), verdict="failed")}

    def arriving(self):
        """A socket that gets the frames of `left` at the switch."""
        listener = self.switch.space.socket(socket.AF_PACKET, socket.SOCK_RAW, 0)
        self.lab.closing.append(listener)
        listener.bind(("to-left", 3))  # ETH_P_ALL
        listener.settimeout(HANG_SECONDS)
        return listener


def rows(report, **wanted):
    return [row for row in report["results"] if wanted.items() <= row.items()]


@pytest.mark.slow
def test_a_cable_passes_every_check_in_both_directions(lab):
    bench = Bench(lab, {"queues": 2, "mtu": 9000, "addresses": ["10.1.0.1/24", "fd00::1/64"]},
                  {"queues": 2, "vlan": 100}, networks=None, workers=2)
    report = bench.report("--seconds", 1, status=0)
    assert report["outcome"] == "passed"
    for way in (THERE, BACK):
        assert {row["check"] for row in rows(report, subject=way, verdict="ok")} >= {
            "network", "vlan", "mtu", "tx-queues", "rx-queues", "delivery", "broadcast",
            "multicast", "second-mac", "checksums", "loss-counter"}
        assert [row["passes"] for row in rows(report, subject=way, check="mtu")] == [9000, 1500]
        rates = rows(report, subject=way, check="rate")
        assert [row["frame_bytes"] for row in rates] == [110, 9018]
        [counter] = rows(report, subject=way, check="loss-counter")
        assert counter["missed"] == counter["lost"] > 0
    assert report["settings"]["networks"] == [{"vlan": 0, "mtu": 9000}, {"vlan": 100, "mtu": 1500}]
    assert [(each["driver"], each["rx_queues"]) for each in report["ports"]] == [
        ("net_af_packet", 2)] * 2
    assert report["machine"]["kernel"] == os.uname().release
    assert report["versions"]["posthaste"] in run(bench.router.binary, "--version").stdout
    bench.router.start()


def test_the_load_arrives_and_a_full_queue_is_counted(lab):
    report = Bench(lab, networks=None).report("--seconds", 1, status=0)
    for way in (THERE, BACK):
        [counter] = rows(report, subject=way, check="loss-counter")
        assert counter["missed"] == counter["lost"] > 0
        rates = rows(report, subject=way, check="rate")
        assert [row["frame_bytes"] for row in rates] == [110, 1518]
        assert any(row["frames_per_second"] > 0 for row in rates)
        for row in rates:
            on_the_wire = row["frame_bytes"] + 20  # with preamble and gap
            assert row["bits_per_second"] == row["frames_per_second"] * on_the_wire * 8


@pytest.mark.slow
def test_a_switch_with_a_smaller_mtu_is_named_with_that_mtu(lab):
    bench = Bench(lab, {"mtu": 9000}, {"mtu": 9000})
    for name in ("to-left", "to-right"):
        bench.switch.set_port(name, "mtu", 9000)
    bench.switch.add_filter("ip length > 4321")
    failures = bench.failures(*NO_LOAD)
    assert failures.keys() == {("mtu", THERE), ("mtu", BACK)}
    assert all("frames of 9018 bytes" in text and "mtu = 4321" in text
               for text in failures.values())


@pytest.mark.slow
def test_a_missing_vlan_is_named_and_the_others_are_tried(lab):
    bench = Bench(lab, {"vlan": 7}, {"vlan": 8})
    bench.switch.add_filter("vlan id 8")
    report = bench.report(*NO_LOAD, status=1)
    assert [(row["check"], row["subject"]) for row in rows(report, verdict="failed")] == [
        ("vlan", THERE), ("vlan", BACK)]
    assert "allow VLAN 8 on both switch ports" in rows(report, verdict="failed")[0]["cure"]
    assert len(rows(report, check="delivery", verdict="ok")) == 2
    bench.report("--vlan", 7, "--vlan=0", *NO_LOAD, status=0)


def test_ports_on_different_networks_are_named_and_get_no_load(lab):
    bench = Bench(lab, networks=("lan", "other"))
    report = bench.report("--wait", 1, status=1)
    assert [row["check"] for row in rows(report, verdict="failed")] == ["network"] * 2
    assert "different networks" in rows(report, verdict="failed")[0]["text"]
    assert all(each["counters"]["sent"] < 500 for each in report["ports"])


@pytest.mark.slow
def test_a_port_without_link_is_named_in_the_text(lab):
    bench = Bench(lab)
    bench.switch.set_port("to-right", "down")
    done = run(*bench.command("--wait", 1), check=False)
    text = " ".join(done.stdout.split())
    assert done.returncode == 1 and not done.stderr
    assert "ok link left up failed link right no link after 1 s Fix: check the cable" in text
    assert text.endswith("Selftest failed: 1 failed, 0 warnings, 1 skipped, 3 ok.")


@pytest.mark.slow
def test_a_dead_receive_queue_is_named(lab):
    bench = Bench(lab, right={"queues": 2}, workers=2)
    # Packet sockets choose their queue by this hash.
    bench.switch.add_filter("oifname to-right ether daddr & 01:00:00:00:00:00 == 0:0:0:0:0:0 "
                            "symhash mod 2 == 1")
    failures = bench.failures(*NO_LOAD)
    assert failures.keys() == {("rx-queues", THERE), ("delivery", THERE)}
    assert "no frame arrives in receive queue 1 of right" in failures["rx-queues", THERE]


def test_a_bad_cable_is_named(lab):
    bench = Bench(lab)
    bench.switch.add_filter("oifname to-left numgen inc mod 64 == 63")
    failures = bench.failures(*NO_LOAD)
    assert failures.keys() == {("delivery", BACK)}
    assert "8 of 512 frames are lost without load. clean" in failures["delivery", BACK]


def test_port_security_fails_a_shared_address_whose_own_mac_is_never_sent(lab):
    bench = Bench(lab, {"shared_address": "10.1.0.9"})
    bench.switch.add_filter(f"iifname to-left ether saddr != {bench.space.mac('left')}")
    listener = bench.arriving()
    assert ("second-mac", THERE) in bench.failures(*NO_LOAD)
    listener.setblocking(False)
    with pytest.raises(BlockingIOError):
        while frame := listener.recv(12):
            assert bytes.fromhex("00005e") not in (frame[:3], frame[6:9])


@pytest.mark.parametrize("card, warnings", [
    ("i40e", []), ("bnxt", []), ("iavf_untrusted", ["second-mac"] * 2)])
def test_stand_in_cards_pass_as_the_router_sets_them_up(lab, card, warnings):
    bench = Bench(lab, {"vlan": 7}, {"vlan": 8}, networks=None)
    bench.use_card(card)
    report = bench.report(*NO_LOAD, status=0)
    assert all(each["driver"] == f"net_{card.split('_')[0]}" for each in report["ports"])
    assert [row["check"] for row in rows(report, verdict="warning")] == warnings
    modes = {(each.get("rx_burst_mode"), each.get("tx_burst_mode")) for each in report["ports"]}
    assert modes == {("Vector AVX2 Offload", "Vector AVX2") if card == "i40e" else (None, None)}


def test_a_card_that_refuses_a_second_mac_is_opened_without_it(lab):
    # With `extra`, the start does not look for the cards in sysfs. Each hears only itself.
    bench = Bench(lab, {"device": "0000:af:00.0"}, {"device": "0000:af:00.1"}, networks=None,
                  more=[("eal", {"extra": "--no-pci --iova-mode va"})])
    bench.use_card("iavf_untrusted")
    report = bench.report("--wait", 1, status=1)
    assert len(rows(report, check="open", verdict="ok")) == 2
    assert "which the device refuses" in rows(report, check="second-mac")[0]["text"]


def bond_with_two_vlans(*members):
    return [("port rack", {"bond": "lacp", "members": [af_packet(name) for name in members],
                           "vlan": 10, "role": "edge", "addresses": "10.1.0.1/24"}),
            ("port fabric", {"parent": "rack", "vlan": 20, "role": "fabric",
                             "addresses": "10.0.0.1/24"})]


def test_the_members_of_the_only_bond_are_tried_against_each_other(lab):
    bench = Bench(lab, networks=None)
    bench.router.configure(bond_with_two_vlans("left", "right"))
    report = bench.report(*NO_LOAD, status=0)
    assert [row["text"] for row in rows(report, check="vlan", subject="rack/2 > rack/1")] == [
        "VLAN 10: frames arrive", "VLAN 20: frames arrive"]


@pytest.mark.slow
def test_an_lacp_bond_is_tried_through_its_switch_and_a_dead_member_is_named(lab):
    bench, switch = Bench(lab, networks=None), OpenVSwitch(lab)
    for name in ("e0", "e1", "spare"):
        switch.cable(bench.space, name, f"to-{name}")
    switch.add_lacp_group("lag", "to-e0", "to-e1")
    switch.add_port("to-spare")
    bench.router.configure([*bond_with_two_vlans("e0", "e1"),
                            port("spare", "edge", ["10.2.0.1/24"], vlan=10)])
    report = bench.report("--seconds", 1, "fabric", "spare", status=0)
    assert len(report["ports"][0]["members"]) == 2
    assert len(rows(report, check="vlan", verdict="ok")) == 4
    switch.set_link("to-e1", up=False)
    failures = bench.failures("--wait", 3, *NO_LOAD)
    assert failures.keys() == {("link", "rack")}
    assert "member e1 has no link" in failures["link", "rack"]


def test_a_running_router_is_left_alone_also_under_another_name(lab):
    bench = Bench(lab)
    bench.router.start()
    [refusal] = bench.report(status=3)["results"]
    assert "is running" in refusal["text"] and "systemctl stop posthaste" in refusal["cure"]
    first, bench.router = bench.router, lab.router("other", bench.ports, bench.space)
    [refusal] = bench.report("--mtu", 1400, status=3)["results"]
    assert refusal["text"] == f"process {first.process.pid} uses the device of left"
    assert " mtu 1500 " in bench.space.ip("link", "show", "left").stdout and first.running


@pytest.mark.slow
@pytest.mark.parametrize("victim, number, status, text", [
    ("parent", signal.SIGINT, 3, "the test was interrupted here"),
    ("child", signal.SIGTERM, 3, "the test was interrupted here"),
    ("child", signal.SIGKILL, 1, "the test crashed here: Killed")])
def test_a_test_that_ends_early_leaves_a_report_and_keeps_the_router_out(
        lab, victim, number, status, text):
    bench = Bench(lab, networks=("lan", "other"))
    listener = bench.arriving()
    process = subprocess.Popen(bench.command("--json", "--wait", int(HANG_SECONDS)),
                               stdout=subprocess.PIPE)
    lab.processes.append(process)
    wait_until(lambda: b"selftest" in listener.recv(200), 60, "a frame of the selftest")
    assert "is already running" in bench.router.run().stderr
    child = int(pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text())
    os.kill(child if victim == "child" else process.pid, number)
    last = json.loads(process.communicate(timeout=60)[0])["results"][-1]
    assert (process.returncode, last["check"], last["text"]) == (status, "network", text)
    assert not pathlib.Path(f"/proc/{child}").exists()


@pytest.mark.real_root
def test_the_report_has_no_secret_and_the_lock_belongs_to_the_service(lab):
    device = "net_memif0,role=client,secret=sesame,socket=/posthaste-selftest-absent"
    bench = Bench(lab, {"device": device, "link_wait_ms": 10}, networks=None)
    os.chown(bench.router.folder, 4747, 4747)
    text = json.dumps(bench.report(status=1))
    assert "its peer is absent" in text and "net_memif0" in text
    assert not any(secret in text for secret in ("sesame", "10.1.0.1"))
    assert (bench.router.folder / "server.lock").stat().st_uid == 4747


def test_a_missing_device_has_the_message_of_the_routers_start(lab):
    bench = Bench(lab, {"device": "net_af_packet9,iface=absent"}, networks=None)
    [row] = bench.report(status=3)["results"]
    assert row["text"] in bench.router.run().stderr and "'absent'" in row["text"]


@pytest.mark.parametrize("options, text", [
    (["--second", "3"], "did you mean --seconds?"),
    (["--config", "/posthaste-absent.ini"], "posthaste-absent.ini")])
def test_wrong_usage_ends_with_2(build, options, text):
    ctl = program(build, "posthastectl")
    done = run(ctl, "selftest", *options, check=False)
    assert (done.returncode, done.stdout) == (2, "") and text in done.stderr
    done = run(ctl, "--json", "selftest", *options, check=False)
    assert done.returncode == 2 and text in json.loads(done.stdout)["error"]["message"]
