# SPDX-License-Identifier: BSD-3-Clause
"""A port reads all queues that its frames come from, or the router says so at the start."""
import contextlib
import fcntl
import os
import socket
import struct
from collections.abc import Iterator

import pytest
from scapy.layers.inet import IP, UDP
from scapy.layers.l2 import Ether
from scapy.utils import wrpcap

from lab.laboratory import Laboratory, port
from lab.namespaces import Namespace, wait_until
from lab.router import Router

AF_XDP, TUNSETIFF, IFF_TAP, IFF_MULTI_QUEUE, IFF_NO_PI = 44, 0x400454CA, 2, 0x100, 0x1000  # Linux
QUEUES = 4
XDP = "net_af_xdp0,iface=edge0"
FRAME = Ether(src="02:00:00:00:00:09", dst="02:00:00:00:00:01") / IP(
    src="10.1.0.9", dst="10.1.0.1") / UDP(sport=4747, dport=4747) / bytes(80)


@pytest.fixture
def space(lab: Laboratory) -> Namespace:
    try:
        socket.socket(AF_XDP, socket.SOCK_RAW).close()
    except OSError as error:
        pytest.skip(f"this kernel has no AF_XDP sockets: {error.strerror}")
    made: Namespace = lab.namespace("r")
    made.disable_ipv6()
    return made


@pytest.fixture
def tap(space: Namespace) -> Iterator[list[int]]:
    """edge0 with combined queues, as a card has them. Each descriptor writes to one of them."""
    with contextlib.ExitStack() as stack:
        with space.entered():
            queues = [os.open("/dev/net/tun", os.O_RDWR) for _ in range(QUEUES)]
        for queue in queues:
            stack.callback(os.close, queue)
            fcntl.ioctl(queue, TUNSETIFF,
                        struct.pack("16sH22x", b"edge0", IFF_TAP | IFF_MULTI_QUEUE | IFF_NO_PI))
        space.ip("link", "set", "edge0", "up")
        if space.run("ethtool", "-l", "edge0", check=False).returncode != 0:
            pytest.skip("this kernel does not tell the queues of a tap interface")
        yield queues


def router_on(lab: Laboratory, space: Namespace, device: str, **keys: int) -> Router:
    section = port("edge0", "edge", ["10.1.0.1/24"], device=device, **keys)
    router: Router = lab.router("r", [section], space, lends=device == XDP)
    return router


def await_received(router: Router, frames: int) -> None:
    wait_until(lambda: router.ports()["edge0"]["received"] == frames, what=f"{frames} frames")


@pytest.mark.real_root
def test_af_xdp_reads_all_queues(lab: Laboratory, space: Namespace, tap: list[int]) -> None:
    router = router_on(lab, space, XDP).start()
    for queue in tap:
        os.write(queue, bytes(FRAME))
    await_received(router, QUEUES)
    assert "receive queues" not in router.log_text()
    router.command("reload")
    space.ip("link", "delete", "edge0")
    router.command("reload")


@pytest.mark.real_root
def test_af_xdp_with_fewer_queues_warns(lab: Laboratory, space: Namespace, tap: list[int]) -> None:
    router = router_on(lab, space, XDP, queues=2)
    cure = "set queues = 4, or run: ethtool -L edge0 combined 2"
    assert cure in router.run("--check").stderr
    router.start().await_logged(cure)
    for queue in tap:
        os.write(queue, bytes(FRAME))
    await_received(router, 2)


@pytest.mark.real_root
def test_af_xdp_warns_of_queues_that_dpdk_cannot_read(lab: Laboratory, space: Namespace) -> None:
    space.ip("link", "add", "edge0", "up", "numrxqueues", QUEUES, "type", "veth")
    space.ip("link", "set", "veth0", "up")
    refused = router_on(lab, space, XDP, queues=QUEUES + 1).run()
    lab.routers.clear()
    assert "more than the combined queues of edge0 (ethtool -l); allowed: 1 to 1" in refused.stderr
    router = router_on(lab, space, XDP).start()
    cure = "ethtool -L edge0 rx 1"
    router.await_logged(cure)
    assert router.stop() == 0
    space.run(*cure.split())
    assert "receive queues" not in router.run("--check").stderr


@pytest.mark.parametrize("queues", [1, 2])
def test_each_capture_file_is_a_queue(lab: Laboratory, queues: int) -> None:
    capture = lab.folder / "in.pcap"
    wrpcap(str(capture), [FRAME])
    # Relative to the router's folder, since DPDK 24.11 refuses more than 128 characters.
    device = "net_pcap0,rx_pcap=../in.pcap,rx_pcap=../in.pcap,tx_pcap=../out.pcap"
    router = router_on(lab, lab.namespace("r"), device, queues=queues).start()
    await_received(router, queues)
    assert ("set queues = 2" in router.log_text()) == (queues == 1)
