# SPDX-License-Identifier: BSD-3-Clause
"""Routers on stand-in cards, which have the habits of real drivers; see
tests/support/stand_in_card.h."""
import socket

import pytest
from scapy.layers.l2 import ARP, Dot1Q, Ether

from lab.bonded import BondedRouter
from lab.cluster import exchange
from lab.laboratory import port
from lab.metrics import moving
from lab.namespaces import link, wait_until
from lab.replay import replay_sections
from lab.switch import Switch

SHARED = "10.7.0.100"


def quiet_namespace(lab, name):
    space = lab.namespace(name)
    space.disable_ipv6()
    return space


def router_with_agents(lab, card):
    """A router on one card, and two registered agents."""
    space, host = quiet_namespace(lab, "r"), lab.namespace("host")
    link(space, "eth0", host, "eth0")
    host.address("eth0", "10.7.0.2/24", "fd07::2/64")
    router = lab.router("r", [port("eth0", "edge", ["10.7.0.1/24", "fd07::1/64"])], space,
                        card=card).start()
    agents = lab.agent(host, "10.7.0.2", "10.7.0.1"), lab.agent(host, "fd07::2", "fd07::1")
    for agent in agents:
        agent.register()
    return router, agents


def await_port(router, key, value):
    wait_until(lambda: router.ports()["eth0"][key] == value,
               what=lambda: f"{key} is {value}: {router.ports()}")


@pytest.mark.parametrize("card", ["bnxt", "ena", "i40e", "iavf_untrusted", "ice", "ixgbe", "mlx5"])
def test_a_card_carries_messages_and_its_losses_are_seen(lab, card):
    router, agents = router_with_agents(lab, card)
    exchange(*agents)
    assert router.command("check")["status"] == "ok"
    router.order_card("lose 3")
    await_port(router, "missed", 3)
    wait_until(lambda: "frames_missed" in str(router.command("check")), what="check warns")


@pytest.mark.parametrize("card", ["i40e", "ixgbe"])
def test_a_card_that_is_never_empty_makes_the_worker_shed(lab, card):
    router = lab.router("r", replay_sections(lab.folder), quiet_namespace(lab, "r"), card=card)
    router.start()
    wait_until(lambda: router.drops("shed") > 0, what="frames are shed")
    assert router.stop() == 0


@pytest.mark.slow
@pytest.mark.parametrize("card", ["i40e", "iavf"])
def test_of_two_routers_on_x710_one_serves_the_shared_address(lab, card):
    switch = Switch(lab, ["lan"])
    routers = []
    for number, priority in ((1, 200), (2, 100)):
        space = quiet_namespace(lab, f"r{number}")
        switch.plug(space, "lan", "lan", f"r{number}")
        routers.append(lab.router(f"r{number}", [port(
            "lan", "edge", [f"10.7.0.{number}/24"], shared_address=SHARED,
            shared_address_priority=priority, shared_address_interval_ms=1_000)],
            space, card=card).start())
    host = lab.namespace("host")
    switch.plug(host, "eth0", "lan", "host")
    host.address("eth0", "10.7.0.50/24")

    def states():
        rows = [router.command("show", "shared-addresses")[0] for router in routers]
        return [rows[0]["state"], rows[1]["state"], rows[1]["served_by"]]
    wait_until(lambda: states() == ["master", "backup", "10.7.0.1"], what=lambda: str(states()))
    agents = [lab.agent(host, "10.7.0.50", SHARED) for _ in range(2)]
    for agent in agents:
        agent.register()
    exchange(*agents)


@pytest.mark.slow
def test_an_x520_finds_a_cable_that_is_plugged_in_after_its_start(lab):
    router, agents = router_with_agents(lab, "ixgbe")
    router.order_card("pull-module")
    router.await_logged("the device was restarted")
    router.order_card("insert-module")
    await_port(router, "up", True)
    for agent in agents:  # their leases have ended
        agent.register()
    exchange(*agents)
    assert router.log_text().count("the device was restarted") == 1


def test_broadcom_carries_a_vlan(lab):
    spaces = [quiet_namespace(lab, name) for name in ("a", "b")]
    link(spaces[0], "eth0", spaces[1], "eth0")
    first, second = (lab.router(f"r{number}", [
        port("eth0", "fabric", [f"10.0.0.{number}/24"], vlan=100),
        ("router other", {"address": f"10.0.0.{3 - number}"})], space, card="bnxt").start()
        for number, space in enumerate(spaces, 1))
    mac = second.ports()["eth0"]["mac"]
    wait_until(lambda: mac in str(first.command("show", "neighbours")), what="ARP is answered")


@pytest.mark.slow
@pytest.mark.parametrize("card", ["bnxt", "i40e", "mlx5"])
def test_a_bond_of_cards_carries_its_vlans_after_a_failover(lab, card):
    net = BondedRouter(lab, "active-backup")
    net.router.card = card
    net.router.start()
    net.await_states("active", "standby")
    net.agent("red")
    net.space.ip("link", "set", "dev", "e0", "down")
    wait_until(lambda: net.states()[1] == "active", what=lambda: str(net.states()))
    net.agent("blue")
    assert len(net.router.agents()) == 2


@pytest.mark.parametrize("has_vlan_port", [False, True])
def test_a_frame_whose_tag_was_stripped_never_reaches_the_untagged_port(lab, has_vlan_port):
    space, host = quiet_namespace(lab, "r"), quiet_namespace(lab, "host")
    link(space, "eth0", host, "eth0")
    tagged = ("port tagged", {"parent": "eth0", "vlan": 100, "addresses": "10.8.0.1/24"})
    router = lab.router("r", [port("eth0", "edge", ["10.7.0.1/24"]), *[tagged] * has_vlan_port],
                        space, card="ena").start()
    router.order_card("strips-tags")
    router.order_card("lose 1")  # orders are obeyed in turn
    await_port(router, "missed", 1)
    with host.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire:
        for vlan, network in ((100, "10.8.0"), (200, "10.7.0")):
            wire.sendto(bytes(
                Ether(src="02:00:00:00:00:09", dst="ff:ff:ff:ff:ff:ff") / Dot1Q(vlan=vlan) /
                ARP(hwsrc="02:00:00:00:00:09", psrc=f"{network}.9", pdst=f"{network}.1")),
                ("eth0", 0))
    wait_until(lambda: router.drops("wrong_vlan") == 2 - has_vlan_port, what="foreign VLANs drop")
    assert [row["punted"] for row in router.ports().values()] == [0, 1][:1 + has_vlan_port]


def test_a_nic_that_the_kernel_takes_back_stays_out_of_service(lab):
    router, _ = router_with_agents(lab, "i40e")
    router.order_card("unbind")
    router.await_logged("the device was released")
    found = {row["code"]: row["text"] for row in router.command("check")["findings"]}
    assert "the kernel took it back" in found["port_down"]
    assert "link" not in found["port_down"]
    assert router.stop() == 0
    assert router.log_text().count("the device was released") == 1


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["active-backup", "lacp"])
def test_a_bond_forwards_while_the_kernel_takes_a_member_back(lab, mode):
    net = BondedRouter(lab, mode)
    net.router.card = "ice"
    net.router.start()
    net.await_states("active", "standby" if mode == "active-backup" else "active")
    red, blue = net.agent("red"), net.agent("blue")
    net.router.order_card("unbind")
    net.router.await_logged("the device was released")
    net.await_states("failed", "active")
    red.reaches(blue.id)
    found, = net.router.command("check")["findings"]
    assert "the kernel took it back" in found["text"] and "switch" not in found["text"]
    assert net.router.stop() == 0


def test_a_card_that_recovers_is_down_meanwhile_and_is_not_reset(lab):
    router, agents = router_with_agents(lab, "bnxt")
    router.order_card("recovering")
    await_port(router, "up", False)
    router.await_logged("the driver is recovering the device from an error")
    assert router.command("check")["status"] == "critical"
    router.order_card("recovered")
    await_port(router, "up", True)
    exchange(*agents)
    assert router.ports()["eth0"]["reconnects"] == 0


def test_a_virtual_function_is_reset_and_served_while_its_host_hangs(lab):
    router, agents = router_with_agents(lab, "iavf_untrusted")
    router.order_card("lose 5")
    await_port(router, "missed", 5)
    with moving(router, port_reconnects_total=1):
        router.order_card("reset")
    router.await_logged("the device was reset")
    await_port(router, "up", True)
    router.order_card("host-hangs")
    for agent in agents:
        agent.register()
    exchange(*agents)
    assert router.ports()["eth0"]["missed"] == 5
    router.order_card("host-answers")
