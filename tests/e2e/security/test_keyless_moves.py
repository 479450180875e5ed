# SPDX-License-Identifier: BSD-3-Clause
"""[port] keyless_moves: an agent without a key moves while its old socket is open."""
import uuid
from typing import Any

import pytest

from lab.cluster import exchange
from lab.keyed import Prover, keyed, write_secrets
from lab.laboratory import Laboratory, TwoRouters, client
from lab.namespaces import link, wait_until
from lab.router import Router
from testkit.steady_cluster import steady_cluster

ALLOWED = ("port edge1", {"keyless_moves": True})
SECRET = "first-secret-" * 3


def refusal(agent: client.Agent) -> str:
    with pytest.raises(client.Refused) as refused:
        agent.register()
    return refused.value.detail


def west_with(lab: Laboratory, *sections: tuple[str, dict[str, Any]]) -> TwoRouters:
    network = TwoRouters(lab)
    network.west.configure([*network.west.sections, *sections])
    network.west.start()
    return network


def reload_with(router: Router, *sections: tuple[str, dict[str, Any]]) -> None:
    router.configure([*router.sections, *sections])
    router.command("reload")


def test_the_port_that_the_agent_leaves_decides(lab: Laboratory, v6: bool) -> None:
    network = west_with(lab)
    old = network.registered("a1", v6)
    new = network.agent("a2", v6, old.id)
    assert "keyless_moves = yes" in refusal(new)
    wait_until(lambda: "keyless_moves = yes" in network.west.log_text())
    reload_with(network.west, ALLOWED)
    new.register()
    exchange(network.registered("a2", v6), new)
    with pytest.raises(client.Refused, match="another host has registered"):
        old.heartbeat()
    assert "keyless_moves = yes" in refusal(old)  # edge2 does not have the setting


def test_it_moves_between_two_hosts_of_one_port(lab: Laboratory) -> None:
    network = west_with(lab, ALLOWED)
    first, second = network.spaces["a1"], lab.namespace("second")
    link(second, "eth0", first, "beside")
    first.ip("address", "flush", "dev", "eth0")
    first.ip("link", "add", "hub", "up", "type", "bridge")
    for interface in ("eth0", "beside"):
        first.ip("link", "set", interface, "master", "hub")
    first.address("hub", "10.1.1.2/24")
    second.address("eth0", "10.1.1.3/24")
    sender = network.registered("a2")
    hosts = [network.agent("a1"),
             lab.agent(second, "10.1.1.3", "10.1.1.1", network.agent_ids["a1"])]
    for agent in hosts:
        agent.register()
        exchange(sender, agent)
    reload_with(network.west, ("port edge1", {"keyless_moves": False}))
    assert "keyless_moves = yes" in refusal(hosts[0])


def test_it_moves_between_routers_and_a_key_still_holds(lab: Laboratory) -> None:
    cluster = steady_cluster(lab, 2).start()
    reload_with(cluster.routers[2], ALLOWED)
    old, with_key = cluster.agent(1), keyed(cluster.unregistered(1), Prover())
    with_key.register()
    for agent in (old, with_key):
        cluster.await_route(agent.id, 1)
    new = cluster.unregistered(2, old.id)
    assert "keyless_moves = yes" in refusal(new)
    reload_with(cluster.routers[1], ALLOWED)
    new.register()
    cluster.await_route(old.id, 2)
    exchange(cluster.agent(1), new)
    old.register()
    cluster.await_route(old.id, 1)
    refused = refusal(cluster.unregistered(2, with_key.id))
    assert refused.startswith("id in use") and "keyless_moves" not in refused


def test_keys_tenants_and_static_agents_keep_their_ids(lab: Laboratory) -> None:
    static, reserved = uuid.uuid4(), uuid.UUID("b111" + uuid.uuid4().hex[4:])
    network = west_with(
        lab, ALLOWED, ("port edge2", {"keyless_moves": True}),
        ("tenant billing", {"secret_file": write_secrets(lab.folder / "secrets", SECRET),
                            "ids": "b111*"}),
        (f"agent {static}", {"port": "edge1", "address": "10.1.1.2", "udp_port": 5000}))
    holders = [keyed(network.agent("a1", agent=uuid.uuid4()), Prover()),
               keyed(network.agent("a1", agent=reserved), Prover(SECRET))]
    for holder in holders:
        holder.register()
    for agent in (static, *(holder.id for holder in holders)):
        assert "keyless_moves" not in refusal(network.agent("a2", agent=agent))
        assert network.west.agents()[str(agent)]["port"] == "edge1"


def test_it_has_no_effect_on_a_port_that_demands_keys(lab: Laboratory) -> None:
    network = west_with(lab, ALLOWED)
    holder = network.registered("a1")
    reload_with(network.west, ("port edge1", {"require_cookie": True}))
    refused = refusal(network.agent("a2", agent=holder.id))
    assert refused.startswith("id in use") and "keyless_moves" not in refused


@pytest.mark.parametrize("room", [31, 70, 110, 160])
def test_a_short_request_is_told_the_setting_in_no_more_bytes(network: TwoRouters,
                                                              room: int) -> None:
    holder = network.registered("a1", v6=True)
    clone = network.agent("a2", True, holder.id)
    clone.send(client.ROUTER_ID, bytes(room), type=client.REGISTER)
    answer = clone.receive(1.0)
    assert len(answer.payload) <= room
    assert answer.error[1].startswith("id in use") and "keyless_moves" in answer.error[1]
