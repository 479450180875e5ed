# SPDX-License-Identifier: BSD-3-Clause
"""Agents on networks as they are: NAT, connected sockets, crashes, long registrations."""
import collections
import contextlib
import itertools
import uuid

import pytest

from lab import clock
from lab.cluster import Cluster
from lab.laboratory import TwoRouters, behind_nat, client, port
from lab.namespaces import link, wait_until


def test_a_connected_socket_gets_its_messages(network, v6):
    sender, receiver = network.registered("a1", v6), network.agent("a2", v6)
    receiver.socket.connect(receiver.router)
    receiver.register()
    sender.send(receiver.id, b"let me in")
    assert receiver.receive(2.0).payload == b"let me in"


def test_a_port_with_two_networks_speaks_to_each_from_its_address(lab):
    space, host = lab.namespace("r"), lab.namespace("h")
    space.disable_ipv6()
    link(host, "eth0", space, "edge1")
    networks = [("10.1.1", "/24"), ("192.168.5", "/24"), ("fd00:1:", "/64"), ("fd00:2:", "/64")]
    own = [(f"{net}{':' if ':' in net else '.'}", bits) for net, bits in networks]
    host.address("eth0", *(f"{net}2{bits}" for net, bits in own))
    lab.router("r", [port("edge1", "edge", [f"{net}1{bits}" for net, bits in own])], space).start()
    agents = [lab.agent(host, f"{net}2", f"{net}1") for net, _ in own]
    for agent in agents:
        agent.socket.connect(agent.router)
        agent.register()
    for sender, receiver in itertools.permutations(agents, 2):
        sender.send(receiver.id, b"let me in")
        assert receiver.receive(2.0).payload == b"let me in"


def test_agents_behind_nat_get_messages_and_answers(lab):
    network = TwoRouters(lab).start()
    inside = network.behind_nat("a1")
    outside = network.registered("a2")
    agents = [network.lab.agent(inside, "192.168.0.2", network.gateway("a1")) for _ in range(3)]
    for agent in agents:
        agent.register()
        agent.heartbeat()
        outside.send(agent.id, b"question")
        assert agent.receive(2.0).payload == b"question"
        agent.send(outside.id, b"answer")
        assert outside.receive(2.0).payload == b"answer"


@pytest.mark.virtual
def test_a_crashed_agent_is_replaced_at_once(lab):
    """Its host answers the next message with "port unreachable"; that one is lost."""
    network = TwoRouters(lab).start()
    caller = network.registered("a1")
    lives = network.registered("a2", capabilities=["job/run"], lease_ms=60_000)
    dies = network.agent("a2", agent=uuid.uuid4())
    dies.register(capabilities=["job/run"], lease_ms=60_000)
    dies.close()

    def call(number):
        caller.call("job/run", b"", strategy="weighted", want_error=True, conversation=number)
        return lives.receive(0.1) is not None
    numbers = iter(range(1000))
    wait_until(lambda: not call(next(numbers)), 10, "the dead one was chosen", pause=0)
    wait_until(lambda: network.west.agents()[str(dies.id)]["unreachable"], 10, "its host said so")
    assert all(call(next(numbers)) for _ in range(100))
    caller.send(dies.id, b"anybody?", want_error=True)
    assert client.error_name(caller.receive(2.0).error[0]) == "no-available-provider"


def test_an_agent_that_is_heard_again_is_back(network):
    caller, agent = network.registered("a1"), network.registered("a2", lease_ms=60_000)
    address = agent.socket.getsockname()
    agent.close()

    def is_out_of_use():  # hosts limit the rate of ICMP errors, so one may be missing
        caller.send(agent.id, b"refused")
        return network.west.agents()[str(agent.id)]["unreachable"]
    wait_until(is_out_of_use, what="the agent is out of use")
    back = network.lab.agent(network.spaces["a2"], address[0], network.gateway("a2"), agent.id)
    back.socket.close()
    back.socket = network.spaces["a2"].udp(*address)
    back.socket.setblocking(False)

    def delivered():  # the ICMP error of an earlier message may arrive after a heartbeat
        back.heartbeat()
        caller.send(agent.id, b"again")
        return back.receive(0.1)
    assert wait_until(delivered, what="the agent is back").payload == b"again"


@pytest.mark.virtual
def test_the_answer_to_a_first_message_is_not_lost(lab):
    """The other router has not heard of the sender yet: it asks, and the answer waits."""
    two = Cluster(lab, 2, {"push_ms": 1000}).start()
    server = two.agent(2)
    two.await_route(server.id, 2, by=[1])
    for number in range(30):
        asker = two.agent(1)
        asker.send(server.id, b"%d" % number, want_error=True)
        question = server.receive(2.0)
        server.send(question.source, b"answer", want_error=True)
        assert asker.receive(2.0).payload == b"answer", number


@pytest.mark.virtual
def test_an_agent_nobody_has_is_unknown_at_once_in_a_cluster(lab):
    two = Cluster(lab, 2).start()
    caller = two.agent(1)
    times = []
    for _ in range(20):
        began = clock.now()
        caller.send(uuid.uuid4(), b"anybody?", want_error=True)
        assert client.error_name(caller.receive(2.0).error[0]) == "unknown-agent"
        times.append(clock.now() - began)
    assert sorted(times)[10] < 0.5, times


@pytest.mark.virtual
def test_messages_to_an_agent_no_router_has_end_at_the_worker(lab):
    two = Cluster(lab, 2).start()
    caller, nobody, router = two.agent(1), uuid.uuid4(), two.routers[1]

    def punted():
        return {row["name"]: row["punted"] for row in router.command("show", "ports")}["edge1"]
    before = punted()
    for _ in range(20):
        for _ in range(100):
            caller.send(nobody, b"anybody?")
        caller.send(nobody, b"anybody?", want_error=True)
        assert client.error_name(caller.receive(5.0).error[0]) == "unknown-agent"
    assert punted() - before < 1000, "they wait only until the others have answered"


def test_answers_that_come_too_late_are_not_given_to_the_application(network):
    agent, sender = network.registered("a2"), network.registered("a1")
    for _ in range(20):
        with contextlib.suppress(TimeoutError):
            agent.heartbeat(timeout=0.00003)
    sender.send(agent.id, b"the only one")
    assert agent.receive(2.0).payload == b"the only one"


def test_a_refused_heartbeat_says_why(network):
    agent = network.registered("a1")
    for change, reason in (
            (lambda: network.west.command("agent", "remove", str(agent.id)), "lease has ended"),
            (lambda: network.agent("a2", agent=agent.id).register(), "another host")):
        change()
        with pytest.raises(client.Refused, match=f"unauthorised: .*{reason}"):
            agent.heartbeat()


@pytest.mark.parametrize("size", [1409, 1877, 9000, 65_000])
def test_a_payload_that_is_too_large_is_refused_with_the_limit(network, v6, size):
    sender, receiver = network.registered("a1", v6), network.registered("a2", v6)
    sender.send(receiver.id, bytes(size), want_error=True)
    code, detail = sender.receive(2.0).error
    limit = 1500 - (48 if v6 else 28) - client.HEADER_BYTES
    assert (client.error_name(code), detail) == ("too-large", f"at most {limit} bytes of payload")
    sender.send(receiver.id, bytes(limit))
    assert len(receiver.receive(2.0).payload) == limit


def test_64_long_capabilities_are_registered(network):
    names = [f"tool/{'x' * 93}{number:02}" for number in range(64)]
    worker, caller = network.registered("a2", capabilities=names), network.registered("a1")
    for name in (names[0], names[-1]):
        caller.call(name, name.encode())
        assert worker.receive(2.0).payload == name.encode()
    assert worker.lease_ms > 0


@pytest.mark.slow
def test_a_hundred_containers_behind_a_bridge_all_register_and_receive(lab):
    """With the offloads that the kernel gives them."""
    outside, bridge = lab.namespace("router"), lab.namespace("bridge")
    outside.disable_ipv6()
    bridge.ip("link", "add", "br0", "type", "bridge")
    bridge.ip("link", "set", "br0", "up")
    link(outside, "edge1", bridge, "router")
    bridge.ip("link", "set", "router", "master", "br0")
    router = lab.router("r", [port("edge1", "edge", ["10.7.0.1/16"])], outside).start()
    agents = []
    for number in range(100):
        container = lab.namespace(f"c{number}")
        link(container, "eth0", bridge, f"c{number}")
        bridge.ip("link", "set", f"c{number}", "master", "br0")
        container.address("eth0", f"10.7.1.{number + 1}/16")
        address = f"10.7.1.{number + 1}"
        if number == 0:  # one of them is behind NAT
            container, address = behind_nat(lab, container), "192.168.0.2"
        agent = lab.agent(container, address, "10.7.0.1")
        agent.register()
        agents.append(agent)
    got = collections.Counter()
    for sender, receiver in zip(agents, agents[1:] + agents[:1]):
        sender.send(receiver.id, b"next")
        got[receiver.receive(2.0).payload] += 1
    assert got == {b"next": 100} and not router.drops("bad_checksum")
