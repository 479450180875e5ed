# SPDX-License-Identifier: BSD-3-Clause
"""DSCP and ECN pass the routers, and path tests are marked as network control."""
import itertools
import socket
import sys
import uuid

import pytest

from lab.laboratory import TwoRouters, client
from lab.timing import HANG_SECONDS

EXPEDITED, CONGESTED, NETWORK_CONTROL = 0xb8, 0x03, 0xc0
PATH_TEST, PATH_REPLY = 25, 26
ETH_P_ALL = 3


def marking(agent, traffic_class):
    """The agent sends with this class, and learns that of what it receives."""
    if agent.socket.family == socket.AF_INET6:
        agent.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_TCLASS, traffic_class)
        agent.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVTCLASS, 1)
    else:
        agent.socket.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, traffic_class)
        agent.socket.setsockopt(socket.IPPROTO_IP, socket.IP_RECVTOS, 1)
    return agent


def next_frame(agent):
    """Its type and its traffic class."""
    agent.socket.settimeout(HANG_SECONDS)
    data, ((_, _, value),), _, _ = agent.socket.recvmsg(2000, 64)
    return data[3], int.from_bytes(value, sys.byteorder)


@pytest.mark.parametrize("fabric_v6", [False, True])
def test_messages_keep_dscp_and_ecn_and_answers_keep_the_dscp(lab, fabric_v6):
    network = TwoRouters(lab, fabric_v6=fabric_v6).start()
    for from_v6, to_v6 in itertools.product([False, True], repeat=2):
        agents = [network.registered("a1", from_v6),
                  network.registered("a2", to_v6, capabilities=["marks"]),
                  network.registered("b1", to_v6)]
        sender, near, far = agents
        marking(sender, EXPEDITED | CONGESTED)
        for receiver in (near, far):
            marking(receiver, 0)
            sender.send(receiver.id, b"marked")
            assert next_frame(receiver) == (client.MESSAGE, EXPEDITED | CONGESTED)
        sender.call("marks", b"marked", to_all=True)
        assert next_frame(near) == (client.MESSAGE, EXPEDITED | CONGESTED)
        sender.send(uuid.uuid4(), b"to nobody", want_error=True)
        assert next_frame(sender) == (client.ERROR, EXPEDITED)
        for agent in agents:
            agent.deregister()


def test_path_tests_and_their_answers_are_network_control(lab):
    network = TwoRouters(lab)
    with network.spaces["west"].socket(socket.AF_PACKET, socket.SOCK_DGRAM,
                                       socket.htons(ETH_P_ALL)) as tap:
        tap.bind(("fabric", ETH_P_ALL))
        tap.settimeout(HANG_SECONDS)
        network.start()
        seen = {}
        while len(seen) < 2:
            packet = tap.recv(2000)
            if packet[0] == 0x45 and packet[9] == socket.IPPROTO_UDP:
                seen[packet[20 + 8 + 3]] = packet[1]
    assert seen == {PATH_TEST: NETWORK_CONTROL, PATH_REPLY: NETWORK_CONTROL}
