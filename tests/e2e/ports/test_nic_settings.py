# SPDX-License-Identifier: BSD-3-Clause
"""Driver statistics (xstats), link speed and FEC; see tests/support/stand_in_card.h."""
import pytest

from lab.laboratory import program
from lab.metrics import RISES, moving
from lab.namespaces import link, run, wait_until
from lab.router import af_packet

SINGLE = {"device": af_packet("e0")}
BOND = {"bond": "active-backup", "members": [af_packet("e0"), af_packet("e1")]}
ON_BOTH = pytest.mark.parametrize("device", [SINGLE, BOND], ids=["single", "bond"])


def router_on(lab, card, keys, *sections):
    space, switch = lab.namespace("r"), lab.namespace("switch")
    for each in (space, switch):
        each.disable_ipv6()
    for name in ("e0", "e1"):
        link(space, name, switch, name)
    return lab.router("r", [("port lan", {"addresses": "10.7.0.1/24", **keys}), *sections], space,
                      card=card)


def await_crc_errors(router, count, member=None):
    rows = [{"member": member, "xstat": "rx_crc_errors", "value": count}]
    wait_until(lambda: router.ports()["lan"]["xstats"] == rows, what=lambda: str(router.ports()))


def reset(router):
    router.order_card("reset")
    router.await_logged("was reset")


def test_xstats_of_a_software_driver_count_frames(lab):
    router = router_on(lab, None, SINGLE).start()
    with moving(router, "tx_q0_packets", port_xstats_total=RISES):
        router.configure([*router.sections, ("port lan", {"gateway": "10.7.0.9"})])
        router.command("reload")  # sends an ARP request
    assert "tx_q0_packets" in [row["xstat"] for row in router.ports()["lan"]["xstats"]]


@pytest.mark.parametrize("card, device", [("ice", SINGLE), ("iavf", SINGLE), ("ice", BOND)])
def test_xstats_survive_a_reset_and_clearing_spares_the_metrics(lab, build, card, device):
    vlan = ("port vlan", {"parent": "lan", "vlan": 7, "addresses": "10.8.0.1/24"})
    router = router_on(lab, card, device, vlan).start()
    member = "e0" if device is BOND else None
    with moving(router, "rx_crc_errors", port_xstats_total=0 if member else 109,
                bond_member_xstats_total=109 if member else 0):
        router.order_card("corrupt 100")
        await_crc_errors(router, 100, member)
        reset(router)
        router.order_card("corrupt 7")
        await_crc_errors(router, 107, member)
        router.command("clear", "counters")
        assert router.ports()["lan"]["xstats"] == []
        router.order_card("corrupt 2")
        await_crc_errors(router, 2, member)
    text = run(program(build, "posthastectl"), "--socket", router.socket, "--wide", "show", "ports")
    assert text.stdout.split("\n\n")[1].split() == ["NAME", "MEMBER", "XSTAT", "VALUE",
                                                    "lan", member or "-", "rx_crc_errors", "2"]


def test_commands_are_answered_while_a_driver_hangs_in_its_xstats(lab):
    router = router_on(lab, "bnxt", SINGLE).start()
    router.order_card("corrupt 3")
    await_crc_errors(router, 3)
    router.order_card("host-hangs")
    router.await_logged("waiting for the host")
    router.order_card("corrupt 1")
    await_crc_errors(router, 3)
    assert 'xstat="rx_crc_errors"} 3\n' in router.http("/metrics")[1]
    assert "the host timed out" not in router.log_text()
    router.order_card("host-answers")
    await_crc_errors(router, 4)


@ON_BOTH
def test_speed_and_fec_are_applied_again_after_a_reset(lab, device):
    router = router_on(lab, "ice", {**device, "link_speed": "25G", "fec": "rs"}).start()

    def has_link():
        rows = router.command("show", "bonds" if device is BOND else "ports")
        return {(row["up"], row["link_mbps"]) for row in rows} == {(True, 25_000)}
    router.order_card("switch-needs-rs")
    router.order_card("corrupt 1")  # shows that the previous order has taken effect
    await_crc_errors(router, 1, "e0" if device is BOND else None)
    wait_until(has_link)
    reset(router)
    wait_until(has_link)


def test_a_fec_mismatch_takes_the_link_down(lab):
    router = router_on(lab, "ice", {**SINGLE, "fec": "baser"}).start()
    wait_until(lambda: router.ports()["lan"]["link"])
    router.order_card("switch-needs-rs")
    wait_until(lambda: not router.ports()["lan"]["link"])


@pytest.mark.parametrize("card, key, value, reason", [
    ("ice", "link_speed", "40g", "not supported by the NIC; allowed: auto, 25g, 100g"),
    ("iavf", "link_speed", "25g", "not supported with the driver net_iavf; remove the key\n"),
    ("mlx5", "link_speed", "25g", "not supported with the driver mlx5_pci; remove the key, and "
                                  "configure the interface with ethtool"),
    (None, "fec", "rs", "not supported with the driver net_af_packet"),
    ("ixgbe", "fec", "rs", "not supported by the driver in this DPDK release"),
    ("ice", "fec", "off", "refused by the NIC")])
def test_an_unsupported_setting_is_refused_at_startup(lab, card, key, value, reason):
    router = router_on(lab, card, {**SINGLE, key: value}).launch()
    assert router.wait() > 0
    assert f"{key} = {value} is {reason}" in router.log_text()


@pytest.mark.parametrize("keys, reason", [
    ({"parent": "lan", "vlan": 7, "addresses": "10.8.0.1/24"}, "the key belongs to the device"),
    ({"device": "socket", "addresses": "127.0.0.1"}, "not with device = socket")])
def test_a_port_without_its_own_device_has_no_link_settings(lab, keys, reason):
    other = ("port other", {**keys, "link_speed": "25g", "fec": "rs"})
    done = router_on(lab, None, SINGLE, other).run("--check")
    assert done.returncode != 0 and done.stderr.count(reason) == 2, done
