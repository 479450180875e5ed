# SPDX-License-Identifier: BSD-3-Clause
"""Routers test the paths between them: a dead one gets no messages, and the management network may
fail."""

import pytest

from e2e.cluster.test_detours import drop, mend
from lab import clock
from lab.cluster import Cluster, exchange
from lab.laboratory import client
from lab.timing import assert_in_time
from testkit.steady_cluster import steady_cluster

NOTICED_SECONDS = 1.0  # a dead path is left within this time

UP = ("up", None, False)
DOWN = ("down", None, False)


def received(agent, timeout=0.2, awaited=0):
    """The numbers of the messages that came, in order."""
    numbers = []
    while (message := agent.receive(2.0 if len(numbers) < awaited else timeout)) is not None:
        if message.type == client.MESSAGE:
            numbers.append(int.from_bytes(message.payload, "big"))
    assert numbers == sorted(set(numbers)), "a message was overtaken or came twice"
    return numbers


def test_messages_take_the_second_path_when_the_first_is_dead(lab):
    cluster = steady_cluster(lab, 2, second_fabric=True).start()
    sender, receiver = (cluster.agent(number, lease_ms=600_000) for number in (1, 2))
    cluster.await_route(receiver.id, 2)
    cluster.await_path(1, 2, ("up", "up", False))
    cluster.cut_fabric(2)
    cluster.await_path(1, 2, ("down", "up", True))
    exchange(sender, receiver, 5)
    cluster.mend_fabric(2)
    cluster.await_path(1, 2, ("up", "up", True))


@pytest.mark.virtual
def test_a_dead_path_gets_no_messages_and_another_provider_does(lab):
    cluster = Cluster(lab, 3).start()
    sender = cluster.agent(1)
    dead = cluster.agent(2, capabilities=["work"])
    alive = cluster.agent(3, capabilities=["work"])
    for number, agent in ((2, dead), (3, alive)):
        cluster.await_route(agent.id, number)
        cluster.await_path(1, number, UP)
    watcher = cluster.routers[1]
    cluster.cut_fabric(2)
    cut = clock.now()
    cluster.await_path(1, 2, DOWN)
    noticed = clock.now() - cut
    watcher.await_logged("router r2 has not answered at 10.0.0.2 on port fabric")
    assert cluster.peers(1)["r2"] == "linked"

    for number in range(50):  # each a conversation of its own
        sender.call("work", number.to_bytes(4, "big"), conversation=1000 + number)
    assert received(alive, awaited=50) == list(range(50))
    sender.send(dead.id, b"hello", want_error=True)
    assert client.error_name(sender.receive(2.0).error[0]) == "unknown-agent"

    cluster.mend_fabric(2)
    cluster.await_path(1, 2, UP)
    watcher.await_logged("router r2 answers at 10.0.0.2 on port fabric")
    exchange(sender, dead, 10)
    assert_in_time(noticed, NOTICED_SECONDS, "noticing the dead path")


@pytest.mark.virtual
def test_messages_go_on_without_the_management_network(lab):
    cluster = Cluster(lab, 2).start()
    sender, receiver = cluster.agent(1), cluster.agent(2)
    cluster.await_route(receiver.id, 2)
    cluster.await_path(1, 2, UP)
    drop(cluster, 'iifname "m*"')
    for router in cluster.routers.values():
        router.await_logged("it answers on the fabric, so messages still go there", seconds=20.0)
    # In rounds: a router that waits for a core sheds the end of a burst of 200.
    for first in range(0, 200, 50):
        numbers = list(range(first, first + 50))
        for number in numbers:
            sender.send(receiver.id, number.to_bytes(4, "big"))
        assert received(receiver, awaited=50) == numbers
    # Without the management network, silence on the fabric means that the router is gone.
    cluster.cut_fabric(2)
    cluster.await_path(1, 2, DOWN)
    cluster.await_status(2, "failed", by=[1])
    cluster.mend_fabric(2)
    cluster.await_path(1, 2, UP)
    mend(cluster)
    cluster.await_peers()
    exchange(sender, receiver, 10)


@pytest.mark.timed
def test_routes_cross_the_fabric_before_a_member_is_declared_failed(lab):
    """The kernel's TCP reports the stall. With this profile, a failure takes over 30 s."""
    cluster = Cluster(lab, 2, {"profile": "wan"}).start()
    sender = cluster.agent(1)
    cluster.await_path(1, 2, UP)
    drop(cluster, 'iifname "m*"')
    receiver = cluster.agent(2)
    cluster.await_route(receiver.id, 2, timeout=10.0)  # TCP gives up after 15 s
    exchange(sender, receiver, 10)
    mend(cluster)


@pytest.mark.virtual
def test_members_without_a_keyring_introduce_routers_that_meet_only_on_the_fabric(lab):
    cluster = Cluster(lab, 3)
    for number in (1, 2):
        cluster.routers[number].start()
    cluster.await_peers([1, 2])
    cluster.await_path(1, 2, UP)
    drop(cluster, 'iifname "m1"')
    cluster.await_status(1, "failed", by=[2])
    cluster.routers[3].start()
    sender, receiver = cluster.agent(1), cluster.agent(3)
    cluster.await_route(sender.id, 1)
    cluster.await_route(receiver.id, 3)
    exchange(sender, receiver, 10)
    assert cluster.peers(3) == {"r1": "failed", "r2": "linked"}
    mend(cluster)
    cluster.await_peers()


@pytest.mark.virtual
def test_the_second_fabric_port_takes_over_and_order_is_kept(lab):
    cluster = Cluster(lab, 2, second_fabric=True).start()
    sender, receiver = cluster.agent(1), cluster.agent(2)
    cluster.await_route(receiver.id, 2)
    cluster.await_path(1, 2, ("up", "up", False))
    cluster.cut_fabric(2)
    times, numbers = [], []
    while not times or times[-1] - times[0] < 1.5:
        times.append(clock.now())
        sender.send(receiver.id, (len(times) - 1).to_bytes(4, "big"))
        numbers += received(receiver, 0.002)
    numbers += received(receiver)
    assert numbers == list(range(numbers[0], len(times))), "all arrive once the path has changed"
    assert cluster.path_to(1, 2) == ("down", "up", True)

    cluster.mend_fabric(2)
    cluster.await_path(1, 2, ("up", "up", True))
    cluster.cut_fabric(2, "fabric2")
    cluster.await_path(1, 2, ("up", "down", False))
    exchange(sender, receiver, 10)
    assert_in_time(times[numbers[0]] - times[0], NOTICED_SECONDS, "the change of the path")


@pytest.mark.virtual
def test_a_smaller_mtu_between_two_routers_is_told(lab):
    cluster = Cluster(lab, 2).start()
    cluster.await_path(1, 2, UP)
    drop(cluster, 'iifname "f1" ip length > 1400')
    cluster.routers[1].await_logged("packets of 1500 bytes are lost on the path to router r2",
                                    seconds=15.0)
    assert cluster.path_to(1, 2) == UP


@pytest.mark.parametrize("timeout_ms", [0, 2_000])
@pytest.mark.virtual
def test_the_timeout_can_be_changed_and_tests_switched_off(lab, timeout_ms):
    cluster = Cluster(lab, 2).start()
    cluster.await_path(1, 2, UP)
    router = cluster.routers[1]
    sections = [(f"{header}", dict(keys)) for header, keys in router.sections]
    for header, keys in sections:
        if header == "port fabric":
            keys["path_timeout_ms"] = timeout_ms
    router.configure(sections)
    router.command("reload")
    before_cut = clock.now()
    cluster.cut_fabric(2)
    cut = clock.now()
    if timeout_ms == 0:
        cluster.await_path(1, 2, ("untested", None, False))
    else:
        cluster.await_path(1, 2, DOWN)
        noticed = clock.now()
        assert noticed - before_cut > 1.4
        assert_in_time(noticed - cut, 3.0, "noticing the dead path")
