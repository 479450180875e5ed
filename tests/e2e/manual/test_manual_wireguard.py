# SPDX-License-Identifier: BSD-3-Clause
"""Two sites that are joined by WireGuard, with the files and commands of the manual."""
import re
import socket

import pytest

from lab.namespaces import link, wait_until
from lab.timing import HANG_SECONDS
from testkit.page import MANUAL, code_blocks
from testkit.terminal import Server

pytestmark = pytest.mark.slow

CAPABILITY = b"billing/upper"
LAST_PACKET = b"the end of the capture"


def join_sites(lab):
    """Two machines with a running tunnel. Each is the other's default gateway."""
    make_key, settings, rules, start, _ = code_blocks(MANUAL / "network.md", "between-sites")
    west, east = Server(lab, "west"), Server(lab, "east")
    link(west.space, "eth0", east.space, "eth0")
    keys = {}
    for machine, own, other in ((west, 1, 2), (east, 2, 1)):
        machine.space.address("eth0", f"192.0.2.{own}/24")
        machine.space.ip("route", "add", "default", "via", f"192.0.2.{other}")
        machine.run("mkdir -m 700 wireguard && mount --bind wireguard /etc/wireguard")
        keys[machine] = machine.type(make_key).split()[0]
    exchanged = re.sub(r"(?<=\d\.)[12](?=[/:])", lambda host: str(3 - int(host[0])), settings)
    for machine, text, peer in ((west, settings, east), (east, exchanged, west)):
        machine.save("wireguard/wg0.conf", text.replace("PUBLIC_KEY_OF_THE_PEER", keys[peer]))
        machine.save("wireguard/wg0.nft", rules)
        machine.type(start)
    return west, east


def start_routers(west, east):
    ini, make_secrets, install, *_ = code_blocks(MANUAL / "cluster.md", "three-machines")
    west.type(make_secrets)
    east.run(f"cp -p {west.home}/keyring {west.home}/*.secret .")
    for machine in (west, east):
        machine.save("posthaste.ini", ini)
        machine.type(install)


def capture(machine, interface):
    machine.run(f"tcpdump -Z root -i {interface} -B 32768 -U -w - >{interface}.pcap &",
                ready="listening on")
    return machine.home / f"{interface}.pcap"


def captured(machine, file, peer):
    """All that was captured before a last datagram to the peer."""
    with machine.space.udp("0.0.0.0") as sender:
        sender.sendto(LAST_PACKET, (peer, 9))
    wait_until(lambda: LAST_PACKET in file.read_bytes(), HANG_SECONDS, f"the end of {file.name}")
    return file.read_bytes()


def test_a_cluster_works_through_the_tunnel_and_shows_nothing_outside(lab):
    west, east = join_sites(lab)
    outside, inside = capture(west, "eth0"), capture(west, "wg0")
    start_routers(west, east)
    west.type(code_blocks(MANUAL / "network.md", "between-sites")[-1])
    words = b"plain words " * ((1 << 20) // 12 + 1)
    (west.home / "request").write_bytes(words)
    east.run(f"posthaste-agent --secret-file billing.secret serve {CAPABILITY.decode()} "
             "-- tr a-z A-Z &")
    west.run(f"posthaste-agent --secret-file shop.secret --timeout {HANG_SECONDS} "
             f"request {CAPABILITY.decode()} <request >answer")
    assert (west.home / "answer").read_bytes() == words.upper()
    wait_until(lambda: re.search(r"east .* up .* 1420\b", west.run("posthastectl show paths")),
               HANG_SECONDS, "the MTU of the tunnel")

    inside, outside = captured(west, inside, "10.9.0.2"), captured(west, outside, "192.0.2.2")
    for text in (b"plain words", b"PLAIN WORDS", CAPABILITY):
        assert text in inside
        assert text not in outside
    assert len(outside) > 2 * len(words)


def test_the_rules_keep_the_ports_of_routers_in_the_tunnel(lab):
    west, east = join_sites(lab)
    west.run("wg-quick down wg0")
    with west.space.udp("0.0.0.0") as sender, pytest.raises(PermissionError):
        sender.sendto(b"plain", ("10.9.0.2", 4748))

    west.run("nft delete table inet posthaste")
    with (west.space.udp("192.0.2.1") as stranger, east.space.udp("0.0.0.0", 4748) as fabric,
          east.space.udp("10.9.0.2", 7946) as gossip, east.space.udp("0.0.0.0", 4747) as edge):
        for target in (("192.0.2.2", 4748), ("10.9.0.2", 7946), ("192.0.2.2", 4747)):
            stranger.sendto(b"outside", target)
        edge.settimeout(HANG_SECONDS)
        assert edge.recv(100) == b"outside"
        for closed in (fabric, gossip):
            with pytest.raises(BlockingIOError):
                closed.recv(100, socket.MSG_DONTWAIT)
