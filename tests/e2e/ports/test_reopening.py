# SPDX-License-Identifier: BSD-3-Clause
"""Each software port of configs/ serves again after --replace, after a failed replacement, and at a
new cluster address."""
import json
import re

import pytest

from e2e.operations.test_replace import READY, Relay
from e2e.ports.test_input_queues import XDP, space, tap  # noqa: F401  (fixtures)
from e2e.ports.test_peers import Pair
from lab.cluster import exchange
from lab.laboratory import ROOT, port
from lab.namespaces import link, wait_until
from lab.timing import HANG_SECONDS

CLUSTER = ("cluster", {"address": "10.9.0.0/24"})
FABRIC = ("port routers", {"device": "socket", "role": "fabric", "addresses": "0.0.0.0",
                           "udp_port": 4748})
WITH_HOST = {"af_packet": "net_af_packet0,iface=edge0", "af_xdp": XDP,
             "tap": "net_tap0,iface=edge0", "socket": "socket"}
WITH_PEER = {"memif": ("memif, west listens", "west"), "vhost": ("vhost and virtio-user", "west"),
             "virtio_user": ("vhost and virtio-user", "east")}
ALONE = {"null": "net_null0,no-rx=1", "ring": "net_ring0",
         "pcap": f"net_pcap0,rx_pcap={ROOT}/configs/pcap-input.pcap,tx_pcap=out.pcap"}


def add_cluster(lab, router, *sections):
    link(router.namespace, "mgmt", lab.namespace("mgmt"), "eth0")
    router.namespace.address("mgmt", "10.9.0.1/24")
    router.configure([*router.sections, CLUSTER, *sections])


def reopen_in_all_ways(lab, router, assert_serves):
    lab.processes.append(before := router.process)
    router.start("--replace")
    assert before.wait(HANG_SECONDS) == 0
    assert_serves()

    lab.processes.append(before := router.process)
    relay = Relay(router, READY)
    router.launch("--replace")
    relay.await_word()
    router.kill()
    router.process = before
    router.await_logged("this process is serving again")
    assert_serves()

    starts = router.log_text().count(" ready: ")
    router.namespace.ip("address", "flush", "dev", "mgmt")
    router.namespace.address("mgmt", "10.9.0.2/24")
    router.await_logged("the router is restarting with the new address")
    router.await_logged(" ready: ", starts + 1)
    assert_serves()


def test_all_software_ports_of_the_examples_are_covered():
    devices = {re.sub(r"^net_|\d+$", "", name) for file in (ROOT / "configs").glob("*.ini")
               for name in re.findall(r"^device = ([a-z]\w+)", file.read_text(), re.M)}
    assert devices == {*WITH_HOST, *WITH_PEER, *ALONE}


@pytest.mark.parametrize("kind", [
    "tap", pytest.param("af_xdp", marks=pytest.mark.real_root),
    *(pytest.param(kind, marks=pytest.mark.slow) for kind in ("af_packet", "socket"))])
def test_agents_are_served_after_each_reopening(lab, request, kind):
    own = request.getfixturevalue("space") if kind == "af_xdp" else lab.namespace("r")
    host = own if kind in ("tap", "socket") else lab.namespace("host")
    is_socket = kind == "socket"
    if host is not own:
        link(own, "edge0", host, "edge0")
    elif is_socket:
        own.address("lo", "10.1.0.1/32", "10.1.0.2/32")
    router = lab.router("r", [
        port("edge0", "edge", ["10.1.0.1" if is_socket else "10.1.0.1/24"], device=WITH_HOST[kind],
             **({} if is_socket else {"verify_checksum": False}))],
        own, lends=kind in ("af_xdp", "tap"))
    add_cluster(lab, router, FABRIC)
    router.start()
    if not is_socket:
        host.address("edge0", "10.1.0.2/24", "fd00:1::2/64")
        host.ip("route", "add", "10.2.0.0/24", "via", "10.1.0.1")

    def host_settings():
        links = json.loads(host.run("ip", "-j", "address").stdout)
        return ([(each["address"], [one["local"] for one in each["addr_info"]
                                    if one["scope"] == "global"])
                 for each in links if each["ifname"] == "edge0"],
                host.run("ip", "route", "show", "10.2.0.0/24").stdout.split()[:3])
    settings = host_settings()

    def assert_serves():
        assert host_settings() == settings
        agents = [lab.agent(host, "10.1.0.2", "10.1.0.1") for _ in range(2)]
        for agent in agents:
            agent.register()
        exchange(*agents)
    reopen_in_all_ways(lab, router, assert_serves)
    assert router.stop() == 0
    if kind == "tap":
        assert not host_settings()[0], "the interface ends with the router"


@pytest.mark.slow
@pytest.mark.real_root
def test_all_queues_of_an_af_xdp_port_are_reopened(lab, space, tap):  # noqa: F811
    router = lab.router("r", [port("edge0", "edge", ["10.1.0.1/24"], device=XDP)], space,
                        lends=True)
    add_cluster(lab, router, FABRIC)

    def assert_serves():
        assert router.ports()["edge0"]["rx_queues"] == len(tap)
    reopen_in_all_ways(lab, router.start(), assert_serves)


@pytest.mark.slow
@pytest.mark.parametrize("kind", WITH_PEER)
def test_a_peer_is_joined_after_each_reopening(lab, kind):
    pair = Pair(lab, WITH_PEER[kind][0])
    router = pair.routers[WITH_PEER[kind][1]]
    add_cluster(lab, router)
    pair.start()

    def assert_serves():
        pair.await_link()
        pair.exchange(3)
    reopen_in_all_ways(lab, router, assert_serves)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ALONE)
def test_a_port_without_a_peer_is_up_after_each_reopening(lab, kind):
    router = lab.router("r", [port("edge0", "edge", ["10.1.0.1/24"], device=ALONE[kind])],
                        lab.namespace("r"), lends=kind == "ring")
    add_cluster(lab, router, FABRIC)
    reopen_in_all_ways(lab, router.start(),
                       lambda: wait_until(lambda: router.ports()["edge0"]["up"], what="the port"))


def test_a_persistent_tap_stays_and_an_unnamed_one_is_not_replaced(lab):
    own = lab.namespace("r")
    own.ip("tuntap", "add", "edge0", "mode", "tap", "multi_queue")
    router = lab.router("r", [port("edge0", "edge", ["10.1.0.1/24"], device=WITH_HOST["tap"]),
                              port("edge1", "edge", ["10.2.0.1/24"], device="net_tap1")],
                        own, lends=True).start()
    refused = router.run("--replace")
    assert refused.returncode == 1 and "port edge1 is a tap without a fixed iface" in refused.stderr
    assert "taking over" not in router.log_text()
    assert router.stop() == 0
    assert "edge0" in own.run("ip", "tuntap").stdout
