# SPDX-License-Identifier: BSD-3-Clause
"""Long messages pass a link with a smaller MTU: towards agents, from agents and on the fabric."""
import socket
import struct

import pytest

from e2e.cluster.test_detours import drop, mend
from lab.cluster import Cluster
from lab.laboratory import TwoRouters, client
from lab.namespaces import link, wait_until
from lab.site import R1
from testkit.agents.driver import KINDS, Peers, padded, programs_of
from testkit.agents.echoes import NEW

SIZES = (1_250, 1_392, 5_000, 300_000)


def behind_tunnel(lab, gateway, outer, mtu):
    """A host whose link to the `gateway` has this MTU there. The host's own end knows nothing of
    it. `outer`: the IPv4 and the IPv6 network of the gateway's eth0."""
    inside = lab.namespace("inside")
    link(inside, "eth0", gateway, "inside")
    gateway.sysctl(net__ipv4__ip_forward=1, net__ipv6__conf__all__forwarding=1)
    gateway.address("inside", "192.168.0.1/24", "fd77::1/64")
    inside.address("eth0", "192.168.0.2/24", "fd77::2/64")
    for network, via in zip(outer, ("192.168.0.1", "fd77::1")):
        inside.ip("route", "add", network, "via", via)
        gateway.ip("route", "add", network.replace("/24", "/25").replace("/64", "/65"),
                   "dev", "eth0", "mtu", "lock", mtu)
    for host in ("192.168.0.2", "fd77::2"):
        gateway.ip("route", "add", host, "dev", "inside", "mtu", "lock", mtu)
    return inside


def mtu_to(router, agent):
    return int(router.command("lookup", str(agent))["steps"][-1]["result"])


def test_icmp_lowers_the_mtu_of_one_host(lab, v6):
    network = TwoRouters(lab).start()
    inside = behind_tunnel(lab, network.spaces["a2"], ("10.1.2.0/24", "fd00:1:2::/64"), 1400)
    far = lab.agent(inside, "fd77::2" if v6 else "192.168.0.2", network.gateway("a2", v6))
    far.register(capabilities=["work"])
    sender, near = network.registered("a1", v6), network.registered("a2", v6)
    limit = 1400 - (48 if v6 else 28) - client.HEADER_BYTES

    sender.send(far.id, bytes(limit + 1))
    wait_until(lambda: mtu_to(network.west, far.id) == 1400)
    sender.send(far.id, bytes(limit + 1), want_error=True)
    assert sender.receive(2.0).error[1] == f"at most {limit} bytes of payload"
    sender.call("work", bytes(limit + 1), want_error=True)
    assert client.error_name(sender.receive(2.0).error[0]) == "too-large"
    for receiver, size in ((far, limit), (near, limit + 100)):
        sender.send(receiver.id, bytes(size))
        assert len(receiver.receive(2.0).payload) == size

    far.send(sender.id, bytes(limit + 1))  # its kernel learns the MTU, and then makes fragments
    wait_until(lambda: far.send(sender.id, bytes(limit + 1), want_error=True) and
               (error := far.receive(0.1)) and client.error_name(error.error[0]) == "too-large")


def test_icmp_that_fits_no_frame_to_an_agent_is_ignored(lab):
    network = TwoRouters(lab).start()
    agent = network.registered("a1")
    host, router = network.address("a1"), network.gateway("a1")
    agent_port = agent.socket.getsockname()[1]

    def report(mtu, length=1500, to_port=agent_port, quoted=b""):
        quote = struct.pack("!BBHHHBBH4s4sHHHH", 0x45, 0, length, 0, 0x4000, 64, 17, 0,
                            socket.inet_aton(router), socket.inet_aton(host), 4747, to_port,
                            length - 20, 0) + quoted
        body = struct.pack("!HH", 0, mtu) + quote
        total = 0x0304 + sum(struct.unpack(f"!{len(body) // 2}H", body))
        with network.spaces["a1"].socket(socket.AF_INET, socket.SOCK_RAW, 1) as raw:
            raw.sendto(struct.pack("!BBH", 3, 4, -total % 0xffff) + body, (router, 0))

    stranger = client.Message(client.ROUTER_ID, agent.id, bytes(1408)).encode()[:64]
    report(1400, to_port=agent_port ^ 1)
    report(575)
    report(1400, length=1400)
    report(1400, length=1501)
    report(1400, quoted=bytes(64))
    report(1400, quoted=stranger)
    wait_until(lambda: "posthaste_mtu_reports_ignored_total 6" in network.west.http("/metrics")[1])
    assert mtu_to(network.west, agent.id) == 1500
    report(1400)
    wait_until(lambda: mtu_to(network.west, agent.id) == 1400)


@pytest.mark.virtual
def test_probes_find_the_mtu_of_the_fabric_and_its_return(lab):
    cluster = Cluster(lab, 2).start()
    sender, receiver = cluster.agent(1), cluster.agent(2)
    cluster.await_route(receiver.id, 2)
    router = cluster.routers[1]
    for mtu in (1397, 1000):
        drop(cluster, f"ip length > {mtu}")
        wait_until(lambda mtu=mtu: router.command("show", "routers")[0]["path_mtu"] == mtu, 10.0)
        limit = mtu - 28 - client.HEADER_BYTES
        sender.send(receiver.id, bytes(limit + 1), want_error=True)
        assert sender.receive(2.0).error[1] == f"at most {limit} bytes of payload"
        sender.send(receiver.id, bytes(limit))
        assert len(receiver.receive(2.0).payload) == limit
    mend(cluster)
    router.await_logged("packets of 1500 bytes arrive at router r2")
    sender.send(receiver.id, bytes(1408))
    assert len(receiver.receive(2.0).payload) == 1408


@pytest.mark.slow
@pytest.mark.parametrize("kind, mtu", zip(KINDS, (1400, 1200, 700)))
def test_clients_pass_a_link_that_drops_long_packets_in_silence(lab, build, hosts, kind, mtu):
    hosts.hosts["b"].run("nft", "table netdev lab { "
                         "chain in { type filter hook ingress device eth0 priority 0; "
                         f"ip length > {mtu} drop; }}; "
                         "chain out { type filter hook egress device eth0 priority 0; "
                         f"ip length > {mtu} drop; }}; }}")
    with Peers(hosts, programs_of(build, lab.folder)) as peers:
        peers.provider(kind)
        caller = peers.caller(kind)
        lab.clock.let_pass(0.2)  # a router cannot vouch for a request lost in its first 50 ms
        for size in SIZES:
            answer = caller.request(peers.name, "echo", size)
            assert (answer.name, answer.data) == ("ok", padded("echo", size))


def test_a_long_registration_passes_a_narrow_link(echoes):
    offers = {name: [f"a/{name}/{number}/{'x' * 80}" for number in range(20)] for name in NEW}
    with echoes.site.faults.path_mtu(576, "edge"):
        agents = [echoes.launch(name, R1, capabilities=offers[name]) for name in NEW]
        echoes.all_answer([each.awaits("registered") for each in agents])
        for name in NEW:
            assert len(echoes.asker.providers(offers[name][0])) == 1
            assert len(echoes.asker.providers(offers[name][-1])) == 1
