# SPDX-License-Identifier: BSD-3-Clause
"""Bonds against Open vSwitch, and several VLANs on one device."""
import pathlib
import re
import signal
import socket

import pytest
from scapy.layers.l2 import ARP, Dot1Q, Ether

from lab import cluster
from lab.bonded import ENDS, VLANS, BondedRouter, add_host, await_progress, open_agent, traffic
from lab.laboratory import program
from lab.metrics import RISES, moving
from lab.namespaces import link, wait_until
from lab.open_vswitch import OpenVSwitch
from lab.router import Router, af_packet
from lab.switch import Switch
from lab.timing import HANG_SECONDS
from testkit.access_port import AccessPort

ROOT = pathlib.Path(__file__).resolve().parents[3]
ALL_FRAMES = 3  # ETH_P_ALL


def member_metrics(router):
    """{(metric without its prefix, member): value}"""
    rows = re.findall(r'^posthaste_bond_member_(\w+){port="red",member="(\w+)"\S*} (\d+)$',
                      router.http("/metrics")[1], re.M)
    return {(name, member): int(value) for name, member, value in rows}


def exchange(net):
    red, blue = net.agent("red"), net.agent("blue")
    red.reaches(blue.id, size=1400)
    blue.reaches(red.id)


def await_states(router, *states):
    def shown():
        return [row["state"] for row in router.command("show", "bonds")]
    wait_until(lambda: shown() == list(states), what=lambda: f"{states}, not {shown()}")


def test_a_bond_carries_two_vlans_before_and_after_a_failover(lab):
    switch, space = Switch(lab, ["lan"]), lab.namespace("r")
    space.disable_ipv6()
    for member, end in ENDS.items():
        switch.plug(space, member, "lan", end)
    router = lab.router("r", BondedRouter.sections(
        {"bond": "active-backup", "members": [af_packet(member) for member in ENDS]}), space)
    await_states(router.start(), "active", "standby")
    switch.plug(switch.space, "trunk", "lan", "to-trunk")
    agents = []
    for name, number in VLANS.items():
        host = lab.namespace(name)
        link(host, "eth0", switch.space, name)
        host.address("eth0", f"10.{number}.0.2/24")
        lab.closing.append(AccessPort(switch.space, "trunk", name, 100 + number))
        agents.append(lab.agent(host, f"10.{number}.0.2", f"10.{number}.0.1"))
        agents[-1].register()
    assert [router.agents()[str(agent.id)]["port"] for agent in agents] == list(VLANS)
    cluster.exchange(*agents)
    with moving(router, "e0", bond_member_up=-1, bond_member_active=-1, bond_member_link=-1,
                bond_member_failures_total=1):
        switch.set_port("s0", "down")
    await_states(router, "no_link", "active")
    with moving(router, "e1", bond_member_received_frames_total=RISES,
                bond_member_transmitted_frames_total=RISES):
        cluster.exchange(*agents)
    assert "member e0 has no link" in router.findings()["bond_member_down"]


def test_two_routers_agree_on_an_lacp_bond(lab):
    spaces = [lab.namespace(name) for name in ("r1", "r2")]
    for space in spaces:
        space.disable_ipv6()
    for member in ENDS:
        link(spaces[0], member, spaces[1], member)
    routers = [lab.router(f"r{number}", [
        ("port fabric", {"bond": "lacp", "members": [af_packet(member) for member in ENDS],
                         "role": "fabric", "addresses": f"10.0.0.{number}/24"}),
        ("router other", {"address": f"10.0.0.{3 - number}"})], space).start()
        for number, space in enumerate(spaces, 1)]
    for router in routers:
        await_states(router, "active", "active")
    wait_until(lambda: routers[0].command("show", "routers")[0]["path"] == "up",
               what="path tests pass over the bond")


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["lacp", "active-backup"])
def test_each_member_loses_its_link_and_no_acknowledged_message_is_lost(lab, mode):
    net = BondedRouter(lab, mode)
    router = net.router.start()
    net.await_whole()
    assert net.states() == ["active", "active" if mode == "lacp" else "standby"]
    with traffic(net, 2) as flows:
        for member, states in (("e0", ("no_link", "active")), ("e1", ("active", "no_link"))):
            net.switch.set_link(ENDS[member], up=False)
            net.await_states(*states)
            await_progress(flows)
            assert list(router.findings()) == ["bond_member_down"]
            assert f"port red: member {member} has no link" in router.findings()["bond_member_down"]
            values = member_metrics(router)
            assert [values[name, member] for name in ("up", "active", "link")] == [0, 0, 0]
            assert values["failures_total", member] >= 1
            net.switch.set_link(ENDS[member], up=True)
            net.await_whole()
            await_progress(flows)
    assert all(flow.is_complete() for flow in flows)
    assert not router.findings()
    assert "link down" not in router.log_text()
    assert {f"posthaste_bond_member_{name}" for name, _ in member_metrics(router)} == set(
        re.findall(r"^posthaste_bond\w+", (ROOT / "tests/golden/metrics.txt").read_text(), re.M))
    for port in router.command("show", "fast-path")["ports"]:
        assert port["share_percent"] > 90


@pytest.mark.slow
def test_a_switch_that_misses_the_first_announcement_of_a_failover_finds_the_router(lab):
    net = BondedRouter(lab, "active-backup")
    net.router.start()
    net.await_states("active", "standby")
    red, blue = net.agent("red"), net.agent("blue")
    red.reaches(blue.id)
    wire = net.switch.space.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(ALL_FRAMES))
    lab.closing.append(wire)
    wire.bind(("s1", 0))
    wire.settimeout(20)

    def await_announcement():
        while True:
            frame = Ether(wire.recv(2000))
            if ARP in frame and frame[ARP].psrc == frame[ARP].pdst == "10.1.0.1":
                return

    net.switch.configure("del-port", "s1")  # as if spanning tree still blocked the link
    net.switch.set_link("s0", up=False)
    for _ in range(3):  # the first of the failover, a repetition, and maybe one of the start
        await_announcement()
    net.switch.add_port("s1")
    red.reaches(blue.id)


@pytest.mark.slow
def test_an_lacp_bond_is_up_only_while_the_switch_speaks_lacp(lab):
    net = BondedRouter(lab, "lacp", switch_speaks_lacp=False)
    for end in ENDS.values():
        net.switch.configure("del-port", end)
    router = net.router.start()
    net.await_states("no_partner", "no_partner")
    assert not any(port["up"] or port["link"] for port in router.ports().values())
    assert router.http("/readyz")[0] == 503
    assert "receives no LACP frames" in router.findings()["bond_member_down"]

    net.switch.add_lacp_group("group", *ENDS.values())
    net.await_whole()
    assert net.members()["e0"]["partner"] == net.members()["e1"]["partner"] is not None
    assert net.switch.ask("lacp/show").count("partner state: activity timeout") == 2

    net.switch.process.send_signal(signal.SIGSTOP)  # its links stay up
    net.await_states("no_partner", "no_partner")
    wait_until(lambda: "no_port_up" in router.findings(), 10, "the ports are down")
    net.switch.process.send_signal(signal.SIGCONT)
    net.await_whole()
    exchange(net)


@pytest.mark.slow
def test_members_in_different_lacp_groups_are_reported(lab):
    net = BondedRouter(lab, "lacp", switch_speaks_lacp=False)
    for end in ENDS.values():
        net.switch.configure("set", "port", end, "lacp=active", "other_config:lacp-time=fast")
    router = net.router.start()
    net.await_whole()
    assert "e0 and e1 lead to different switches or LACP groups" in router.findings()["bond_split"]


@pytest.mark.slow
def test_an_idle_bond_in_the_notation_of_dpdk_keeps_talking(lab):
    net = BondedRouter(lab, "lacp")
    net.router.configure([
        ("eal", {"extra": "--vdev=net_af_packet0,iface=e0 --vdev=net_af_packet1,iface=e1"}),
        *net.sections({"device": "net_bonding0,mode=4,slave=net_af_packet0,slave=net_af_packet1"})])
    net.router.start()
    net.await_whole()
    before = net.members()["e1"]["transmitted"], net.router.ports()["red"]["transmitted"]

    def lacp_frames():
        own = net.router.ports()["red"]["transmitted"] - before[1]
        return net.members()["e1"]["transmitted"] - before[0] - 2 * own
    wait_until(lambda: lacp_frames() >= 3, 30, "LACP frames without other frames", pause=0.2)
    assert net.switch.enabled_members("group") == set(ENDS.values())
    exchange(net)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["lacp", "active-backup"])
def test_a_bond_returns_after_all_its_interfaces_were_made_again(lab, mode):
    net = BondedRouter(lab, mode)
    net.switch.set_link("s1", up=False)
    router = net.router.start()
    net.await_states("active", "no_link")
    mac = router.ports()["red"]["mac"]
    for member in ENDS:
        net.space.ip("link", "del", member)
    wait_until(lambda: not any(port["up"] for port in router.ports().values()), 10, "ports down")
    for port in ["group"] if mode == "lacp" else ENDS.values():
        net.switch.configure("del-port", port)  # the switch would read the old interfaces
    net.connect(mode == "lacp")
    net.await_whole()
    assert {net.space.mac(member) for member in ENDS} == {router.ports()["blue"]["mac"]} == {mac}
    exchange(net)


def test_a_member_whose_interface_was_made_again_takes_over(lab):
    switch, space = Switch(lab, ["lan"]), lab.namespace("r")
    space.disable_ipv6()
    for member, end in ENDS.items():
        switch.plug(space, member, "lan", end)
    router = lab.router("r", [("port edge", {
        "bond": "active-backup", "members": [af_packet(member) for member in ENDS],
        "addresses": "10.1.0.1/24"})], space).start()
    await_states(router, "active", "standby")
    space.ip("link", "del", "e1")
    wait_until(lambda: "bond_member_down" in router.findings(), what="the loss is seen")
    switch.plug(space, "e1", "lan", ENDS["e1"])
    await_states(router, "active", "standby")
    assert space.mac("e1") == router.ports()["edge"]["mac"]

    switch.set_port(ENDS["e0"], "down")
    await_states(router, "no_link", "active")
    host = lab.namespace("h")
    switch.plug(host, "eth0", "lan", "to-host")
    host.address("eth0", "10.1.0.2/24")
    agents = [lab.agent(host, "10.1.0.2", "10.1.0.1") for _ in range(2)]
    for agent in agents:
        agent.register()
    cluster.exchange(*agents)


def test_what_a_backup_member_receives_is_not_forwarded_after_a_failover(lab):
    space, wires = lab.namespace("r"), lab.namespace("wires")
    sockets = {}
    for namespace in (space, wires):
        namespace.disable_ipv6()
    for member, end in ENDS.items():
        link(space, member, wires, end)
        sockets[member] = wires.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0806))
        sockets[member].bind((end, 0))
        lab.closing.append(sockets[member])
    router = lab.router("r", [("port edge", {
        "bond": "active-backup", "members": [af_packet(member) for member in ENDS],
        "addresses": "10.1.0.1/24"})], space).start()
    await_states(router, "active", "standby")
    sockets["e1"].send(bytes(Ether(src="02:00:00:00:00:09", dst="ff:ff:ff:ff:ff:ff") /
                             ARP(hwsrc="02:00:00:00:00:09", psrc="10.1.0.9", pdst="10.1.0.1")))
    wait_until(lambda: router.command("show", "bonds")[1]["received"] == 1, what="it is read")
    wires.ip("link", "set", "dev", "s0", "down")
    sockets["e1"].settimeout(HANG_SECONDS)
    announcement = Ether(sockets["e1"].recv(2000))[ARP]
    assert (announcement.psrc, announcement.pdst) == ("10.1.0.1", "10.1.0.1")
    assert router.ports()["edge"]["received"] == 0


@pytest.mark.slow
def test_vlans_of_one_card_are_ports_of_their_own(lab):
    """Two workers share one transmit queue, so each port needs its handoff ring."""
    switch = OpenVSwitch(lab)
    space = lab.namespace("r")
    space.disable_ipv6()
    switch.cable(space, "e0", "s0")
    switch.add_port("s0")
    hosts = [add_host(lab, switch, f"h{n}", vlan, f"10.{n}.0.2/24")
             for n, vlan in enumerate((5, 4094, 0))]
    router = lab.router("r", [
        ("dataplane", {"workers": 2}),
        ("port p1", {"parent": "p0", "vlan": 4094, "addresses": "10.1.0.1/24", "mtu": 1000}),
        ("port p0", {"device": af_packet("e0"), "vlan": 5, "addresses": "10.0.0.1/24",
                     "workers": 1}),
        ("port p2", {"parent": "p0", "addresses": "10.2.0.1/24"})], space).start()
    agents = [open_agent(lab, host, f"10.{n}.0.1") for n, host in enumerate(hosts)]
    assert [router.agents()[str(agent.id)]["port"] for agent in agents] == ["p0", "p1", "p2"]
    for sender, receiver in zip(agents, (*agents[1:], agents[0])):
        sender.reaches(receiver.id, size=5000)
    ports = router.ports()
    assert [ports[name]["mtu"] for name in ("p0", "p1", "p2")] == [1500, 1000, 1500]
    assert [port["parent"] for port in ports.values()] == ["p0", None, "p0"]
    assert all(port["transmitted"] > 5 for port in ports.values())

    assert router.drops("wrong_vlan") == 0
    with switch.space.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire:
        wire.sendto(bytes(Ether(src="02:00:00:00:00:09", dst="ff:ff:ff:ff:ff:ff") / Dot1Q(vlan=6) /
                          ARP(psrc="10.0.0.9", pdst="10.0.0.1", hwsrc="02:00:00:00:00:09")),
                    ("s0", 0))
    wait_until(lambda: router.drops("wrong_vlan") == 1, 10, "a frame of another VLAN is dropped")
    switch.set_link("s0", up=False)
    wait_until(lambda: not any(port["up"] for port in router.ports().values()), 10, "ports down")


@pytest.mark.slow
def test_the_example_of_a_bonded_rack(lab):
    switch = OpenVSwitch(lab)
    spaces = {number: lab.namespace(f"r{number}") for number in (11, 12)}
    link(spaces[11], "eth0", spaces[12], "eth0")
    text = (ROOT / "configs/bonded-rack.ini").read_text(encoding="utf-8")
    routers = []
    for number, space in spaces.items():
        space.disable_ipv6()
        space.address("eth0", f"192.168.10.{number}/24")
        for member in (1, 2):
            switch.cable(space, f"eth{member}", f"r{number}-{member}")
        switch.add_lacp_group(f"r{number}", f"r{number}-1", f"r{number}-2")
        router = Router(program(lab.build, "posthaste"), f"r{number}", lab.folder, [], space)
        router.ini.write_text(
            re.sub(r"\.11\b(?!,)", f".{number}", text).replace("bonded-rack", router.name)
            .replace("/run/posthaste", str(lab.folder)), encoding="utf-8")
        lab.routers.append(router)
        routers.append(router.launch())
    host = add_host(lab, switch, "host", 100, "10.1.0.50/24")
    for router in routers:
        router.await_ready()
    wait_until(lambda: sorted(router.command("show", "shared-addresses")[0]["state"]
                              for router in routers) == ["backup", "master"], 30, "one master")
    agents = [open_agent(lab, host, address) for address in ("10.1.0.11", "10.1.0.12", "10.1.0.1")]
    for sender, receiver in zip(agents, (*agents[1:], agents[0])):
        sender.reaches(receiver.id)
    for router in routers:
        assert router.ports()["routers"]["sent"] > 0
        wait_until(lambda asked=router: not asked.findings(), 30,
                   lambda asked=router: f"a healthy router, not {asked.findings()}")
