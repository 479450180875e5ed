# SPDX-License-Identifier: BSD-3-Clause
"""Agents move and routers restart all the time; whoever is attached somewhere is within reach.

POSTHASTE_BUSY_SECONDS=1800 makes it half an hour.
"""
import os
import random

import pytest

from lab import clock
from lab.cluster import Cluster
from lab.keyed import keyed_at
from lab.laboratory import client
from lab.namespaces import wait_until
from sim.sites.in_tests import virtual_and_real

SECONDS = float(os.environ.get("POSTHASTE_BUSY_SECONDS", "15"))
AGENTS = 30
OUT_OF_REACH_MAX = 2.0  # seconds
SIMULATED_STEP_SECONDS = 0.1  # a move and a probe take almost no simulated time
LEASE_MS = 3_600_000


class Busy:
    """A cluster, where its agents are, and since when messages to them have not arrived."""

    def __init__(self, cluster, seed):
        self.cluster = cluster
        self.dice = random.Random(seed)
        self.up = set(cluster.routers)
        self.probes = {number: self.attach(number) for number in self.up}
        self.agents = [self.attach(self.dice.choice(sorted(self.up))) for _ in range(AGENTS)]
        self.lost_since = {}  # by router and agent
        self.longest = 0.0
        self.moves = self.restarts = 0

    def attach(self, number, before=None):
        made = keyed_at(self.cluster, number, before, lease_ms=LEASE_MS)
        made.at = number
        return made

    def move(self, index, leave):
        """The agent registers at another router. What becomes of its old process differs."""
        old = self.agents[index]
        try:
            new = self.attach(self.dice.choice(sorted(self.up - {old.at})), old)
        except client.Refused as refused:
            assert "too often" in refused.detail, refused
            return
        self.agents[index] = new
        self.moves += 1
        if leave == "deregisters":
            old.deregister()
        self.forget(old.id)
        old.close()

    def forget(self, what):
        """The router or the agent begins anew."""
        self.lost_since = {pair: since for pair, since in self.lost_since.items()
                           if what not in pair}

    def end(self, number):
        """Its agents go elsewhere at once, as clients do whose router does not answer."""
        self.up.remove(number)
        if self.dice.random() < 0.5:
            self.cluster.routers[number].kill()
        else:
            self.cluster.routers[number].stop()
        for index, agent in enumerate(self.agents):
            if agent.at == number:
                self.move(index, "dies")
        self.restarts += 1

    def begin(self, number):
        self.cluster.routers[number].start()
        self.cluster.await_peers(self.up | {number})
        self.probes[number].register(lease_ms=LEASE_MS)
        self.forget(number)
        self.up.add(number)

    def probe(self):
        """From each router to each agent. Fails for who is out of reach for too long."""
        now = clock.now()
        for number in self.up:
            for agent in self.agents:
                self.probes[number].send(agent.id, b"?")
        wanted = {self.probes[number].id for number in self.up}
        for agent in self.agents:
            heard = set()
            while heard != wanted and (message := agent.receive(0.05)) is not None:
                heard.add(message.source)
            for number in self.up:
                pair = (number, agent.id)
                if self.probes[number].id in heard:
                    self.lost_since.pop(pair, None)
                lost = now - self.lost_since.setdefault(pair, now) if (
                    self.probes[number].id not in heard) else 0.0
                self.longest = max(self.longest, lost)
                assert lost <= OUT_OF_REACH_MAX, (
                    f"from r{number} to {agent.id} at r{agent.at}: {lost:.1f} s, "
                    f"{self.cluster.routers[number].command('lookup', str(agent.id))}")


@pytest.fixture(name="busy")
def busy_cluster(lab):
    three = Cluster(lab, 3)
    for router in three.routers.values():
        sections = [(header, keys) for header, keys in router.sections if header != "system"]
        router.configure([*sections, ("store", {"path": str(router.folder / "store.db")})])
    return Busy(three.start(), seed=17)


@virtual_and_real
def test_whoever_is_attached_is_never_out_of_reach_for_long(lab, busy):
    ends = clock.now() + SECONDS
    down = None
    while clock.now() < ends:
        for _ in range(5):
            busy.move(busy.dice.randrange(AGENTS), busy.dice.choice(["deregisters", "dies"]))
            busy.probe()
            if not lab.clock.is_real:
                lab.clock.let_pass(SIMULATED_STEP_SECONDS)
        if down is None:
            down = busy.dice.choice(sorted(busy.up))
            busy.end(down)
        else:
            busy.begin(down)
            down = None
    if down is not None:
        busy.begin(down)
    assert busy.moves > AGENTS and busy.restarts > 0
    busy.cluster.await_equal()
    wait_until(lambda: not busy.lost_since or busy.probe(), 10, "all are reached")
    print(f"{busy.moves} moves, {busy.restarts} restarts; out of reach for at most "
          f"{busy.longest:.2f} s")
