# SPDX-License-Identifier: BSD-3-Clause
"""Errors for extended frames say whether to try again, also when routers crash and restart."""
import uuid

import pytest

from lab import clock
from lab.cluster import Cluster
from lab.laboratory import client
from lab.namespaces import wait_until
from testkit.steady_cluster import steady_cluster

EXTENDED, UNREACHABLE, UNSETTLED, TAKEN, FINAL = 256, 512, 1024, 2048, 32768
ATTEMPT = 0x3000
UNKNOWN_AGENT, UNKNOWN_CAPABILITY, NO_PROVIDER = 1, 2, 3
ALL_STATES, UNAVAILABLE_ONLY = 1, 4
LEASE_MS = 120_000  # no test sends heartbeats


def answer_to(agent, sent, timeout=2.0):
    """None: there was none."""
    while (answer := agent.receive(timeout)) is not None and answer.message != sent.message:
        pass
    return answer


def error_for(sender, destination, timeout=2.0):
    """Code and reasons of the error for a message to an id or a name; None: there was no error."""
    send = sender.call if isinstance(destination, str) else sender.send
    sent = send(destination, b"x", want_error=True, flags=EXTENDED | ATTEMPT)
    if (error := answer_to(sender, sent, timeout)) is None:
        return None
    assert error.flags & (EXTENDED | 0x7000) == EXTENDED | ATTEMPT
    return error.performative, error.flags & (UNREACHABLE | UNSETTLED | TAKEN | FINAL)


def ask(agent, kind, tlvs=(), flags=EXTENDED):
    payload = client.encode_tlvs(tlvs) + bytes(200)
    return answer_to(agent, agent.send(client.ROUTER_ID, payload, type=kind, flags=flags))


def listed(agent, name, flags):
    return [(each.agent, each.state) for each in agent.query(name, flags)]


def is_listed_since(agent, name, since_ms):
    tlvs = [(1, name.encode()), (40, bytes((ALL_STATES,))), (48, since_ms.to_bytes(4, "big"))]
    reply = ask(agent, client.QUERY, tlvs)
    assert reply.type == client.QUERY_REPLY
    return bool(reply.payload)


def await_error(sender, destination, wanted):
    wait_until(lambda: error_for(sender, destination, 0.3) == wanted, 15.0,
               lambda: f"{wanted}, not {error_for(sender, destination, 0.3)}")


def await_settled(*senders):
    for sender in senders:
        await_error(sender, "mistyped", (UNKNOWN_CAPABILITY, 0))


@pytest.mark.virtual
def test_a_router_is_unsettled_after_its_start(lab, hosts):
    agent = lab.agent(hosts.hosts["a"], "10.61.0.2", "10.61.0.1")
    hosts.router.stop()
    began = clock.now()
    hosts.router.start()
    agent.register(capabilities=["ocr"])
    query = [(client.TLV_CAPABILITY, b"ocr")]
    assert error_for(agent, uuid.uuid4()) == (UNKNOWN_AGENT, UNSETTLED)
    assert ask(agent, client.QUERY, query).flags == EXTENDED | UNSETTLED
    assert ask(agent, client.QUERY, query, flags=0).flags == 0
    await_settled(agent)
    assert clock.now() - began >= 2.5
    assert ask(agent, client.QUERY, query).flags == EXTENDED


@pytest.mark.virtual
def test_a_router_whose_seeds_do_not_answer_is_unsettled_for_ten_seconds(lab):
    cluster = Cluster(lab, 2)
    began = clock.now()
    cluster.routers[1].start()
    await_settled(cluster.agent(1))
    assert clock.now() - began >= 10.0


def test_an_id_of_another_host_is_taken(lab, hosts):
    holder = lab.agent(hosts.hosts["a"], "10.61.0.2", "10.61.0.1")
    holder.register()
    copy = lab.agent(hosts.hosts["b"], "10.61.1.2", "10.61.1.1", holder.id)
    for kind, text in ((client.REGISTER, "id in use"), (client.HEARTBEAT, "another host has")):
        error = ask(copy, kind)
        assert (error.flags, error.error[1][:len(text)]) == (EXTENDED | TAKEN, text)
    assert ask(copy, client.HEARTBEAT, flags=0).flags == 0


def test_extended_frames_pass_unchanged_on_the_fast_path(lab):
    cluster = steady_cluster(lab, 2).start()
    sender, receiver = cluster.agent(1), cluster.agent(2, capabilities=["ocr"])
    cluster.await_route(receiver.id, 2)
    name = (client.TLV_CAPABILITY, b"ocr")
    fields = {"flags": 0xff00, "lifetime_ms": 0xffffffff,
              "tlvs": [(7, bytes(range(12))), (8, bytes(range(12, 24))), name]}

    def exchange():
        for send, to in ((sender.send, receiver.id), (sender.call, "ocr")):
            send(to, b"x", **fields)
            got = receiver.receive(2.0)
            assert (got.flags & ~client.RELAYED, got.tlvs) == (0xff00, fields["tlvs"])
            yield got.lifetime_ms

    def published(router):
        shown = router.command("show", "capabilities")
        return "ocr" in str(shown) and shown["waiting"] == 0
    wait_until(lambda: all(map(published, cluster.routers.values())), what="ocr")
    list(exchange())  # the routers resolve addresses, and learn the name
    for router in cluster.routers.values():
        router.command("clear", "counters")
    assert list(exchange()) == [0xffffffff] * 2
    ack = ask(sender, client.HEARTBEAT)
    assert (ack.type, ack.flags) == (client.ACK, 0)
    for number, port in ((1, "edge1"), (2, "fabric")):
        shown = cluster.routers[number].command("show", "fast-path")
        assert [row["share_percent"] for row in shown["ports"] if row["port"] == port] == [100]


@pytest.mark.virtual
@pytest.mark.parametrize("end", ["kill", "stop"])
def test_agents_of_a_router_that_restarts_never_get_a_plain_error(lab, end):
    cluster = Cluster(lab, 3).start()
    sender = cluster.agent(1, lease_ms=LEASE_MS)
    provider = cluster.agent(3, capabilities=["ocr"], lease_ms=LEASE_MS)
    cluster.await_route(provider.id, 3)
    await_settled(sender)

    def reasons():
        """Of the errors that come; none is plain."""
        errors = [error_for(sender, to, 0.05) for to in (provider.id, "ocr")]
        assert all(error[1] for error in errors if error), errors
        return [error and error[1] for error in errors]
    getattr(cluster.routers[3], end)()
    wait_until(lambda: reasons() == [UNREACHABLE] * 2 and cluster.peers(1)["r3"] != "linked"
               and cluster.peers(1)["r3"] != "alive", 20.0, "r3 is out")
    assert error_for(sender, provider.id) == (UNKNOWN_AGENT, UNREACHABLE)
    assert error_for(sender, "ocr") == (NO_PROVIDER, UNREACHABLE)
    for flags in (ALL_STATES, ALL_STATES | UNAVAILABLE_ONLY):
        assert listed(sender, "ocr", flags) == [(provider.id, "running")]
    assert not listed(sender, "ocr", 0)
    assert is_listed_since(sender, "ocr", 60_000)
    wait_until(lambda: not is_listed_since(sender, "ocr", 100), 5.0, "r3 is out for 100 ms")

    cluster.routers[3].launch()
    # Only a router that has ended in order keeps its agents.
    back = [UNSETTLED] * 2 if end == "kill" else [None] * 2
    wait_until(lambda: reasons() == back, 20.0, "r3 is back")
    provider.register(capabilities=["ocr"])
    wait_until(lambda: reasons() == [None] * 2, 5.0, "messages arrive")
    assert not listed(sender, "ocr", ALL_STATES | UNAVAILABLE_ONLY)
    await_settled(sender)


@pytest.mark.virtual
@pytest.mark.parametrize("first", [1, 2])
def test_a_provider_that_moves_to_a_router_out_of_use_is_listed_as_just_lost(lab, first):
    cluster = Cluster(lab, 3).start()
    sender = cluster.agent(1, lease_ms=LEASE_MS)
    cluster.await_route(cluster.agent(3, capabilities=["old"], lease_ms=LEASE_MS).id, 3)
    provider = cluster.agent(first, capabilities=["ocr"], lease_ms=LEASE_MS)
    cluster.await_route(provider.id, first)
    cluster.cut_fabric(3)
    wait_until(lambda: not is_listed_since(sender, "old", 3_000), 20.0, "r3 is out for 3 s", 0.1)
    # A caller that has just arrived may have reached r3 through its previous router.
    assert is_listed_since(cluster.agent(1, lease_ms=LEASE_MS), "old", 3_000)
    moved_at = clock.now()
    provider.close()
    cluster.agent(3, provider.id, capabilities=["ocr"], lease_ms=LEASE_MS)
    wait_until(lambda: listed(sender, "ocr", ALL_STATES | UNAVAILABLE_ONLY) == [
        (provider.id, "running")], 20.0)
    # Its first router has given it messages for two more seconds.
    assert is_listed_since(sender, "ocr", int(max(clock.now() - moved_at - 1, 0) * 1_000))


@pytest.mark.virtual
def test_agents_that_are_gone_get_a_plain_error_beside_a_dead_router(lab):
    cluster = Cluster(lab, 3).start()
    sender = cluster.agent(1, lease_ms=LEASE_MS)
    left, crashed, lost, moved = (
        cluster.agent(number, capabilities=[name], lease_ms=LEASE_MS)
        for number, name in ((2, "left"), (2, "crashed"), (3, "lost"), (3, "moved")))
    cluster.await_route(moved.id, 3)
    cluster.await_route(crashed.id, 2)
    cluster.partition({3})  # its connections stay open, as when its machine loses power
    cluster.routers[3].kill()
    cluster.await_status(3, "failed", by=(1, 2))
    moved = cluster.agent(2, moved.id, capabilities=["moved"])
    cluster.await_route(moved.id, 2, by=(1,))
    await_settled(sender, left)

    left.deregister()
    moved.deregister()
    crashed.close()
    await_error(sender, crashed.id, (NO_PROVIDER, 0))
    await_error(sender, "crashed", (NO_PROVIDER, 0))
    cluster.await_equal((1, 2))
    asker = cluster.agent(2)
    for agent in (sender, asker):
        for gone in (uuid.uuid4(), left.id, moved.id):
            assert error_for(agent, gone) == (UNKNOWN_AGENT, 0)
        await_error(agent, "left", (UNKNOWN_CAPABILITY, 0))
        await_error(agent, "moved", (NO_PROVIDER, 0))
        assert error_for(agent, lost.id) == (UNKNOWN_AGENT, UNREACHABLE)
        assert error_for(agent, "lost") == (NO_PROVIDER, UNREACHABLE)
    assert listed(sender, "crashed", ALL_STATES | UNAVAILABLE_ONLY) == [(crashed.id, "stopped")]
    assert not listed(sender, "mistyped", ALL_STATES | UNAVAILABLE_ONLY)


def test_an_agent_behind_a_dead_path_is_unreachable_and_an_unknown_one_is_not(lab):
    cluster = steady_cluster(lab, 2).start()
    sender, receiver = (cluster.agent(number, lease_ms=LEASE_MS) for number in (1, 2))
    cluster.await_route(receiver.id, 2)
    cluster.cut_fabric(2)
    cluster.await_route(receiver.id, None, by=(1,))
    wait_until(lambda: error_for(sender, "mistyped") == (UNKNOWN_CAPABILITY, 0), what="settled")
    assert error_for(sender, receiver.id) == (UNKNOWN_AGENT, UNREACHABLE)
    assert error_for(sender, uuid.uuid4()) == (UNKNOWN_AGENT, 0)


@pytest.mark.virtual
def test_a_path_that_fails_makes_agents_unreachable_and_its_return_unsettles(lab):
    cluster = Cluster(lab, 2).start()
    sender, receiver = (cluster.agent(number, lease_ms=LEASE_MS) for number in (1, 2))
    cluster.await_route(receiver.id, 2)
    await_settled(sender)
    cluster.cut_fabric(2)
    cluster.await_route(receiver.id, None, by=(1,))
    # The other router says that it has the agent, so the message waits for the path in vain.
    assert error_for(sender, receiver.id) == (UNKNOWN_AGENT, UNREACHABLE)
    cluster.mend_fabric(2)
    await_error(sender, "mistyped", (UNKNOWN_CAPABILITY, UNSETTLED))
    await_settled(sender)
