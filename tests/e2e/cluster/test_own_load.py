# SPDX-License-Identifier: BSD-3-Clause
"""A router whose control thread is behind does not take other routers for silent."""
import socket
import struct
import uuid

import pytest

from e2e.operations.test_watchdog import halted
from lab.laboratory import client, port
from lab.namespaces import link, wait_until
from lab.timing import HANG_SECONDS

SMALL_RINGS = ("dataplane", {"punt_ring": 16, "inject_ring": 16})
PATH_REPLY = 26
WANT_ERROR = 1
ROUTERS = 60


def router_and_host(lab, sections):
    space, host = lab.namespace("r"), lab.namespace("host")
    for each in (space, host):
        each.disable_ipv6()
    link(space, "lan", host, "eth0")
    host.address("eth0", *(f"10.7.0.{10 + number}/24" for number in range(ROUTERS)))
    return lab.router("r", [SMALL_RINGS, *sections], space).start(), host


def await_worker(host, datagram):
    """Sends what the worker answers by itself. It has then served all earlier frames."""
    with host.udp("10.7.0.10") as asker:
        asker.settimeout(HANG_SECONDS)
        asker.sendto(datagram, ("10.7.0.1", client.PORT))
        asker.recv(2000)


@pytest.mark.timed
def test_path_replies_count_though_the_punt_ring_has_lost_them(lab):
    router, host = router_and_host(lab, [
        port("lan", "fabric", ["10.7.0.1/24"]),
        *((f"router p{number}", {"address": f"10.7.0.{10 + number}"})
          for number in range(ROUTERS))])
    with host.udp("0.0.0.0", client.PORT) as others:
        others.settimeout(20.0)
        tests = {}  # by path, which the first bytes of the message id name
        while len(tests) < ROUTERS:
            test = others.recv(2000)
            tests[test[56:58]] = test
        with halted(router, "posthaste"):
            for test in tests.values():
                others.sendto(test[:3] + bytes([PATH_REPLY]) + test[4:], ("10.7.0.1", client.PORT))
            await_worker(host, test[:8] + bytes(2) + test[10:])
    wait_until(lambda: [row["answers"] for row in router.command("show", "paths")] == [1] * ROUTERS,
               20.0, "an answer on each path")


def with_checksum(data, at):
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    return data[:at] + struct.pack("!H", 0xffff - (total % 0xffff or 0xffff)) + data[at + 2:]


def test_a_flood_of_arp_does_not_keep_out_an_advertisement(lab):
    router, host = router_and_host(lab, [
        port("lan", "edge", ["10.7.0.1/24"], shared_address="10.7.0.100")])
    mac, source = bytes.fromhex("020000000010"), socket.inet_aton("10.7.0.10")
    arp = (b"\xff" * 6 + mac + bytes.fromhex("0806 0001 0800 0604 0001") + mac + source + bytes(6)
           + socket.inet_aton("10.7.0.1"))
    vrrp = with_checksum(struct.pack("!4B2H", 0x31, 100, 200, 1, 100, 0)
                         + socket.inet_aton("10.7.0.100"), 6)
    header = with_checksum(struct.pack("!2B3H2BH", 0x45, 0, 20 + len(vrrp), 0, 0, 255, 112, 0)
                           + source + socket.inet_aton("224.0.0.18"), 10)
    stray = client.Message(uuid.uuid4(), uuid.uuid4(), bytes(200), flags=WANT_ERROR).encode()
    await_worker(host, stray)  # the host learns the router's MAC address
    with host.socket(socket.AF_PACKET, socket.SOCK_RAW) as wire, halted(router, "posthaste"):
        wire.bind(("eth0", 0))
        for _ in range(100):
            wire.send(arp)
        wire.send(bytes.fromhex("01005e000012") + mac + b"\x08\x00" + header + vrrp)
        await_worker(host, stray)
    wait_until(lambda: router.command("show", "shared-addresses")[0]["advertisements_received"],
               what="the advertisement")
