# SPDX-License-Identifier: BSD-3-Clause
"""Driver statistics (xstats), link settings and failed resets; see support/stand_in_card.h."""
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


def await_speed(router, device, mbps):
    def links():
        rows = router.command("show", "bonds" if device is BOND else "ports")
        return {(row["up"], row["link_mbps"]) for row in rows}
    wait_until(lambda: links() == {(True, mbps)}, what=lambda: str(links()))


def await_mismatch(router):
    wait_until(lambda: "link_mismatch" in router.findings())
    return router.findings()["link_mismatch"]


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
def test_commands_are_answered_while_a_link_query_hangs(lab, device):
    router = router_on(lab, "ice", {**device, "link_speed": "25G", "fec": "rs"}).start()
    await_speed(router, device, 25_000)
    router.order_card("firmware-hangs")
    router.await_logged("waiting for the host (link)")
    await_speed(router, device, 25_000)
    assert "link_mismatch" not in router.findings()
    assert "the host timed out" not in router.log_text()
    router.order_card("host-answers")


@pytest.mark.parametrize("card, device", [("i40e", SINGLE), ("ice", BOND)], ids=["single", "bond"])
def test_an_intel_nic_is_left_alone_after_a_failed_reset(lab, card, device):
    """Any later call to its driver aborts the router."""
    other = ("port other", {"device": af_packet("e2"), "addresses": "10.8.0.1/24"})
    router = router_on(lab, card, device, other)
    peer = lab.namespace("peer")
    link(router.namespace, "e2", peer, "e2")
    router.start()
    router.order_card("resets-fail")
    router.order_card("reset")
    router.await_logged("is out of service")
    code = "bond_member_down" if device is BOND else "port_down"
    wait_until(lambda: "restart the router" in router.findings().get(code, ""))
    wait_until(lambda: router.ports()["lan"]["up"] == (device is BOND))
    router.configure([*router.sections, ("port lan", {"addresses": "10.7.0.1/24, fd07::1/64"})])
    router.command("reload")
    assert router.http("/metrics")[0] == 200
    peer.ip("link", "delete", "e2")  # reopening a port searches all devices
    link(router.namespace, "e2", peer, "e2")
    router.await_logged("its new interface is open")
    assert router.stop() == 0


@ON_BOTH
def test_speed_and_fec_are_applied_again_after_a_reset(lab, device):
    router = router_on(lab, "ice", {**device, "link_speed": "25G", "fec": "rs"}).start()
    router.order_card("switch-needs-rs")
    router.order_card("corrupt 1")  # shows that the previous order has taken effect
    await_crc_errors(router, 1, "e0" if device is BOND else None)
    await_speed(router, device, 25_000)
    reset(router)
    await_speed(router, device, 25_000)


def test_a_fec_mismatch_takes_the_link_down(lab):
    router = router_on(lab, "ice", {**SINGLE, "fec": "baser"}).start()
    wait_until(lambda: router.ports()["lan"]["link"])
    router.order_card("switch-needs-rs")
    wait_until(lambda: not router.ports()["lan"]["link"])


@pytest.mark.parametrize("card, key, value, reason", [
    ("ice_22_11", "link_speed", "100g", ", but the link runs at 10000 Mbit/s"),
    ("iavf", "link_speed", "25g", ", but the link runs at 10000 Mbit/s"),
    ("mlx5", "link_speed", "25g", ", but the link runs at 10000 Mbit/s"),
    (None, "fec", "rs", " is not supported by the driver"),
    ("ixgbe", "fec", "auto", " is not supported by the driver")])
def test_check_warns_of_a_setting_without_effect(lab, card, key, value, reason):
    router = router_on(lab, card, {**SINGLE, key: value}).start()
    assert f"port lan: {key} = {value}{reason}" in await_mismatch(router)
    assert router.http("/readyz")[0] == 200


@ON_BOTH
@pytest.mark.parametrize("fec, reason", [
    ("rs", ", but"), ("off", " is refused by the NIC (Invalid argument), and")])
def test_check_compares_fec_with_the_active_mode(lab, device, fec, reason):
    router = router_on(lab, "ice", {**device, "fec": fec}).start()
    reset(router)
    wait_until(lambda: not router.findings(), what=lambda: str(router.findings()))
    router.order_card("link-uses-baser")
    subject = "member e0" if device is BOND else "port lan"
    assert f"{subject}: fec = {fec}{reason} the link's FEC is baser" in await_mismatch(router)


@ON_BOTH
@pytest.mark.parametrize("card, gbps", [("i40e", 40), ("bnxt_base_t", 25)],
                         ids=["not_advertised", "must_negotiate"])
def test_a_speed_that_the_driver_can_apply_is_used(lab, device, card, gbps):
    router = router_on(lab, card, {**device, "link_speed": f"{gbps}g"}).start()
    await_speed(router, device, gbps * 1000)
    reset(router)
    await_speed(router, device, gbps * 1000)
    assert "link_mismatch" not in router.findings()
    assert ("with autonegotiation" in router.log_text()) == (card == "bnxt_base_t")


def test_a_speed_that_the_driver_refuses_prevents_the_start(lab):
    router = router_on(lab, "ixgbe", {**SINGLE, "link_speed": "25g"}).launch()
    assert router.wait() > 0
    assert "cannot start the device with link_speed = 25g" in router.log_text()


def test_bond_members_keep_autonegotiation(lab):
    await_speed(router_on(lab, "i40e", BOND).start(), BOND, 10_000)


@pytest.mark.parametrize("keys, reason", [
    ({"parent": "lan", "vlan": 7, "addresses": "10.8.0.1/24"}, "the key belongs to the device"),
    ({"device": "socket", "addresses": "127.0.0.1"}, "not with device = socket")])
def test_a_port_without_its_own_device_has_no_link_settings(lab, keys, reason):
    other = ("port other", {**keys, "link_speed": "25g", "fec": "rs"})
    done = router_on(lab, None, SINGLE, other).run("--check")
    assert done.returncode != 0 and done.stderr.count(reason) == 2, done
