# SPDX-License-Identifier: BSD-3-Clause
"""An id stays with its holder while that lives, at one router and in a cluster."""
import uuid

import pytest

from lab import clock
from lab.cluster import exchange
from lab.keyed import Prover, keyed, keyed_at
from lab.laboratory import TwoRouters, client
from lab.namespaces import wait_until
from lab.router import AdminError
from lab.timing import HANG_SECONDS
from testkit.steady_cluster import steady_cluster

CONFLICT = 14
SETTING = "; keyless_moves = yes on the holder's port allows such moves"


def refusal(agent, **options):
    with pytest.raises(client.Refused) as refused:
        agent.register(**options)
    return refused.value.detail


def endpoint(agent):
    address, port = agent.socket.getsockname()[:2]
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


@pytest.mark.slow
def test_a_clone_is_refused_and_everybody_is_told_both_endpoints(lab, v6):
    network = TwoRouters(lab).start()
    holder = network.registered("a1", v6)
    holder.socket.connect(holder.router)  # it takes a probe only from where messages come
    clone = network.agent("a2", v6, holder.id)
    text = f"id in use by {endpoint(holder)}; wanted by {endpoint(clone)} on port edge2"
    assert refusal(clone, epoch=9) == text + SETTING
    assert holder.receive(HANG_SECONDS).error == (CONFLICT, text)
    network.west.await_logged(f"warning agent {holder.id}: {text}")
    assert network.west.command("agent", "owner", holder.id)["conflict"] == text
    while holder.receive(0):  # a retransmitted register can cause another notice
        pass
    exchange(network.registered("a2", v6), holder)


@pytest.mark.slow
@pytest.mark.parametrize("has_key", [False, True])
@pytest.mark.parametrize("end", ["process", "host"])
def test_the_id_of_an_agent_that_has_ended_moves(lab, v6, end, has_key):
    network = TwoRouters(lab).start()
    old = network.agent("a1", v6)
    (keyed(old, Prover()) if has_key else old).register()
    if end == "process":
        old.close()
    else:
        network.spaces["a1"].ip("address", "flush", "dev", "eth0")
    new = network.agent("a2", v6, old.id)
    new.register()
    exchange(network.registered("a2", v6), new)


def test_only_the_same_key_moves_a_living_agent(network):
    owner, forger = Prover(), Prover()
    old = keyed(network.agent("a1", agent=uuid.uuid4()), owner)
    old.register()
    new = network.agent("a2", agent=old.id)
    assert refusal(new).startswith("id in use")
    assert refusal(keyed(new, forger)).startswith("id in use")
    forger.public = owner.public
    assert refusal(keyed(new, forger)) == "the signature is wrong"
    keyed(new, owner).register()
    with pytest.raises(client.Refused, match="another host has registered"):
        old.heartbeat()


@pytest.mark.virtual
def test_a_process_on_the_same_host_neither_takes_nor_ends_an_agent_with_a_key(lab):
    network = TwoRouters(lab).start()
    holder = keyed(network.agent("a1", agent=uuid.uuid4()), Prover())
    holder.register()
    other = network.agent("a1", agent=holder.id)
    for request in (other.deregister, other.heartbeat, keyed(other, Prover()).deregister):
        with pytest.raises(client.Refused, match="unauthorised"):
            request()
    heartbeat = holder.tagged(holder.control(client.HEARTBEAT, b""))
    other.send(client.ROUTER_ID, bytes(100), type=client.REGISTER)
    assert holder.receive(1.0).error[0] == CONFLICT
    holder.ask(heartbeat)
    assert other.receive(1.0).error[1].startswith("id in use")


@pytest.mark.parametrize("has_http", [pytest.param(False, marks=pytest.mark.virtual),
                                      pytest.param(True, marks=pytest.mark.timed)])
def test_no_message_is_lost_while_a_host_claims_the_id_a_thousand_times_a_second(lab, has_http):
    network = TwoRouters(lab).start()
    holder = network.agent("a1", agent=uuid.uuid4())
    holder.register()
    sender, thief = network.registered("a2"), network.agent("a2", agent=holder.id)
    began, notices = clock.now(), 0
    for step in range(200):
        wait_until(lambda: clock.now() >= began + step / 100, pause=0.001)
        for _ in range(10):
            thief.send(client.ROUTER_ID, type=client.REGISTER)
        sent = sender.send(holder.id)
        while (message := holder.receive(1.0)).error:
            notices += 1
        assert message.message == sent.message
    assert 0 < notices <= 2 * (clock.now() - began) + 1
    assert network.west.command("show", "agent", holder.id)["moves"] == 0
    if has_http:
        wait_until(lambda: "posthaste_id_contests 0" in network.west.http("/metrics")[1])


def test_a_released_id_goes_to_the_next_other_agent_once(network):
    holder = keyed(network.agent("a1", agent=uuid.uuid4()), Prover())
    holder.register()
    network.west.command("agent", "release", holder.id)
    holder.register()
    network.agent("a2", agent=holder.id).register()
    assert refusal(holder).startswith("id in use")
    with pytest.raises(AdminError, match="derived from a key"):
        network.west.command("agent", "release", holder.prover.key_id)


def test_the_owner_survives_a_crash_of_its_router(lab):
    network = TwoRouters(lab)
    west = network.west
    west.configure([*west.sections, ("store", {"path": west.folder / "store.db"})])
    west.start()
    holder = keyed(network.agent("a1"), Prover())
    holder.register()
    west.kill()
    west.start()
    (shown,) = west.command("agent", "owner", holder.id)["holders"]
    assert shown["key"] == holder.prover.fingerprint.hex()
    with pytest.raises(client.Refused, match="register again"):
        holder.heartbeat()
    holder.register()
    assert holder.heartbeat() == "running"


def test_another_router_asks_the_holder(lab):
    cluster = steady_cluster(lab, 2).start()
    holder = cluster.agent(1)
    cluster.await_route(holder.id, 1)
    clone = cluster.unregistered(2, holder.id)
    assert refusal(clone).startswith(f"id in use by {endpoint(holder)} at router r1;")
    assert holder.receive(1.0).error[1].endswith(f"{endpoint(clone)} at router r2")
    with pytest.raises(AdminError, match="release the id at router r1"):
        cluster.routers[2].command("agent", "release", holder.id)
    holder.close()
    clone.register()
    cluster.await_route(holder.id, 2)
    cluster.routers[2].command("agent", "release", holder.id)
    cluster.unregistered(1, holder.id).register()
    cluster.await_route(holder.id, 1)


def test_ids_stay_bound_to_their_keys_after_their_router_has_died(lab):
    cluster = steady_cluster(lab, 2).start()
    agents = [keyed_at(cluster, 1) for _ in range(3)]
    for agent in agents:
        cluster.await_route(agent.id, 1)
    cluster.routers[1].kill()
    moves, released, expires = agents
    assert refusal(cluster.unregistered(2, moves.id)).startswith("id in use")
    cluster.await_status(1, "failed", [2])
    for agent in agents:
        impostor = keyed(cluster.unregistered(2, agent.id), Prover())
        wait_until(lambda: "is down" in refusal(impostor))
    keyed_at(cluster, 2, moves)
    second = cluster.routers[2]
    second.command("agent", "release", released.id)
    cluster.unregistered(2, released.id).register()
    second.configure([*second.sections, ("agents", {"owner_hold_ms": 0})])
    second.command("reload")
    cluster.unregistered(2, expires.id).register()
    assert len(second.agents()) == 3


def test_a_release_does_not_count_for_the_next_holder(network):
    old = network.agent("a1", agent=uuid.uuid4())
    old.register()
    network.west.command("agent", "release", old.id)
    keyed(network.agent("a1", agent=old.id), Prover()).register()
    assert refusal(network.agent("a2", agent=old.id)).startswith("id in use")


def test_a_fault_of_the_fabric_frees_no_id(lab):
    cluster = steady_cluster(lab, 2).start()
    holder = cluster.agent(1)
    cluster.await_route(holder.id, 1)
    cluster.await_path(2, 1, ("up", None, False))
    cluster.cut_fabric(1)
    cluster.await_path(2, 1, ("down", None, False))
    assert refusal(cluster.unregistered(2, holder.id)).startswith("id in use")
