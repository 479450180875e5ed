# SPDX-License-Identifier: BSD-3-Clause
"""What a seed decides before the run: the site, its features, its agents and their traffic."""
from __future__ import annotations

import dataclasses
import itertools
import random
from typing import Any

from history.agents import ACCEPTED, MOVING_HOSTS, NAT, RATE_LIMITS, Agent, Roster, add_rules
from lab.site import R1, R2, R3, SHARED, edge_address

from .agents import Traffic
from .conditions import Conditions
from .laboratory import CARD_TICK, KERNEL_TICK, VirtualLaboratory
from .swarm import Swarm, options_of
from .virtual_site import VirtualSite, existing

WORK = "a/work"
# Each pings the next one. Their order makes pings pass between each two routers, in both
# directions. No ping goes from b to c.
RING = (Agent("worker1", (SHARED,), 1, WORK), Agent("worker2", (R2, R3, R1), 1, WORK),
        Agent("worker3", (R3, R1, R2), 2, WORK), Agent("guarded", (SHARED,), NAT, tenant="c"),
        Agent("moving", (R1, R2, R3), MOVING_HOSTS[0]), Agent("third", (R3, R2, R1), 2),
        Agent("hidden", (R2, R1, R3), NAT, tenant="b"), Agent("sharing", (SHARED,), 2, tenant="b"))
PEERS_MAX = 12
SUBSCRIBERS = 6  # on average, if all agents had the tenant that may subscribe
CHANGING_AGENTS = 3  # may change their offers; few, since registrations are slow to simulate
WORKERS = 12 * (1,) + 4 * (2,) + (3, 3, 4, 8)  # mostly few, since each one slows the simulation
CLUSTER_SIZES = 2 * (1,) + 3 * (2,) + 6 * (3,) + (4, 5, 6, 7)
DISTANT_HOST = 5
DISTANCES = (0.01, 0.05, 0.1)  # one-way delays, in seconds
TIMEOUT_RTTS = 20
SIZES = (60, 100, 100, 100, 100, 300, 700, 1_300, 5_000, 20_000)


@dataclasses.dataclass(frozen=True)
class Scenario:
    """The defaults are the site of the history check."""
    agents: int = 20
    sockets: tuple[int, ...] = ()
    rack: bool = False
    workers: int = 1
    edge_queues: int = 1
    fabric_queues: int = 1
    tick: float = KERNEL_TICK
    latency: float = 0.000_05
    store: bool = True
    tags: bool = True
    policy: bool = True
    rules: bool = True  # access rules and rate limits
    route_table: bool = True
    calls_per_second: float = 20.0  # of the whole site, beside the pings
    routers: int = 3
    distance: float = 0.0  # of DISTANT_HOST
    publishers: int = 0  # short-lived ones in each round
    listings: bool = False  # the agents call providers() and gather()
    plain_sends: bool = False  # they also use send(), with and without ACKs
    subscriptions: bool = False  # some subscribe to the name that others serve
    reply_permissions: int = 0  # the size of the table; 0: the default
    options: tuple[str, ...] = ()  # the enabled ones of swarm.py
    conditions: Conditions | None = None  # None: roomy tables, fast links and no crowd

    @classmethod
    def of(cls, seed: int) -> Scenario:
        dice = random.Random(f"lcores {seed}")
        workers = dice.choice(WORKERS)
        site = dataclasses.replace(cls.with_few_workers(seed), workers=workers,
                                   edge_queues=dice.randint(1, workers + 1),
                                   fabric_queues=dice.randint(1, workers))
        routers = dice.choice(CLUSTER_SIZES)
        sockets = range(1, routers + 1) if 3 in site.sockets else site.sockets[:routers]
        return dataclasses.replace(site, routers=routers, sockets=tuple(sockets), publishers=2,
                                   listings=True, plain_sends=True, subscriptions=True,
                                   distance=dice.choice((0.0, 0.0, 0.0, *DISTANCES)),
                                   reply_permissions=dice.choice((0, 0, 50_000, 300_000)),
                                   options=options_of(seed), conditions=Conditions.of(seed))

    @classmethod
    def with_few_workers(cls, seed: int) -> Scenario:
        """Three routers with one or two workers each. Regression tests depend on these draws."""
        dice = random.Random(f"site {seed}")
        sockets = dice.choice(((), (), (), (), (1, 2), (1, 2, 3)))
        return cls(agents=300 if dice.random() < 0.02 else dice.randint(len(RING), 30),
                   sockets=sockets, rack=not sockets and dice.random() < 0.2,
                   workers=(workers := 2 if dice.random() < 0.2 else 1), edge_queues=workers,
                   tick=CARD_TICK if dice.random() < 0.05 else KERNEL_TICK,
                   latency=dice.choice((0.000_01, 0.000_05, 0.000_3, 0.002)),
                   store=dice.random() < 0.8, tags=dice.random() < 0.7, policy=dice.random() < 0.7,
                   rules=dice.random() < 0.7, route_table=dice.random() < 0.85,
                   calls_per_second=dice.choice((10.0, 20.0, 30.0)))

    def __str__(self) -> str:
        return ", ".join(f"{key.replace('_', ' ')} {value or 'no'}".removesuffix(" True")
                         for key, value in vars(self).items())

    def site(self, lab: VirtualLaboratory) -> VirtualSite:
        lab.clock.do("set_switch", latency=self.latency)
        site = VirtualSite(lab, count=self.routers, rack=self.rack, sockets=self.sockets)
        if self.distance:
            site.faults.impair(f"h{DISTANT_HOST}", delay=self.distance)
        add_rules(site)
        changes: dict[str, Any] = {
            "dataplane": {"workers": self.workers}, "lookup": {"table": self.route_table},
            "agents": {"reply_permissions_max": self.reply_permissions or None},
            "cluster": {"routers_max": 8, "claims_max": 4_096},
            "port fabric": {"queues": self.fabric_queues},
            "port edge": {"queues": self.edge_queues,
                          "source_check": None if self.tags else "strict"}}
        changes |= {} if self.store else {"store": None}
        changes |= {} if self.policy else {"policy passwords": None}
        changes |= {f"tenant {tenant}": dict.fromkeys(RATE_LIMITS) | {"accept_from": "@anyone"}
                    for tenant in ACCEPTED if not self.rules}
        if self.conditions:
            site.add_crowd()
        for number in site.numbers:
            site.configure(number, changes)
            if self.conditions:
                site.configure(number, self.conditions.settings(number, self.agents))
                if bits := self.conditions.link_bits_per_second:
                    site.faults.slow_link(number, 2 * bits)  # both ends add their delay
        return site

    def roster(self, dice: random.Random) -> Roster:
        addresses = [edge_address(number + 1) for number in range(self.routers)]
        further = (Agent(f"member{n}", (edge_address(n),), 1) for n in range(4, self.routers + 1))
        ring = [agent if SHARED in agent.routers else dataclasses.replace(
            agent, routers=existing((*agent.routers, *addresses), self.routers))
            for agent in (*RING, *further)]
        orders = [*itertools.permutations(addresses)]
        lists = [*[(SHARED,)] * max(len(orders) // 3, 1), *orders]
        agents = [*ring, *(Agent(f"agent{number}", dice.choice(lists),
                                 dice.choice((NAT, 1, 2, DISTANT_HOST)), tenant=dice.choice("aabc"))
                           for number in range(len(ring), self.agents))]
        if self.subscriptions:
            agents = [dataclasses.replace(agent, topic=WORK)
                      if agent.tenant == "a" and dice.random() < SUBSCRIBERS / self.agents
                      else agent for agent in agents]
        pairs = [(one.name, other.name) for one, other in itertools.pairwise((*ring, ring[0]))]
        return Roster({agent.name: agent for agent in agents}, pairs, "worker3", "moving",
                      ("sharing", "guarded"), ACCEPTED if self.rules else {}, self.routers)

    def _swarm(self, dice: random.Random) -> Swarm:
        """Large payloads are left to the pools, whose timeouts allow for them."""
        return Swarm(self.options, dice).without("large_payloads")

    def settings(self, dice: random.Random, roster: Roster) -> dict[str, dict[str, Any]]:
        swarm = self._swarm(dice)
        return {name: swarm.settings(agent.capability, agent.topic)
                for name, agent in roster.agents.items()}

    def traffic(self, dice: random.Random, roster: Roster) -> dict[str, list[Traffic]]:
        def every(percent: int, burst: int = 1) -> float:
            return self.agents * burst * 100 / percent / self.calls_per_second

        distant = {name for name, agent in roster.agents.items() if agent.host == DISTANT_HOST}
        swarm = self._swarm(dice)
        changing = dice.sample(roster.names[:len(RING)], CHANGING_AGENTS) if self.options else []

        def with_distance(name: str, traffic: Traffic) -> Traffic:
            """Retransmission timers grow with the RTT, so distant calls get longer timeouts."""
            ends = (name in distant) + (not distant.isdisjoint(traffic.to))
            extra = TIMEOUT_RTTS * 2 * self.distance * ends
            return dataclasses.replace(traffic, timeout=traffic.timeout + extra)

        def of(name: str) -> list[Traffic]:
            others = [other for other in roster.agents if other != name]
            peers = dice.sample(others, min(len(others), PEERS_MAX))
            made = [Traffic("request", peers, every(25), SIZES),
                    Traffic("request", (WORK,), every(25), SIZES, (0, 0, 1, 2, 3)),
                    Traffic("send", peers[:3], every(15, 3), SIZES, (7,), 3),
                    Traffic("send", (WORK,), every(12, 6), SIZES[:6], (0, 0, 4), 6),
                    Traffic("all", (WORK,), every(12, 6), SIZES, burst=6),
                    Traffic("stream", (*peers, WORK), every(6), (2_500, 5_000)),
                    Traffic("paced", (*peers, WORK), every(1), (2_000,), timeout=30.0)]
            made += [Traffic(kind, (*peers, WORK), every(2), SIZES)
                     for kind in ("forbidden", "forbidden-send") if self.policy]
            if self.plain_sends:  # they share the conversations of the other messages
                made += [Traffic("plain-send", peers[:3], every(15, 3), SIZES, (7,), 3),
                         Traffic("plain-send", (WORK,), every(15, 6), SIZES, (0, 0, 0, 4), 6),
                         Traffic("bare-send", (*peers[:2], WORK), every(4, 2), SIZES, burst=2)]
            if swarm.uses("to_provider"):
                providers = [other for other in others if roster.agents[other].capability]
                made.append(Traffic("request", providers, every(10), SIZES, capability=WORK))
            made = [*map(swarm.vary, made)]
            made += [Traffic(kind, (WORK,), every(percent))
                     for kind, percent in (("providers", 15), ("gather", 5)) if self.listings]
            made += swarm.offer_changes(roster.agents[name].tenant) if name in changing else []
            if self.subscriptions and name in changing and roster.agents[name].offers == [WORK]:
                made.append(Traffic("offer", (f"+{WORK}",), 2.0))  # it stays a provider
            return made + [Traffic("ping", (to,), 0.1) for one, to in roster.pinged_pairs
                           if one == name]
        return {name: [with_distance(name, each) for each in of(name)] for name in roster.agents}
