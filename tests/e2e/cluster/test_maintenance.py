# SPDX-License-Identifier: BSD-3-Clause
"""Routers are restarted and replaced while agents exchange messages."""
import math
import struct
import threading

import pytest

import posthaste
from lab import clock
from lab.cluster import Cluster
from lab.laboratory import client, port
from lab.namespaces import link, wait_until
from lab.timing import assert_in_time
from sim.sites.in_tests import virtual_and_real
from testkit.steady_cluster import steady_cluster

DRAIN = ("system", {"drain_ms": 2_000})
RATE = 300  # messages a second
STEP_SECONDS = 0.002
BEYOND_SECONDS = 1.0  # 0.1 s where the machine is idle


def two_routers(lab):
    """Two routers, and a host 'both' with a link to each."""
    cluster = Cluster(lab, 2)
    both = cluster.hosts["both"] = lab.namespace("both")
    for number, router in cluster.routers.items():
        link(both, f"to{number}", cluster.spaces[number], "edge2")
        both.address(f"to{number}", f"10.{number}.2.2/24")
        router.configure([*router.sections, DRAIN,
                          port("edge2", "edge", [f"10.{number}.2.1/24"])])
    return cluster.start()


class AtBoth:
    """An agent with a session at each router. It sends to the one that stays."""

    def __init__(self, cluster, agent=None):
        self.sessions = {}
        for number in cluster.routers:
            session = self.sessions[number] = cluster.lab.agent(
                cluster.hosts["both"], f"10.{number}.2.2", f"10.{number}.2.1", agent)
            agent = session.id
        self.id = agent
        self.at = 1
        for number in self.sessions:
            self.join(number)

    def join(self, number):
        self.sessions[number].register(multi=True)

    def look(self):
        """Moves if the router will end."""
        if self.sessions[self.at].heartbeat() == "draining":
            self.at = 3 - self.at

    def received(self):
        for session in self.sessions.values():
            while (message := session.receive(0)) is not None:
                if message.type == client.MESSAGE:
                    yield struct.unpack("!I", message.payload)[0]


class Stream:
    """Numbered messages at a rate, until stop()."""

    def __init__(self, lab, send, received, look=lambda: None):
        self.send, self.received, self.look = send, received, look
        self.sent, self.times = 0, {}
        self.ended = threading.Event()
        self.began = self.looked = clock.now()
        self.thread = threading.Thread(target=self.run)
        if lab.clock.is_real:
            self.thread.start()
            lab.closing.append(self)
        else:
            lab.clock.watch = lambda: math.inf if self.ended.is_set() else self.step()

    def run(self):
        while not self.ended.wait(STEP_SECONDS):
            self.step()

    def step(self):
        """Sends the messages that are due. Returns the time of the next step."""
        now = clock.now()
        while self.sent < (now - self.began) * RATE:
            self.send(struct.pack("!I", self.sent))
            self.sent += 1
        if now > self.looked + 0.2:
            self.looked = now
            self.look()
        self.take()
        return now + STEP_SECONDS

    def take(self):
        for number in self.received():
            self.times.setdefault(number, clock.now())

    def flows(self):
        """Waits until messages arrive that are sent from now on."""
        from_now = self.sent
        wait_until(lambda: any(number > from_now for number in [*self.times]), 20.0, "messages")

    def stop(self):
        self.ended.set()
        if self.thread.is_alive():
            self.thread.join()
        return self

    def close(self):
        """After a failure. The thread may wait for a router that is gone."""
        self.ended.set()
        self.thread.join(2.0)

    def lost(self):
        try:
            wait_until(lambda: self.take() or len(self.times) == self.sent, 5.0)
        except TimeoutError:
            pass
        return sorted(set(range(self.sent)) - set(self.times))

    def longest_gap(self):
        times = sorted(self.times.values())
        return max(later - earlier for earlier, later in zip(times, times[1:]))


@pytest.mark.virtual
def test_agents_at_both_routers_lose_nothing_while_these_restart(lab):
    cluster = two_routers(lab)
    sender, receiver = AtBoth(cluster), AtBoth(cluster)
    stream = Stream(cluster.lab, lambda data: sender.sessions[sender.at].send(receiver.id, data),
                    receiver.received, sender.look)
    stream.flows()
    for number, router in cluster.routers.items():
        assert router.stop() == 0
        router.start()
        cluster.await_peers()
        wait_until(lambda: sender.at != number, 5.0, "the sender has moved")
        for agent in (sender, receiver):
            agent.join(number)
        stream.flows()
    assert stream.stop().lost() == []


def numbers_to(agent):
    """Of the messages that a client has received."""
    while (message := agent.receive(0)) is not None:
        yield struct.unpack("!I", message.data)[0]


def client_at(cluster, routers, states):
    with cluster.hosts["both"].entered():
        agent = posthaste.blocking.Agent(*routers,
                                         on_state=lambda state, error: states.append(state))
        agent.__enter__()
    return agent


@pytest.mark.timed
@pytest.mark.smoke
def test_a_client_with_two_routers_moves_before_its_router_ends(lab):
    cluster = two_routers(lab)
    states = []
    agent = client_at(cluster, ["10.1.2.1", "10.2.2.1"], states)
    sender = cluster.agent(2)
    cluster.await_route(agent.id, 1, by=[2])
    stream = Stream(cluster.lab, lambda data: sender.send(agent.id, data),
                    lambda: numbers_to(agent), sender.heartbeat)
    stream.flows()
    assert cluster.routers[1].stop() == 0
    stream.flows()
    assert stream.stop().lost() == []
    assert states == ["registered"]
    assert str(agent.id) in cluster.routers[2].agents()
    agent.__exit__(None, None, None)


def stream_to_one(cluster):
    """An agent at r1, and messages to it from r2."""
    agent, sender = cluster.agent(1), cluster.agent(2)
    cluster.await_route(agent.id, 1, by=[2])

    def received():
        while (message := agent.receive(0)) is not None:
            yield struct.unpack("!I", message.payload)[0]
    stream = Stream(cluster.lab, lambda data: sender.send(agent.id, data), received,
                    sender.heartbeat)
    stream.flows()
    return agent, stream


@virtual_and_real
def test_an_agent_at_one_router_is_away_only_while_that_starts(lab):
    cluster = two_routers(lab)
    agent, stream = stream_to_one(cluster)
    assert cluster.routers[1].stop() == 0
    ended = clock.now()
    cluster.routers[1].start()
    took = clock.now() - ended
    stream.flows()
    gap = stream.stop().longest_gap()
    agent.heartbeat()
    assert_in_time(gap, took + BEYOND_SECONDS, "the gap between two messages")


@pytest.mark.timed
@pytest.mark.smoke
def test_a_new_process_takes_over_from_the_running_one(lab):
    cluster = two_routers(lab)
    agent, stream = stream_to_one(cluster)
    router = cluster.routers[1]
    before = router.process
    router.start("--replace")
    assert before.wait(10) == 0
    stream.flows()
    gap = stream.stop().longest_gap()
    agent.heartbeat()
    assert_in_time(gap, BEYOND_SECONDS, "the gap between two messages")


def test_an_agent_that_registered_elsewhere_is_told_so_at_its_old_router(lab):
    # Without the setting, r2 would refuse the agent once it has heard of it at r1.
    cluster = steady_cluster(lab, 2, extra=[("port edge1", {"keyless_moves": True})]).start()
    here = cluster.agent(1)
    cluster.agent(2, agent=here.id, epoch=1)
    cluster.await_route(here.id, 2, by=[1])
    with pytest.raises(client.Refused, match="superseded"):
        here.heartbeat()
