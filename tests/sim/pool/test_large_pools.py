# SPDX-License-Identifier: BSD-3-Clause
"""Recovering a lost request in a pool of hundreds costs a few frames, and runs nothing twice."""
import collections
import contextlib
import random

import pytest

from sim.clients.calls import Call
from sim.clients.processes import Process, World
from sim.clients.seeds import HISTORIES, seeds_in_parts
from sim.clients.wire import HEARTBEAT, QUERY, tlvs_of

NAME, TLV_SINCE, PROBE_WINDOW = "work", 48, 32


class Member(Process):
    """Prefers a router of its own, and records when it sends."""

    def __init__(self, world, *arguments):
        self.home, self.sent_at = len(world.processes), []
        super().__init__(world, *arguments)

    def _carry_up(self, router, datagram):
        self.sent_at += [self.clock.now] * (datagram[3] != HEARTBEAT)
        super()._carry_up((router + self.home) % len(self.world.cluster.up), datagram)


class Pool(World):
    def __init__(self, core, providers, routers, seed=1, offer=NAME, local_first=False):
        super().__init__(seed, core, Member, routers=routers, lease=30)
        self.cluster.reload({"capabilities": {"local_first": "yes" if local_first else "no"}})
        self.callers = [self.start() for _ in range(3)]
        self.providers = [self.start([offer]) for _ in range(providers)]
        self.clock.run(4)

    def cut(self, link, seconds):
        link.cut = True
        self.clock.after(seconds, setattr, link, "cut", False)

    def lose_requests(self, count, event=lambda: None, **options):
        """Returns the frames that all agents send for each one."""
        caller, before = self.callers[0], sum(len(each.sent_at) for each in self.processes)
        self.cut(caller.up, 0.2)
        self.clock.after(0.1, event)
        calls = [caller.call(Call(NAME, **options)) for _ in range(count)]
        self.settle()
        assert all(call.outcome == "ok" and len(call.begun) == 1 for call in calls)
        return (sum(len(each.sent_at) for each in self.processes) - before) / count


def close(provider):
    provider.later(0, lambda: provider.core.end(provider.clock.now))


@pytest.mark.parametrize("routers, change, offer", [
    (1, "none", NAME), (1, "none", "wor*"), (3, "none", NAME), (3, "join", NAME),
    (3, "leave", NAME)])
@pytest.mark.sampled
def test_a_lost_request_costs_a_few_frames(core, routers, change, offer):
    with contextlib.closing(Pool(core, 200, routers, offer=offer)) as pool:
        events = {"none": lambda: None, "join": lambda: pool.start([NAME]),
                  "leave": lambda: close(pool.providers[0])}
        # Without a retry, they would fail: the provider that leaves may have had them.
        repeat = "if-gone" if change == "leave" else "default"
        assert pool.lose_requests(20, events[change], repeat=repeat) < 20


@pytest.mark.sampled
def test_a_wide_search_is_paced(core):
    with contextlib.closing(Pool(core, 150, 1)) as pool:
        caller = pool.callers[0] = pool.start(delay=0.005)
        pool.clock.run(1)
        assert 150 < pool.lose_requests(5, strategy="weighted") < 2.2 * 150
        per_round_trip = collections.Counter(at // 0.01 for at in caller.sent_at)
        assert max(per_round_trip.values()) <= PROBE_WINDOW + 10


def test_a_search_goes_on_when_the_query_that_it_waits_for_is_abandoned(core):
    with contextlib.closing(Pool(core, 60, 1)) as pool:
        caller, lost_queries = pool.callers[0], []

        def lose_first_query(_, datagram):
            if datagram[3] == QUERY and TLV_SINCE in tlvs_of(datagram) and not lost_queries:
                lost_queries.append(datagram)
                return []
            return None

        def lose_request():
            pool.cut(caller.up, 0.001)
            return caller.call(Call(NAME, timeout=3, conversation=len(pool.calls) + 1))

        caller.call(Call(NAME))
        pool.settle()
        pool.start([NAME])  # after this change, the router lists all providers
        pool.clock.run(0.01)
        pool.script.answers = lose_first_query
        abandoned = lose_request()
        assert pool.clock.run(3, lambda: lost_queries)
        caller.cancel(abandoned)
        pool.clock.run(0.03)
        awaited = lose_request()  # its search starts before the first query is retransmitted
        pool.settle()
        assert awaited.outcome == "ok"


def change_pool(pool, pick, share):
    for provider in pick.sample(pool.providers, round(share * len(pool.providers))):
        core, clock = provider.core, pool.clock
        change = pick.choice(("join", "join", "close", "kill", "withdraw", "priority", "drain"))
        if change == "join":
            pool.providers.append(pool.start([NAME]))
        elif change == "priority":
            provider.later(0, core.offer, f"{NAME}@{pick.randrange(100)}", clock.now)
        else:
            pool.providers.remove(provider)
            {"close": lambda: close(provider), "kill": provider.kill,
             "withdraw": lambda: provider.later(0, core.withdraw, NAME, clock.now),
             "drain": lambda: pool.cluster.try_command("drain", provider)}[change]()


@seeds_in_parts(HISTORIES // 10)
def test_no_request_runs_twice_while_a_large_pool_changes(core, seeds):
    """Most faults lose only the ACKs, so that a search has a first copy to find."""
    for seed in seeds:
        pick = random.Random(seed)
        with contextlib.closing(Pool(core, pick.choice((60, 120, 300)), pick.randint(1, 3),
                                     seed, local_first=pick.random() < 0.3)) as pool:
            for caller in pool.callers:
                pool.cut(caller.up if pick.random() < 0.2 else caller.down, pick.uniform(0.1, 0.5))
            for _ in range(pick.randint(1, 3)):
                pool.clock.after(pick.uniform(0, 0.1), change_pool, pool, pick,
                                 pick.choice((0.01, 0.03, 0.1)))
            for number, caller in enumerate(pool.callers * 30):
                caller.later(pick.uniform(0, 0.1), caller.call,
                             Call(NAME, work=0.8, repeat="default" if number % 2 else "if-gone"))
            pool.clock.run(0.2)
            pool.settle()
            for call in pool.calls:
                if call.repeat == "default":
                    assert len(call.begun) <= 1, f"seed {seed}: {call} has run twice"
                    continue
                assert call.outcome == "ok", f"seed {seed}: {call} has ended with {call.outcome}"
                assert all(not first.alive or first.core.has_ended() for _, first in call.begun[:-1]
                           ), f"seed {seed}: {call} has run twice"
