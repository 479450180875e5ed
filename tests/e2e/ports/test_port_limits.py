# SPDX-License-Identifier: BSD-3-Clause
"""A port works at its limits and with any peer, or `check` says why not."""
import re
import uuid
from typing import Any

import pytest

from lab.laboratory import Laboratory, client, port
from lab.metrics import RISES, moving
from lab.namespaces import link, wait_until
from lab.replay import AGENT_MAC, BOX_MAC, capture_of, frame, frames_of
from lab.router import Router
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS
from testkit.pausing import paused
from testkit.steady_cluster import LONG_LEASE_MS, PATH_TIMEOUT_MS

MTU = 9_000
LONGEST = bytes(MTU - 20 - 8 - 64)  # less the IP, UDP and Posthaste headers
QUEUES_MAX = 128
WORKERS = 3
DATAPLANE = ("dataplane", {"workers": WORKERS, "idle_sleep_us": 1_000, "tx_backlog": 128,
                           "rx_descriptors": 32, "tx_descriptors": 32})
VHOST, VIRTIO = "net_vhost0,iface=../peer", "net_virtio_user0,path=../peer"
SERVER, CLIENT = (f"net_memif0,rsize=5,socket=peer,role={role}" for role in ("server", "client"))


def most_queues(lab: Laboratory, device: str) -> int:
    """What --check allows with the installed DPDK."""
    router = lab.router("check", [port("p", "edge", ["10.1.0.1/24"], device=device,
                                       queues=QUEUES_MAX), DATAPLANE])
    lab.routers.remove(router)
    checked = router.run("--check")
    allowed = re.search(r"queues = \d+ is more .* allowed: 1 to (\d+)", checked.stderr)
    assert (checked.returncode != 0) == bool(allowed), checked.stderr
    return int(allowed[1]) if allowed else QUEUES_MAX


def deliver(sender: Any, receiver: Any, payload: bytes) -> None:
    sender.send(receiver.id, payload)
    message = receiver.receive(HANG_SECONDS)
    assert message and message.payload == payload


def await_finding(router: Router, code: str) -> str:
    return str(wait_until(lambda: router.findings().get(code), what=code, pause=0.1))


class Peers:
    """Two routers that share a fabric link. Each has agents on a socket port."""

    def __init__(self, lab: Laboratory, *ends: tuple[str, int], mtu: int = 1_500) -> None:
        self.lab, self.space = lab, lab.namespace("r")
        self.ids = [[uuid.uuid4() for _ in range(24)] for _ in range(2)]
        self.routers = [self.start(side, *end, mtu) for side, end in enumerate(ends)]

    def start(self, side: int, device: str, queues: int, mtu: int = 1_500) -> Router:
        router: Router = self.lab.router(f"r{side}", [
            DATAPLANE, ("http", {"listen": "off"}),
            socket_port("edge", "edge", [f"127.0.0.{side + 1}"], queues=WORKERS, mtu=mtu),
            port("fabric", "fabric", [f"10.0.0.{side + 1}/24"], device=device, queues=queues,
                 mtu=mtu, path_timeout_ms=PATH_TIMEOUT_MS, link_wait_ms=100),
            ("router peer", {"address": f"10.0.0.{2 - side}"}),
            *((f"route {agent}", {"router": "peer"}) for agent in self.ids[1 - side]),
        ], self.space, lends=True).start()
        return router

    def agents(self) -> list[list[Any]]:
        """For each side, enough of them to reach every worker."""
        wait_until(lambda: all(router.command("show", "routers")[0]["path"] == "up"
                               for router in self.routers), what="both paths are up")
        sides = [[self.lab.agent(self.space, "127.0.0.1", f"127.0.0.{side + 1}", agent)
                  for agent in ids] for side, ids in enumerate(self.ids)]
        for agent in sides[0] + sides[1]:
            agent.register(lease_ms=LONG_LEASE_MS)
        return sides

    def exchange(self, payload: bytes = b"hello") -> None:
        for one, other in zip(*self.agents()):
            deliver(one, other, payload)
            deliver(other, one, payload)
        assert [router.findings() for router in self.routers] == [{}, {}]


@pytest.mark.parametrize("ends", [((VHOST, 3), (VIRTIO, 1)), ((VHOST, 1), (VIRTIO, 3)),
                                  ((SERVER, 3), (CLIENT, 2))],
                         ids=["fewer-vhost", "more-vhost", "fewer-memif"])
@pytest.mark.sampled
def test_a_peer_with_other_queues_is_served(lab: Laboratory, ends: Any) -> None:
    peers = Peers(lab, *ends)
    peers.exchange()
    assert peers.routers[0].ports()["fabric"]["peer_queues"] == ends[1][1]
    assert peers.routers[1].stop() == 0
    wait_until(lambda: not peers.routers[0].ports()["fabric"]["up"], what="the link is down")
    queues = 1 if ends[1][1] == 2 else 2
    peers.routers[1] = peers.start(1, ends[1][0], queues)
    peers.exchange()
    assert peers.routers[0].ports()["fabric"]["peer_queues"] == queues


def test_a_memif_client_with_more_queues_is_reported(lab: Laboratory) -> None:
    for router in Peers(lab, (SERVER, 1), (CLIENT, 2)).routers:
        assert "more queues than its server" in await_finding(router, "port_down")


@pytest.mark.slow
def test_both_ends_report_a_queue_that_nobody_reads(lab: Laboratory) -> None:
    backend, guest = Peers(lab, (VHOST + ",queues=2", 2), (VIRTIO + ",queue_size=256", 3)).routers
    assert "3 queues, but the port reads only 2" in await_finding(backend, "queues_unread")
    assert "transmit queue 2 " in await_finding(guest, "tx_queue_silent")
    assert guest.command("show", "routers")[0]["path"] == "up"


@pytest.mark.slow
def test_a_stalled_queue_is_flushed_and_reported_until_it_recovers(lab: Laboratory) -> None:
    peers = Peers(lab, (VHOST, 1), (VIRTIO, 1))
    router, sender = peers.routers[0], peers.agents()[0][0]
    with paused(peers.routers[1].launched().pid):
        with moving(router, port_flushed_frames_total=RISES):
            for _ in range(100):
                sender.send(peers.ids[1][0])
        assert "port fabric: transmit queue 0 " in await_finding(router, "tx_stalled")
    wait_until(lambda: not router.findings(), what=router.findings, pause=0.1)
    assert peers.routers[1].ports()["fabric"]["tx_flushed"] == 0


def test_refused_frames_do_not_block_later_ones(lab: Laboratory) -> None:
    """The probes of the path MTU do not fit the guest's buffers."""
    peers = Peers(lab, (VHOST, 1), mtu=MTU)
    with moving(peers.routers[0], port_refused_frames_total=RISES):
        peers.routers.append(peers.start(1, VIRTIO + ",mrg_rxbuf=0", 1))
    for one, other in zip(*peers.agents()):
        deliver(one, other, b"short")
    assert f"MTU of {MTU}" in await_finding(peers.routers[0], "frames_refused")


@pytest.mark.slow
@pytest.mark.parametrize("devices", [(VHOST, VIRTIO), (SERVER, CLIENT)], ids=["vhost", "memif"])
def test_shared_memory_ports_at_their_limits(lab: Laboratory, devices: tuple[str, str]) -> None:
    ends = [(device, most_queues(lab, device)) for device in devices]
    Peers(lab, *ends, mtu=MTU).exchange(LONGEST)
    # memif can crash a worker that is preempted while its peer leaves; many queues make it likely.
    while SERVER in devices and lab.routers:
        lab.routers.pop().kill()


@pytest.mark.slow
@pytest.mark.parametrize("device", [
    pytest.param("net_tap0", marks=pytest.mark.real_root), "net_af_packet0,iface=edge", "socket"])
def test_kernel_ports_at_their_limits(lab: Laboratory, device: str) -> None:
    space = host = lab.namespace("r")
    interface = "dtap0"
    if device != "net_tap0":
        host, interface = lab.namespace("h"), "eth0"
        link(host, interface, space, "edge", mtu=MTU)
    if device == "socket":
        space.address("edge", "10.1.0.1/24")
    queues = most_queues(lab, device) if device == "net_tap0" else QUEUES_MAX
    address = "10.1.0.1" if device == "socket" else "10.1.0.1/24"
    router = lab.router("r", [DATAPLANE, port("edge", "edge", [address], device=device,
                                              queues=queues, mtu=MTU)], space, lends=True).start()
    host.address(interface, "10.1.0.2/24")
    agents = [lab.agent(host, "10.1.0.2", "10.1.0.1") for _ in range(24)]
    for agent in agents:
        agent.register(lease_ms=LONG_LEASE_MS)
    for one, other in zip(agents, agents[1:]):
        deliver(one, other, LONGEST)
    assert not router.findings()
    assert router.stop() == 0


@pytest.mark.parametrize("egress", ["net_ring0", "net_null0,no-rx=1", None])
def test_pcap_ring_and_null_ports_at_their_limits(lab: Laboratory, egress: str | None) -> None:
    """The pcap device string is also longer than the 128 bytes that DPDK's hotplug takes."""
    agent = uuid.uuid4()
    longest = frame(client.Message(agent, uuid.uuid4(), LONGEST).encode())
    (lab.folder / "in").write_bytes(capture_of([longest]))
    queues = most_queues(lab, "net_pcap0")
    sections = [DATAPLANE, port(
        "edge", "edge", ["10.2.0.1/24"], queues=queues, mtu=MTU, mac=BOX_MAC, source_check="off",
        device="net_pcap0,tx_pcap=../out" + ",rx_pcap=../in" * queues)]
    name, address = ("out", "10.3.0.2") if egress else ("edge", "10.2.0.2")
    if egress:
        sections.append(port(name, "edge", ["10.3.0.1/24"], device=egress, mtu=MTU,
                             queues=most_queues(lab, egress)))
    sections.append((f"agent {agent}", {"port": name, "address": address, "mac": AGENT_MAC}))
    router = lab.router("r", sections, lab.namespace("r")).start()
    wait_until(lambda: router.ports()[name]["transmitted_bytes"] >= queues * len(longest),
               what=router.ports)
    assert router.stop() == 0
    written = [len(each) for each in frames_of((lab.folder / "out").read_bytes())]
    assert written.count(len(longest)) == (0 if egress else queues)
