# SPDX-License-Identifier: BSD-3-Clause
"""When a core asks a crowded or full router, in virtual time."""
import collections
import functools

import pytest

from sim.clients.c_core import AgentOptions, Notify
from sim.clients.calls import Call
from sim.clients.processes import World
from sim.clients.routers import SETTLE_SECONDS
from sim.clients.wire import DEREGISTER, HEARTBEAT, HELLO, REGISTER

TLV_STATE, TLV_LOAD, TLV_SESSION = 34, 35, 41


class Site(World):
    """Routers with the default lease, and their agents."""

    def __init__(self, core, routers, told, lease):
        super().__init__(1, core, routers=routers, lease=lease)
        self.script.idle_seconds = told

    def add(self, *offers):
        return self.start(offers)

    def requests(self, seconds, kind=None, process=None):
        """Those of the next seconds."""
        self.cluster.requests.clear()
        self.clock.run(seconds)
        return [each for each in self.cluster.requests
                if kind in (None, each.kind) and process in (None, each.process)]

    def next_request(self, kind, process=None):
        """Runs until it has been answered."""
        sent = self.cluster.requests
        sent.clear()
        assert self.clock.run(100, lambda: sent and sent[-1].kind == kind and
                              process in (None, sent[-1].process))
        request = sent[-1]
        self.clock.run(0.001)
        return request

    def router_of(self, process):
        session = self.cluster.sessions.get(process.id)
        return session and session.router


@pytest.fixture(name="sites")
def maker_of_sites(core):
    made = []

    def make(routers=1, told=0, lease=30):
        made.append(Site(core, routers, told, lease))
        return made[-1]
    yield make
    for site in made:
        site.close()


def gaps(requests):
    return [later.at - earlier.at for earlier, later in zip(requests, requests[1:])]


def most_in_a_second(requests):
    return max(collections.Counter(int(each.at) for each in requests).values())


def idle_agent(site, *offers):
    """It has just sent a heartbeat, and is registered."""
    agent = site.add(*offers)
    site.clock.run(20)
    site.next_request(HEARTBEAT, agent)
    return agent


@pytest.mark.parametrize("told, lease, interval", [
    (0, 30, 1), (0.2, 30, 1), (4, 30, 4), (12, 30, 10), (12, 1.5, 0.5), (4e6, 3_600, 15)])
def test_an_idle_agent_keeps_the_told_interval_within_its_limits(sites, told, lease, interval):
    site = sites(1, told, lease)
    agent = idle_agent(site)
    assert gaps(site.requests(4.5 * interval)) == pytest.approx([interval] * 3, abs=0.001)
    assert not agent.lapsed


def test_heartbeats_come_every_second_again_when_the_router_tells_nothing(sites):
    site = sites(1, 10)
    idle_agent(site)
    site.script.idle_seconds = 0
    site.next_request(HEARTBEAT)
    assert len(site.requests(10)) in (10, 11)


def test_idle_agents_spread_over_an_interval_that_changes(sites):
    site = sites(1, 1.5)
    for _ in range(200):
        site.add()
    site.clock.run(3)
    site.script.idle_seconds = 9
    site.clock.run(12)
    for step in range(50):
        site.clock.after(step, setattr, site.script, "idle_seconds", 9 + step % 7 / 100)
    beats = site.requests(45)
    assert 950 < len(beats) < 1_050 and most_in_a_second(beats) < 40


@pytest.mark.parametrize("work", ["request", "bare", "unreported"])
def test_work_brings_a_heartbeat_at_once_and_then_every_second(sites, work):
    site = sites(1, 10)
    provider = site.add("job")
    caller = idle_agent(site)
    site.clock.run(2)
    provider.stall(8 * (work == "unreported"))
    site.clock.after(0, caller.call, Call("job", is_request=work == "request", bare=work == "bare",
                                          work=8))
    began, seconds = site.clock.now, 2.9 if work == "bare" else 8
    beats = site.requests(seconds, HEARTBEAT, caller)
    assert beats[0].at < began + 0.001 and max(gaps(beats)) < 1.001 and len(beats) >= seconds
    site.clock.run(7)
    assert len(site.requests(30, HEARTBEAT)) == 6


def test_a_provider_beats_every_second_while_it_handles_a_request(sites):
    site = sites(1, 10)
    caller = site.add()
    provider = idle_agent(site, "job")
    caller.call(Call("job", work=20))
    site.clock.run(0.1)
    caller.kill()  # no ping comes
    assert len(site.requests(19, HEARTBEAT, provider)) in (19, 20)


def test_a_change_of_the_load_reaches_the_router_within_a_second(sites):
    site = sites(1, 10)
    provider = idle_agent(site, "job")
    for load in (7, 0):
        site.clock.run(6.5)
        provider.later(0, provider.core.set_load, load)
        assert load in [int.from_bytes(each.tlvs[TLV_LOAD][:2], "big")
                        for each in site.requests(1.001, HEARTBEAT, provider)]


@pytest.mark.parametrize("pause", [0, 0.3, 2, 9])
def test_an_agent_that_gets_work_leaves_a_dead_router_as_soon_as_ever(sites, pause):
    site = sites(2, 10)
    agent = idle_agent(site)
    site.cluster.crash(0)
    site.clock.run(pause)
    agent.call(Call("job", is_request=False, bare=True))
    assert site.clock.run(max(0, 1 - pause) + 1.001, lambda: site.router_of(agent) == 1)


def test_an_idle_agent_leaves_a_dead_router_a_second_after_its_interval(sites):
    site = sites(2, 10)
    agent = idle_agent(site)
    site.cluster.crash(0)
    assert site.clock.run(11.001, lambda: site.router_of(agent) == 1)


@pytest.mark.parametrize("routers", [1, 2])
def test_idle_agents_ask_silent_routers_no_more_often_than_living_ones(sites, routers):
    site = sites(routers, 10)
    agents = [site.add() for _ in range(50)]
    site.clock.run(20)
    for router in range(routers):
        site.cluster.crash(router)
    site.clock.run(60)
    asked = site.requests(40)
    assert 200 * routers <= len(asked) < 250 * routers and most_in_a_second(asked) < 25
    site.cluster.restart(0)
    site.clock.run(10 if routers == 1 else 15)
    assert {site.router_of(agent) for agent in agents} == {0}


def test_work_ends_the_long_wait_at_a_silent_router(sites):
    site = sites(1, 10)
    agent = idle_agent(site)
    site.cluster.crash(0)
    site.clock.run(60)
    site.next_request(REGISTER)
    site.cluster.restart(0)
    agent.call(Call("job", is_request=False, bare=True))
    assert site.clock.run(1.001, lambda: site.router_of(agent) == 0)


def test_only_agents_with_work_hurry_at_a_crowded_router_that_shuts_down(sites):
    site = sites(1, 10)
    agent = idle_agent(site)
    site.script.leaving.add(0)
    assert len(site.requests(25)) == 2
    agent.call(Call("job", is_request=False, bare=True))
    assert len(site.requests(1)) >= 9


@pytest.mark.parametrize("named, least, most", [
    (0, 0.02, 0.024), (0.4, 0.4, 0.451), (20, 20, 20.251), (4e6, 30, 30.251)])
def test_a_register_comes_back_at_the_named_time(sites, named, least, most):
    site = sites()
    site.script.waits[0, REGISTER] = named
    agent = site.add()
    waits = gaps(site.requests(10 * most))
    assert len(waits) >= 9 and least <= min(waits) < max(waits) <= most
    site.script.waits.clear()
    assert site.clock.run(most, lambda: site.router_of(agent) == 0)


def forgotten_agent(site, named):
    """It is idle, and its router is full."""
    agent = idle_agent(site)
    site.script.waits[0, REGISTER] = named
    site.cluster.restart(0)
    return agent


def test_the_only_router_may_name_any_number_of_times_and_the_epoch_stays(sites):
    site = sites()
    forgotten_agent(site, 3)
    asked = site.requests(40)[1:]
    assert len(asked) >= 12 and min(gaps(asked)) >= 3
    assert {(each.kind, TLV_SESSION in each.tlvs) for each in asked} == {(REGISTER, False)}


@pytest.mark.parametrize("named", [0.45, 3])
def test_an_idle_agent_leaves_a_router_that_stays_full(sites, named):
    site = sites(2)
    agent = forgotten_agent(site, named)
    asked = site.requests(1.1 + 3.4 * named, REGISTER)
    assert [(each.router, TLV_SESSION in each.tlvs) for each in asked] == \
        [(0, False)] * 4 + [(1, True)]
    assert site.router_of(agent) == 1


def test_an_agent_that_gets_work_does_not_wait_long_for_its_router(sites):
    site = sites(2)
    agent = forgotten_agent(site, 10)
    assert len(site.requests(5, REGISTER)) == 1
    agent.call(Call("job", is_request=False, bare=True))
    assert site.clock.run(0.01, lambda: site.router_of(agent) == 1)


def test_an_agent_works_and_beats_while_a_change_waits(sites):
    site = sites(2, 0, 3)
    caller, provider = site.add(), idle_agent(site, "job")
    site.script.waits[0, REGISTER] = 10
    provider.later(0, lambda: provider.core.drain(site.clock.now))
    named_at = site.next_request(REGISTER).at
    site.script.waits.clear()
    provider.later(2, lambda: provider.core.drain(site.clock.now))  # a further change waits too
    calls = [Call("job") for _ in range(9)]
    for second, call in enumerate(calls):
        site.clock.after(second, caller.call, call)
    register = site.next_request(REGISTER)
    assert 10 <= register.at - named_at < 10.26 and TLV_SESSION not in register.tlvs
    assert {call.outcome for call in calls} == {"ok"} and not provider.lapsed
    assert (site.router_of(provider), site.cluster.sessions[provider.id].state) == (0, 2)


def test_a_router_that_dies_while_a_change_waits_is_left_as_soon_as_ever(sites):
    site = sites(2)
    agent = idle_agent(site, "job")
    site.script.waits[0, REGISTER] = 20
    agent.later(0, lambda: agent.core.drain(site.clock.now))
    site.clock.run(3)
    site.cluster.crash(0)
    assert site.clock.run(2.001, lambda: site.router_of(agent) == 1)


@pytest.mark.parametrize("waits, routers, seconds", [
    ((0.5, None, None), [0, 0], 0.5), ((5, None, None), [0, 1], 0), ((5, 9, 7), [0, 1, 2, 0], 5),
    ((5, 2, 9), [0, 1, 1], 2)])
def test_a_new_agent_asks_its_other_routers_before_a_long_wait(sites, waits, routers, seconds):
    site = sites(3)
    site.script.waits = {(router, REGISTER): wait for router, wait in enumerate(waits) if wait}
    site.add()
    asked = site.requests(seconds + 0.3, REGISTER)
    assert [each.router for each in asked] == routers and asked[-1].at >= asked[0].at + seconds


@pytest.mark.parametrize("named, counts", [(0.1, range(30, 41)), (1.5, [3]), (5, [1])])
@pytest.mark.parametrize("offers", [(), ("work",)])
def test_a_deregister_follows_the_retry_times_for_four_seconds(sites, named, counts, offers):
    site = sites()
    agent = idle_agent(site, *offers)
    site.script.waits[0, DEREGISTER] = named
    agent.later(0, lambda: agent.core.end(site.clock.now))
    asked = site.requests(4)
    assert {each.kind for each in asked} == {DEREGISTER} and len(asked) in counts
    assert all(gap >= named for gap in gaps(asked)) and agent.core.has_ended()


@pytest.mark.parametrize("busy_seconds, stays", [(2, False), (10, True)])
def test_an_agent_that_stays_registered_says_so(sites, core, busy_seconds, stays):
    site, notices = sites(), []
    options = AgentOptions(notify=Notify(lambda _, error, text: notices.append(text)))
    site.core = functools.partial(core, options=options)
    agent = idle_agent(site, "work")
    site.script.waits[0, DEREGISTER] = 1.2
    site.clock.after(busy_seconds, site.script.waits.clear)
    agent.later(0, lambda: agent.core.end(site.clock.now))
    site.clock.run(5)
    assert (site.router_of(agent) is not None) == stays
    assert [b"stays registered" in text for text in notices] == [True] * stays


def at_the_second_router(site, count):
    site.cluster.crash(0)
    agents = [site.add() for _ in range(count)]
    site.clock.run(30)
    assert {site.router_of(agent) for agent in agents} == {1}
    site.cluster.restart(0)
    site.clock.run(SETTLE_SECONDS)  # until then, it asks them to stay away
    return agents


@pytest.mark.parametrize("kind", [HELLO, REGISTER])
def test_a_trial_keeps_to_the_named_time_and_costs_no_register_at_home(sites, kind):
    site = sites(2)
    agent, = at_the_second_router(site, 1)
    site.script.waits[0, kind] = 8
    asked = site.requests(40)
    waits = gaps([each for each in asked if each.kind == HELLO])
    assert len(waits) >= 3 and 8 <= min(waits) and max(waits) < 9.3
    assert {each.kind for each in asked if each.router == 1} == {HEARTBEAT}
    assert len({each.tlvs[TLV_SESSION] for each in asked if each.kind == REGISTER}) <= 1
    site.script.waits.clear()
    assert site.clock.run(9.3, lambda: site.router_of(agent) == 0)


@pytest.mark.parametrize("told, lease, seconds, most", [(0, 30, 4.1, 100), (15, 3, 60, 12)])
@pytest.mark.sampled
def test_the_return_to_the_first_router_spreads_by_the_crowd(sites, told, lease, seconds, most):
    """With a short lease, the heartbeats of a crowd do not spread it."""
    site = sites(2, told, lease)
    agents = at_the_second_router(site, 100)
    assert most_in_a_second(site.requests(seconds, REGISTER)) <= most
    assert {site.router_of(agent) for agent in agents} == {0}


def draining_agent_that_moved(site):
    agent = idle_agent(site, "job")
    agent.later(0, lambda: agent.core.drain(site.clock.now))
    site.clock.run(1)
    site.cluster.crash(0)
    assert site.clock.run(3, lambda: site.router_of(agent) == 1)
    return agent


def test_a_draining_agent_that_is_refused_after_a_move_registers_as_running_for_a_while(sites):
    site = sites(2)
    draining_agent_that_moved(site)
    site.clock.run(0.01)
    site.cluster.restart(1)
    running, draining = site.requests(10, REGISTER)
    assert TLV_STATE not in running.tlvs and TLV_STATE in draining.tlvs
    assert 2.5 <= draining.at - running.at < 3.6


@pytest.mark.parametrize("delay, kinds", [(0.1, [REGISTER, DEREGISTER]), (3, [DEREGISTER])])
def test_a_draining_provider_ends_its_old_session_before_it_deregisters(sites, delay, kinds):
    site = sites(2)
    agent = draining_agent_that_moved(site)
    agent.later(delay, lambda: agent.core.end(site.clock.now))
    asked = [each for each in site.requests(10) if each.kind in (REGISTER, DEREGISTER)]
    assert [each.kind for each in asked] == kinds and TLV_STATE not in asked[0].tlvs
