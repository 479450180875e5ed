# SPDX-License-Identifier: BSD-3-Clause
"""A gate with a remote router and few UDP ports."""
import itertools
import socket

import pytest

from lab.gate import Gate
from lab.link import await_offers
from lab.namespaces import wait_until
from testkit.gate_ends import OTHER_HOST, GateHost, WebAgent, WebSocket

TCP_PORTS = itertools.count(10_000)


def connect(host: GateHost, gate: Gate, udp_port: int) -> WebSocket | None:
    """Leaves the gate only one port to choose. None: it has refused the connection."""
    host.space.sysctl(net__ipv4__ip_local_port_range=f"{udp_port} {udp_port}")
    host.lab.closing.append(tcp := host.space.socket(socket.AF_INET, socket.SOCK_STREAM))
    tcp.bind(("127.0.0.1", next(TCP_PORTS)))
    tcp.connect(("127.0.0.1", gate.port))
    if (web := WebSocket(tcp, {})).status == 101:
        return web
    web.close()
    return None


@pytest.mark.slow
def test_a_port_is_reused_once_the_router_has_none_of_its_agents(host: GateHost) -> None:
    gate = host.gate("--router", OTHER_HOST, certificate=None)
    partly_moved, moved, deregistered, *spare = range(20_000, 20_005)
    agents = [WebAgent(sock=connect(host, gate, port))
              for port in (partly_moved, moved, deregistered)]
    for agent in *agents, WebAgent(sock=agents[0].web):
        agent.register()
    agents[2].deregister()
    for agent in agents:
        agent.web.close()
    host.space.sysctl(net__ipv4__ip_local_port_range="30000 40000")
    wait_until(lambda: gate.metric("connections") == 0)
    for agent, port in zip(agents, spare):
        WebAgent(agent=agent.id, sock=connect(host, gate, port)).register()
    wait_until(lambda: connect(host, gate, moved), 20)
    assert connect(host, gate, deregistered)
    assert not connect(host, gate, partly_moved)
    gate.await_line("no UDP port is free")


def test_after_a_crash_a_client_gets_no_messages_for_the_former_owner_of_its_port(
        host: GateHost) -> None:
    sender, crashed = host.udp_agent(), host.gate("--router", OTHER_HOST, certificate=None)
    former = WebAgent(sock=connect(host, crashed, 20_000))
    former.register(capabilities=["private"], lease_ms=600_000)
    crashed.kill()
    host.space.sysctl(net__ipv4__ip_local_port_range="30000 40000")
    gate = host.gate("--router", OTHER_HOST, certificate=None)
    newcomer = WebAgent(sock=connect(host, gate, 20_000))
    host.space.sysctl(net__ipv4__ip_local_port_range="30000 40000")
    newcomer.register(capabilities=["plain", "weighted*5"])
    await_offers(host.router)
    sender.send(former.id, b"to its id")
    sender.call("private", b"to its name")
    sender.call("private", b"to all", to_all=True)
    sender.send(newcomer.id, b"1")
    sender.call("plain", b"2")
    sender.call("weighted", b"3", to_all=True)
    assert sorted(newcomer.receive().payload for _ in range(3)) == [b"1", b"2", b"3"]
    assert gate.metric("dropped_frames_total", "no_agent") == 3


def test_a_narrow_port_range_is_reported_at_start_up(host: GateHost) -> None:
    host.space.sysctl(net__ipv4__ip_local_port_range="20000 20999")
    gate = host.gate("--router", OTHER_HOST, "--max-connection-age", 60, certificate=None)
    gate.await_line("at most 947 connections, or 310 if clients reconnect to other gates")
