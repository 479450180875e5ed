# SPDX-License-Identifier: BSD-3-Clause
"""A gate whose UDP ports the router still has for other agents."""
import itertools
import socket
import uuid

import pytest

from lab.gate import Gate
from lab.laboratory import behind_nat, client
from lab.link import Link, await_offers
from lab.namespaces import Namespace, link, wait_until
from lab.timing import HANG_SECONDS
from testkit.gate_ends import OTHER_HOST, GateHost, WebAgent, WebSocket

TCP_PORTS = itertools.count(10_000)
USED_PORT = 20_000
LONG_LEASE_MS = 600_000
MAILBOX = """
agent = posthaste.Agent(sys.argv[1], secret_file=sys.argv[2], on_state=lambda state, _: say(state))
agent.serve("mail/deliver", lambda message: say("got", message.data.decode()))
asyncio.run(agent.run())
"""
SENDER = """
with posthaste.blocking.Agent(sys.argv[1], secret_file=sys.argv[2]) as agent:
    for _ in range(10):
        agent.send("mail/deliver", b"for ada", acknowledge=False)
    try:
        agent.request("mail/deliver", b"for ada", timeout=1)
    except posthaste.PosthasteError:
        pass
"""
CALLER = """
with posthaste.blocking.Agent(sys.argv[1], secret_file=sys.argv[2]) as agent:
    agent.request("mail/deliver", b"for bob", timeout=60)
"""


def limit_ports(space: Namespace, first: int = 30_000, last: int = 40_000) -> None:
    space.sysctl(net__ipv4__ip_local_port_range=f"{first} {last}")


def connect(host: GateHost, gate: Gate) -> WebSocket:
    """Its TCP port is outside the ephemeral range."""
    host.lab.closing.append(tcp := gate.space.socket(socket.AF_INET, socket.SOCK_STREAM))
    tcp.settimeout(HANG_SECONDS)
    tcp.bind(("127.0.0.1", next(TCP_PORTS)))
    tcp.connect(("127.0.0.1", gate.port))
    return WebSocket(tcp, {})


def connect_at(host: GateHost, gate: Gate, udp_port: int) -> WebSocket:
    """The connection's first UDP socket has this port."""
    gate.await_line(" answers")  # or the gate's health check could open its socket at that port
    limit_ports(gate.space, udp_port, udp_port)
    web = connect(host, gate)
    limit_ports(gate.space)
    assert web.status == 101
    return web


def port_of(host: GateHost, agent: WebAgent) -> int:
    return host.router.agents()[str(agent.id)]["udp_port"]


def register_frame(agent: uuid.UUID) -> bytes:
    return client.Message(client.ROUTER_ID, agent, bytes(99), client.REGISTER, conversation=1,
                          message=1).encode()


def other_host(host: GateHost) -> Namespace:
    made = host.lab.namespace("other")
    link(host.space, "eth0", made, "eth0")
    host.space.address("eth0", "10.4.0.1/24")
    made.address("eth0", "10.4.0.2/24")
    made.ip("route", "add", "default", "via", "10.4.0.1")
    return made


@pytest.mark.parametrize("place", ["own host", "behind a NAT"])
def test_a_client_gets_no_messages_for_the_previous_owner_of_its_port(
        host: GateHost, place: str) -> None:
    space = host.space if place == "own host" else behind_nat(host.lab, other_host(host))
    sender, crashed = host.udp_agent(), Gate(host.lab, "--router", OTHER_HOST, space=space)
    offers = {"capabilities": ["mail"], "patterns": [("glob", "news/*")]}
    former = WebAgent(sock=connect_at(host, crashed, USED_PORT))
    former.register(lease_ms=LONG_LEASE_MS, **offers)
    await_offers(host.router)
    crashed.kill()
    gate = Gate(host.lab, "--router", OTHER_HOST, space=space)
    newcomer = WebAgent(sock=connect_at(host, gate, USED_PORT))

    def send_in_all_ways(payload: bytes) -> None:
        sender.send(former.id, payload)
        sender.call("mail", payload, to_all=True)
        sender.call("news/today", payload, to_all=True, named=True)
    send_in_all_ways(b"early")
    sender.call("mail", b"early")
    wait_until(lambda: gate.metric("dropped_frames_total", "no_agent") == 4)
    newcomer.register(tries=1, **offers)
    assert port_of(host, former) == USED_PORT != port_of(host, newcomer)
    assert gate.metric("replaced_sockets_total") == 1
    await_offers(host.router)
    send_in_all_ways(b"copy")
    for _ in range(2):
        assert newcomer.receive().payload == b"copy"
    sender.send(newcomer.id, b"last")
    assert newcomer.receive().payload == b"last"


def test_the_libraries_of_two_tenants_share_no_port_across_a_gate_restart(lab) -> None:
    secrets = {name: lab.folder / f"{name}.secret" for name in ("ada", "bob")}
    for name, file in secrets.items():
        file.touch(0o600)
        file.write_text(name * 14)
    host = GateHost(lab, [(f"tenant {name}", {"secret_file": file, "accept_from": name})
                          for name, file in secrets.items()], identity="token", source_check="tag")
    space = other_host(host)

    def start(tenant: str) -> tuple[Gate, Link]:
        gate = Gate(lab, "--behind-proxy", "10.4.0.1", "--router", OTHER_HOST, host="10.4.0.2",
                    space=space)
        gate.await_line(" answers")
        limit_ports(space, USED_PORT, USED_PORT)
        mailbox = host.start_python(MAILBOX, gate.url, secrets[tenant])
        wait_until(lambda: f":{USED_PORT}" in space.run("ss", "-uan").stdout)
        limit_ports(space)
        mailbox.await_line("^registered")
        return gate, mailbox
    for process in start("ada"):
        process.kill()
    gate, bob = start("bob")
    for program, tenant in (SENDER, "ada"), (CALLER, "bob"):
        host.start_python(program, OTHER_HOST, secrets[tenant]).wait()
    assert bob.lines("^got") == ["got for bob"]
    assert gate.metric("replaced_sockets_total") == gate.metric("opened_total") == 1


def test_an_agent_that_returns_to_its_own_port_keeps_it(host: GateHost) -> None:
    gate = host.gate("--router", OTHER_HOST, certificate=None)
    first = WebAgent(sock=connect_at(host, gate, USED_PORT))
    first.register()
    first.web.close()
    wait_until(lambda: gate.metric("connections") == 0)
    WebAgent(agent=first.id, sock=connect_at(host, gate, USED_PORT)).register()
    assert port_of(host, first) == USED_PORT and gate.metric("replaced_sockets_total") == 0


def test_further_ids_wait_for_the_socket_and_need_no_retransmission(host: GateHost) -> None:
    gate = host.gate("--router", OTHER_HOST, certificate=None)
    former = WebAgent(sock=connect_at(host, gate, USED_PORT))
    former.register(lease_ms=LONG_LEASE_MS)
    former.web.close()
    wait_until(lambda: gate.metric("connections") == 0)
    agent = WebAgent(sock=connect_at(host, gate, USED_PORT))
    ids = [uuid.uuid4() for _ in range(5)]
    agent.web.send(b"".join(map(register_frame, ids)))
    responses = [agent._next_message(None) for _ in ids]
    assert {(each.type, each.destination) for each in responses} == {
        (client.ACK, each) for each in ids}
    port, = {host.router.agents()[str(each)]["udp_port"] for each in ids}
    assert port != USED_PORT and gate.metric("replaced_sockets_total") == 1
    assert gate.metric("received_frames_total", "router") == 6
    assert gate.metric("sent_frames_total", "router") == 6


def test_the_ids_of_one_connection_do_not_conflict(host: GateHost) -> None:
    gate = host.gate("--router", OTHER_HOST, certificate=None)
    first = WebAgent(sock=connect(host, gate))
    second = WebAgent(sock=first.web)
    second.request_flags = 32_768
    first.register()
    second.register(tries=1)
    second.deregister()
    first.register(tries=1)
    assert gate.metric("replaced_sockets_total") == gate.metric("dropped_frames_total") == 0


def test_the_search_for_a_port_is_bounded(host: GateHost) -> None:
    gate = host.gate("--router", OTHER_HOST, certificate=None)
    for port in USED_PORT, USED_PORT + 1:
        former = WebAgent(sock=connect_at(host, gate, port))
        former.register(lease_ms=LONG_LEASE_MS)
        former.web.close()
    wait_until(lambda: gate.metric("connections") == 0)
    web, frame = connect_at(host, gate, USED_PORT), register_frame(uuid.uuid4())
    limit_ports(host.space, USED_PORT, USED_PORT)
    assert connect(host, gate).status == 503
    web.send(frame)
    gate.await_line("^cannot open a socket to the router: no UDP port is free")
    limit_ports(host.space, USED_PORT, USED_PORT + 1)
    web.send(frame)
    assert web.end() == (
        1008, "the router has other agents at all the UDP ports that the gate has tried")
    limit_ports(host.space)
    assert gate.metric("replaced_sockets_total") == 32


def test_a_narrow_port_range_is_reported_at_start_up(host: GateHost) -> None:
    limit_ports(host.space, 20_000, 20_999)
    host.gate("--router", OTHER_HOST, certificate=None).await_line("at most 1000 connections")
