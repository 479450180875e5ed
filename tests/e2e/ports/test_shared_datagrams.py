# SPDX-License-Identifier: BSD-3-Clause
"""Frames share datagrams on a socket port, where both ends have agreed to it."""
import signal

import pytest

from e2e.ports.test_socket_port import (
    LOOPBACK, PYTHON, datagrams, on_loopback, payloads_at, registered, send_train,
    start_beside_an_appliance)
from lab.cluster import Cluster, exchange
from lab.laboratory import client
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS

OFFERS, ANSWERS_OFFER, SHARED, HEARTBEAT, ACKNOWLEDGE, EXTENDED = 512, 2, 4, 17, 64, 256
PAYLOADS = [bytes([number + 1]) * (37 * number % 200) for number in range(40)]

BURST = """
import asyncio, posthaste, sys
async def main():
    provider = posthaste.Agent(sys.argv[1])
    provider.serve("echo", lambda message: message.data)
    async with provider, posthaste.Agent(sys.argv[1]) as caller:
        for _ in range(10):
            sent = [bytes(50 + 37 * number % 100) for number in range(200)]
            answers = await asyncio.gather(*(caller.request("echo", each, timeout=60)
                                             for each in sent))
            assert [each.data for each in answers] == sent
asyncio.run(main())
"""


def marked(frame, mark):
    return frame[:6] + bytes([frame[6] | mark]) + frame[7:]


def beat(agent, flags):
    """Returns the bits beside the priority in the ack."""
    frame = client.Message(client.ROUTER_ID, agent.id, type=HEARTBEAT, flags=flags)
    agent.send_datagram(frame.encode())
    return next_datagram(agent)[6] & 15


def next_datagram(agent):
    agent.socket.settimeout(HANG_SECONDS)
    datagram = agent.socket.recv(65_536)
    agent.socket.setblocking(False)
    return datagram


def shared_payloads_at(agent, count):
    """Returns them, and the datagrams that they came in."""
    payloads, all_datagrams = [], []
    while len(payloads) < count:
        all_datagrams.append(rest := next_datagram(agent))
        while any(rest):
            length = (rest[2] & 15) * 16 + int.from_bytes(rest[10:12], "big")
            assert length == len(all_datagrams[-1]) or all_datagrams[-1][6] & SHARED
            payloads.append(client.Message.decode(rest[:length]).payload)
            rest = rest[length:]
    return payloads, all_datagrams


def send_at_once(router, sender, receiver):
    router.signal(signal.SIGSTOP)
    for frame in datagrams(sender, receiver, PAYLOADS):
        sender.send_datagram(frame)
    router.signal(signal.SIGCONT)


def udp_datagrams_in(space):
    names, values = (line.split() for line in space.run("cat", "/proc/net/snmp").stdout.split("\n")
                     if line.startswith("Udp:"))
    return int(values[names.index("OutDatagrams")])


@pytest.mark.parametrize("address", LOOPBACK)
def test_only_an_agent_that_offers_it_gets_shared_datagrams(lab, address):
    space, router = on_loopback(lab)
    sender, receiver = (registered(lab, space, address) for _ in range(2))
    assert beat(receiver, OFFERS) == ANSWERS_OFFER | SHARED
    send_at_once(router, sender, receiver)
    payloads, came = shared_payloads_at(receiver, len(PAYLOADS))
    assert payloads == PAYLOADS and len(came) < len(PAYLOADS) / 2 and max(map(len, came)) <= 548

    assert beat(receiver, 0) == 0
    send_at_once(router, sender, receiver)
    assert payloads_at(receiver, len(PAYLOADS)) == PAYLOADS


def test_unacknowledged_frames_stay_out_of_jumbo_datagrams(lab):
    space, router = on_loopback(lab, mtu=9_000)
    sender, receiver = (registered(lab, space, "127.0.0.1") for _ in range(2))
    beat(receiver, OFFERS)
    router.signal(signal.SIGSTOP)
    for _ in range(3):
        sender.send(receiver.id, b"small" * 200)
        sender.send(receiver.id, b"large" * 600, flags=ACKNOWLEDGE | EXTENDED)
    router.signal(signal.SIGCONT)
    assert [len(each) for each in shared_payloads_at(receiver, 6)[1]] == [1_064, 3_064] * 3


def test_each_frame_of_a_shared_datagram_is_checked(lab):
    space, router = on_loopback(lab, extra=[("policy word", {"expression": "secret",
                                                             "action": "drop"})])
    sender, receiver = (registered(lab, space, "127.0.0.1") for _ in range(2))
    stranger = lab.agent(space, "127.0.0.1", "127.0.0.1")
    first, secret, second, third = datagrams(sender, receiver, [b"1", b"secret", b"22", b"333"])
    [forged] = datagrams(stranger, receiver, [b"forged"])
    send_train(sender, [(marked(first, SHARED) + secret + forged + second).ljust(400, b"\0"),
                        marked(third, SHARED) + first[:-1]])
    assert payloads_at(receiver, 3) == [b"1", b"22", b"333"]
    wait_until(lambda: sum(router.drops().values()) == 3, what="a drop for each wrong frame")
    sender.send_datagram(first + second)  # without the mark
    wait_until(lambda: sum(router.drops().values()) == 4, what="the drop of the datagram")
    exchange(sender, receiver)


def test_a_port_that_is_no_socket_does_not_agree(network):
    assert beat(network.registered("a1"), OFFERS) == ANSWERS_OFFER


def test_routers_on_sockets_share_datagrams_but_not_with_an_appliance(lab):
    cluster = Cluster(lab, 3, {"profile": "lan"})
    agents = start_beside_an_appliance(cluster)

    def sent_to(number):
        before = udp_datagrams_in(cluster.spaces[2])
        send_at_once(cluster.routers[2], agents[2], agents[number])
        assert payloads_at(agents[number], len(PAYLOADS)) == PAYLOADS
        return udp_datagrams_in(cluster.spaces[2]) - before
    assert sent_to(1) >= 6  # a train ends where the next frame is longer
    wait_until(lambda: sent_to(3) <= 5, what="few trains to the other router on sockets")


@pytest.mark.parametrize("check_counters", [False, pytest.param(True, marks=pytest.mark.timed)])
def test_the_library_shares_datagrams_for_requests_of_mixed_lengths(lab, check_counters):
    space, router = on_loopback(lab)
    before = udp_datagrams_in(space)
    space.run(*PYTHON, BURST, "127.0.0.1")
    if check_counters:  # a stall causes retransmissions
        assert udp_datagrams_in(space) - before < 2_000  # for 8 000 frames
        assert router.drops() == {}


def test_packets_of_the_link_share_no_datagram(lab):
    """A short one must arrive where a long one does not."""
    space, router = on_loopback(lab)
    sender, receiver = (registered(lab, space, "127.0.0.1") for _ in range(2))
    assert beat(receiver, OFFERS) == ANSWERS_OFFER | SHARED
    frames = [client.Message(receiver.id, sender.id, bytes(size), performative=0x0e, flags=0x101)
              for size in (10, 10, 1_400, 10, 10) * 12]
    router.signal(signal.SIGSTOP)
    for frame in frames:
        sender.send_datagram(frame.encode())
    router.signal(signal.SIGCONT)
    assert [len(next_datagram(receiver)) for _ in frames] == [74, 74, 1_464, 74, 74] * 12
