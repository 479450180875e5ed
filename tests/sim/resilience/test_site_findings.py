# SPDX-License-Identifier: BSD-3-Clause
"""Defects that a search of tools/simulate has found. Each test has the faults that showed one."""
import signal

import pytest

from history.agents import NAT
from lab.site import R1, R2, R3, SHARED
from sim.sites.agents import Repeat, Traffic
from sim.sites.replication import rows_of
from sim.sites.run import opened, run
from sim.sites.scenario import DISTANT_HOST, Scenario

# Faults and seeds, for the default site.
FINDINGS = {
    "hosts keep the MAC address of a master that nobody heard":
        (["foreign VRRP group", "edge r1 cut + fabric r1 cannot send"], (2, 4)),
    "two masters answer each other's ARP":
        (["foreign VRRP group", "pause r1", "edge r1 cannot send"], (1, 2)),
    "a master is deaf from its start": (["edge r1 cannot hear + replace r1"], (1, 2, 3)),
    "a router that stood still takes moved agents for stopped":
        (["fabric r1 loses carrier + pause r2"], (6, 9, 12)),
    "a new process loses against its old epoch":
        (["agent rescheduled after a move", "provider restarts after a move"], (1, 2)),
    "sessions wait for TCP after an outage": (["mgmt r1 cut", "kill r2"], (1, 2)),
    "two processes with one key end in the wrong order":
        ([f"pause r2 while a successor starts {at}" for at in ("there", "elsewhere")], (1, 2, 3)),
    "a request stays with a provider that died with its router":
        (["a provider dies with r2"], (1, 2, 3)),
    "a provider on a vanished host keeps its share": (["a provider's host vanishes"], (1, 2, 3)),
    "a lost NAT entry makes a request begin twice": (["NAT forgets a busy provider"], (1, 2, 3)),
    "a stranger answers for a dead router": (["a stranger gets the addresses of r3"], (1,)),
    "a router with a wrong key is ready": (["r3 restarts with a wrong key"], (1,)),
    "an acknowledged subscriber misses a message": (["subscribers start together"], (1, 2)),
    "the messages of a short-lived publisher are lost silently":
        (["publishers close during kill r1", "subscribers register again"], (1,)),
    "a closing provider strands the requests of a failover":
        (["providers start and stop + power cut r3"], (1, 2)),
}
# The fault that broke a rule in the site of each seed.
SEEDS = {
    1780: "r2 starts without mgmt + edge MTU 1300 on the way",
    1793: "5% loss + a provider forges answers",
    1803: "mgmt r1 cut + edge MTU 1300 on the way",
    1841: "power cut r3 + edge MTU 1300 on the way",
    1954: "r2 starts without mgmt + edge r1 flaps",
    2030: "r1 starts without mgmt + edge MTU 1300 on the way",
    2039: "all networks r1 cut",
    2040: "r2 starts without mgmt + edge MTU 1300 on the way",
    2081: "gateway MTU 1400 with ICMP + fabric r1 cut",
    2090: "power cut r3 + edge MTU 1300 on the way",
    2137: "power cut r2 in a write",
    2169: "r1 starts without mgmt + edge MTU 1300 on the way",
    2200: "stop r1 + kill r2",
    2222: "fabric r2 cut + edge r1 cut",
    2242: "a host's link delays",
    2352: "gateway MTU 1400 with ICMP + fabric r1 cannot hear",
    2422: "stop r1",
    2574: "fabric r1 cut",
    2584: "fabric r1 cannot hear + 5% loss",
    2730: "power cut r2 in a write",
    3586: "all networks r1 cut",
}


@pytest.mark.parametrize("name", FINDINGS)
@pytest.mark.sampled
def test_it_no_longer_happens_that(build, name):
    faults, seeds = FINDINGS[name]
    for seed in seeds:
        run(build, seed, faults, scenario=Scenario()).check()


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.sampled
def test_the_site_of_a_seed_survives_its_fault(build, seed):
    run(build, seed, [SEEDS[seed]] * 2, scenario=Scenario.with_few_workers(seed)).check()


@pytest.mark.parametrize("seconds", [0.2, 0.5, 0.8, 1.2, 1.6, 2.4, 3.2])
@pytest.mark.parametrize("end", ["kill", "cut_power"])
@pytest.mark.sampled
def test_a_router_that_restarts_before_it_counts_as_failed_gets_routes_at_once(build, end, seconds):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        far = agents.guest("far", R3).opened()
        agents.clock.let_pass(1)
        with getattr(site.faults, end)(2):
            agents.clock.let_pass(seconds)
        agents.clock.let_pass(0.4)
        assert far.id in {row["agent"] for row in rows_of(site.routers[2], "routes")}


def test_parts_pass_an_access_rule_before_the_management_network_is_back(build):
    pauses = []
    for seed in (1, 2, 3):
        result = run(build, seed, ["a stream moves without mgmt"], scenario=Scenario())
        result.check()
        pauses.append(next(span.seconds for span, call in result.record.pauses
                           if call.sender.agent.is_guest))
    assert sorted(pauses)[1] < 5.5


def test_a_provider_that_moves_reports_its_last_messages_again(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        for routers in ((SHARED,), (R2,), (R3,)):
            agents.guest("provider", *routers, capability="a/work")
        caller = agents.guest("caller", R3)
        for _ in range(8):
            with site.faults.cut(1, "edge"):
                agents.clock.let_pass(1.5)
            caller.add(Traffic("send", ["a/work"], 0.1, burst=20, turns=15))
            agents.clock.let_pass(4)
        assert {len(call.arrivals) for call in caller.calls} == {1}


def test_a_caller_probes_the_path_to_an_agent_that_was_once_unknown(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        caller, late = agents.guest("caller", R1), agents.guest("late", R2)
        late.kill()
        early = caller.call("request", late.name)
        agents.clock.wait_until(lambda: early.outcome, pause=0.1)
        assert early.outcome == "undelivered"
        agents.launch(late.name).opened()
        with site.faults.path_mtu(1300, "edge"):
            call = caller.call("request", late.name, 1_250)
            agents.clock.wait_until(lambda: call.outcome, pause=0.1)
        assert call.outcome == "ok"


def test_short_requests_do_not_hide_a_narrow_path_to_their_capability(build):
    with opened(build, 1, Scenario(routers=1)) as (site, agents):
        site.start()
        agents.guest("provider", capability="a/work").opened()
        caller = agents.guest("caller").add(Traffic("request", ["a/work"], 0.05))
        caller.add(Traffic("request", ["a/work"], sizes=(20_000,), turns=1, delay=4.0, timeout=2.0))
        with site.faults.path_mtu(1300, "edge"):
            agents.clock.let_pass(7)
        assert [call.outcome for call in caller.calls if call.timeout == 2.0] == ["ok"]


def test_distant_agents_find_a_narrow_path_in_few_round_trips(build):
    with opened(build, 1, Scenario(routers=1, distance=0.1)) as (site, agents):
        site.start()
        provider, caller = (agents.guest(role, host=DISTANT_HOST).opened()
                            for role in ("provider", "caller"))
        with site.faults.path_mtu(1300, "edge"):
            call = caller.call("request", provider.name, 1_300, timeout=5.5)
            agents.clock.wait_until(lambda: call.outcome, pause=0.1)
        assert call.outcome == "ok"


def test_a_caller_that_was_removed_learns_that_its_stream_was_given_up(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        provider, caller = agents.guest("provider", R2).opened(), agents.guest("caller", R1)
        agents.clock.let_pass(3)
        stream = caller.call("paced", provider.name, 20_000, 600.0)
        with site.faults.lack_secret(1):
            agents.clock.let_pass(16)  # the provider waits 10 s for a silent caller
        agents.clock.wait_until(lambda: stream.outcome, pause=0.1)
        assert stream.outcome == "failed"


@pytest.mark.parametrize("seconds", [0.0, 0.3, 0.6])
def test_an_agent_that_has_moved_to_a_masked_router_does_not_count_as_stopped(build, seconds):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        provider, caller = agents.guest("provider", R1, R3), agents.guest("caller", R1)
        agents.clock.let_pass(3)
        stream = caller.call("paced", provider.name, 8_000, 60.0)
        with site.faults.drop('iifname "e1" oifname "h9"'):
            agents.clock.wait_until(lambda: provider.id in site.routers[3].agents(), pause=0.05)
        agents.clock.let_pass(seconds)
        with site.faults.drop('iifname "f*"'):
            agents.clock.let_pass(4)
        agents.clock.wait_until(lambda: stream.outcome, pause=0.1)
        assert stream.outcome == "ok"


def test_an_agent_that_has_moved_in_a_partition_does_not_count_as_stopped_after_it(build):
    """Both routers were cut off, so neither gave its agents away. Paths return before claims."""
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        provider, caller = agents.guest("provider", R1, R2), agents.guest("caller", R1, host=22)
        agents.clock.let_pass(3)
        with site.faults.cut(1, "fabric", "mgmt"):
            with site.faults.drop('iifname "e1" oifname "h9"'):
                agents.restart(provider.name)
                agents.clock.let_pass(3)
            caller.call("send", provider.name, timeout=0.5)  # r1 finds its former port closed
            agents.clock.let_pass(9)
        agents.clock.wait_until(lambda: "answers at" in site.routers[1].log_text()[-400:],
                                pause=0.005)
        request = caller.call("request", provider.name)
        agents.clock.wait_until(lambda: request.outcome, pause=0.1)
        assert request.outcome == "ok"


@pytest.mark.parametrize("seconds", [9, 20, 40])
def test_a_path_returns_soon_to_a_router_that_started_without_its_fabric(build, seconds):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        with site.faults.cut(2, "fabric"), site.faults.start_without(1, "fabric"):
            site.faults.kill(2).undo()
            agents.clock.let_pass(seconds)
        agents.clock.let_pass(2)
        assert [row["state"] for row in site.routers[1].command("show", "paths")] == ["up"] * 2


def test_an_agent_leaves_a_cut_off_router_for_one_that_it_has_not_just_lost(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        agent = agents.guest("caller", R1, R2, R3).opened()
        with site.faults.start_without(2, "mgmt"):
            agents.clock.let_pass(3)
            with site.faults.cut(1, "edge"):
                agents.clock.wait_until(lambda: agent.id in site.routers[2].agents(), pause=0.01)
            agents.clock.let_pass(2)
            assert agent.id in site.routers[3].agents()


@pytest.mark.parametrize("seconds", [0.0, 0.2, 0.6])
def test_a_draining_provider_leaves_a_cut_off_router_to_deliver_its_reply(build, seconds):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        provider = agents.guest("provider", R2, R3, capability="a/work", slots=1, duration=1.0)
        caller = agents.guest("caller", R1).opened()
        agents.clock.let_pass(4)
        call = caller.call("request", "a/work", timeout=5.0)
        agents.clock.wait_until(lambda: call.arrivals, pause=0.01)
        with site.faults.cut(2, "fabric"):
            agents.clock.let_pass(seconds)
            provider.process.send_signal(signal.SIGTERM)
            agents.clock.wait_until(lambda: call.outcome and not provider.runs, pause=0.1)
        assert (call.outcome, len(call.arrivals)) == ("ok", 1)
        agents.clock.let_pass(2)
        assert not any(provider.id in router.agents() for router in site.routers.values())


@pytest.mark.parametrize("seconds, outcome", [(10, "ok"), (25, "failed")])
def test_a_request_without_retries_ends_soon_after_its_provider_closes_in_a_partition(
        build, seconds, outcome):
    """The provider waits up to 15 s to refuse the request. After that, nobody knows its fate."""
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        provider = agents.guest("provider", R2, capability="a/work", slots=1, duration=0.01)
        caller = agents.guest("caller", R1)
        turn = Traffic("request", ["a/work"], 0.01, conversations=(1,), turns=1, timeout=120.0,
                       repeat=Repeat.NEVER)
        agents.clock.let_pass(3)
        caller.add(turn)
        agents.clock.let_pass(0.5)
        agents.guest("provider", R1, capability="a/work").opened()
        with site.faults.cut(2, "fabric"):
            caller.add(turn)
            agents.clock.let_pass(2)
            provider.process.send_signal(signal.SIGTERM)
            agents.clock.let_pass(seconds)
        agents.clock.let_pass(5)
        assert [call.outcome for call in caller.calls] == ["ok", outcome]


@pytest.mark.parametrize("departure", ["stop", "cut_power"])
def test_failure_detection_awaits_no_confirmation_from_a_departed_member(build, departure):
    with opened(build, 1, Scenario(routers=4)) as (site, agents):
        site.start()
        getattr(site.faults, departure)(4)
        agents.clock.let_pass(8)
        site.faults.cut_power(2)
        agents.clock.let_pass(8)
        peers = site.routers[1].command("show", "peers")["peers"]
        assert {peer["name"]: peer["status"] for peer in peers}["r2"] == "failed"


def drops_on_a_detour_after_a_pause(build, seed):
    with opened(build, seed, Scenario()) as (site, agents):
        site.start()
        provider, caller = agents.guest("provider", R3), agents.guest("caller", R1)
        with site.faults.drop('iifname "f1" oifname "f3"'):
            # Pings are not acknowledged, so the router does not refuse them after its pause.
            caller.opened().add(Traffic("ping", (provider.name,), every=0.5))
            agents.clock.let_pass(4)
            with site.faults.pause(1):
                agents.clock.let_pass(12)
            agents.clock.let_pass(1)
        return site.routers[2].drops("foreign_router")


def test_a_frame_on_a_detour_from_a_router_that_is_out_is_only_dropped(build):
    """The router aborts if a frame is both dropped and sent. The frame must overtake the first
    path test after the pause, which depends on the order in which the seed resumes the threads."""
    assert any(drops_on_a_detour_after_a_pause(build, seed) for seed in range(1, 61))


@pytest.mark.parametrize("starved, fault", [(2, "cut"), (1, "cannot_hear")])
def test_the_virtual_ip_fails_over_although_a_router_is_starved(build, starved, fault):
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        site.routers[starved].namespace.set(cpu_period=0.3, cpu_quota=0.006)
        agents.clock.let_pass(5)
        assert "this router serves the virtual IP" not in site.routers[2].log_text()
        with getattr(site.faults, fault)(1, "edge"):
            agents.clock.let_pass(3)
            assert site.masters() == [2]


@pytest.mark.parametrize("restarts, seconds", [(True, 5), (False, 35)])
def test_the_first_agent_back_from_an_outage_waits_for_the_others(build, restarts, seconds):
    """The router has lost the registrations in a restart, or the leases have expired."""
    with opened(build, 1, Scenario(routers=1, store=False)) as (site, agents):
        site.start()
        ring = [agents.guest("agent", capability="a/work").opened() for _ in range(12)]
        with site.faults.cut(1, "edge"):
            if restarts:
                site.faults.kill(1).undo()
            agents.clock.let_pass(seconds)
            calls = [each.call("request", to) for n, each in enumerate(ring)
                     for to in (ring[n - 1].name, "a/work")]
        agents.clock.wait_until(lambda: all(call.outcome for call in calls), pause=0.1)
        assert {call.outcome for call in calls} == {"ok"}


def test_an_agent_whose_nat_mapping_is_lost_in_an_outage_has_time_to_return(build):
    with opened(build, 1, Scenario(routers=1)) as (site, agents):
        site.start()
        pairs = [(agents.guest("caller").opened(), agents.guest("provider", host=NAT).opened())
                 for _ in range(8)]
        agents.clock.let_pass(4)
        with site.faults.cut(1, "edge"):
            site.faults.nat_rebinding()
            agents.clock.let_pass(7)
            calls = [caller.call("request", provider.name) for caller, provider in pairs]
        agents.clock.wait_until(lambda: all(call.outcome for call in calls), pause=0.1)
        assert {call.outcome for call in calls} == {"ok"}


def test_a_distant_provider_that_closes_strands_no_request(build):
    """Requests and questions reach it until its deregistration arrives at the router."""
    with opened(build, 1, Scenario(routers=1, distance=0.05)) as (site, agents):
        site.start()
        providers = [agents.guest("provider", capability="a/work", host=DISTANT_HOST)
                     for _ in range(16)]
        providers[-1].opened()
        caller = agents.guest("caller").add(Traffic("request", ["a/work"], 0.005, turns=1_000))
        agents.clock.let_pass(1)
        for provider in providers[1:]:
            provider.process.send_signal(signal.SIGTERM)
            agents.clock.let_pass(0.23)
        agents.clock.let_pass(9)
        assert {(call.outcome, len(call.arrivals)) for call in caller.calls} == {("ok", 1)}


def test_a_request_queued_at_a_paused_router_reaches_no_later_process_of_an_agent(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        provider, caller = agents.guest("provider", R3), agents.guest("caller", R1, R2)
        agents.clock.let_pass(4)
        with site.faults.pause(1):
            calls = [caller.call("request", provider.name) for _ in range(10)]
            agents.clock.let_pass(3)
            agents.restart(provider.name)
            agents.clock.let_pass(1)
        agents.clock.let_pass(1)
        assert [(call.outcome, len(call.arrivals)) for call in calls] == [("ok", 1)] * 10


def test_a_request_queued_at_a_paused_router_reaches_no_later_provider(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        agents.guest("provider", R3, capability="a/work").opened()
        caller = agents.guest("caller", R1, R2).opened()
        agents.clock.let_pass(4)
        with site.faults.pause(1):
            calls = [caller.call("request", "a/work") for _ in range(10)]
            agents.clock.let_pass(4)
            agents.guest("provider", R3, capability="a/work").opened()
            agents.clock.let_pass(0.5)
        agents.clock.let_pass(1)
        assert [len(call.arrivals) for call in calls] == [1] * 10
        reasons = {row["reason"] for row in site.routers[1].command("show", "fast-path")["left"]}
        assert reasons & {"shed", "traced"} == {"shed"}


def test_a_paused_router_delivers_the_requests_that_were_relayed_to_it(build):
    with opened(build, 1, Scenario()) as (site, agents):
        site.start()
        agents.guest("provider", R3, capability="a/work").opened()
        caller = agents.guest("caller", R1).opened()
        agents.clock.let_pass(4)
        with site.faults.pause(3):
            call = caller.call("request", "a/work")
            agents.clock.let_pass(0.9)
        agents.clock.let_pass(0.01)
        assert len(call.arrivals) == 1


def test_the_virtual_ip_stays_away_from_a_flapping_link(build):
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        provider = agents.guest("provider", SHARED).opened()
        agents.guest("caller", SHARED).opened().add(Traffic("request", (provider.name,), 0.05))
        agents.clock.let_pass(4)
        masters = []
        for _ in range(6):
            with site.faults.cut(1, "edge"):
                agents.clock.let_pass(1.5)
            agents.clock.let_pass(1.5)
            masters += site.masters()
        agents.clock.let_pass(5)
        assert masters + site.masters() == [1, 2, 2, 2, 2, 2, 1]


def test_an_agent_retransmits_soon_after_its_failover(build):
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        provider = agents.guest("provider", R2).opened()
        callers = [agents.guest("caller", R1, R2).opened() for _ in range(16)]
        for caller in callers:
            caller.call("send", provider.name)
        agents.clock.let_pass(4)
        site.faults.kill(1)
        calls = {caller.id: caller.call("send", provider.name) for caller in callers}
        for _ in range(12):
            moved = calls.keys() & site.routers[2].agents()
            agents.clock.let_pass(0.25)
            assert all(calls[each].outcome == "ok" for each in moved)
        assert len(moved) == len(callers)


@pytest.mark.parametrize("seed", [1, 2, 3, 4])
def test_a_reply_waits_until_the_router_knows_the_callers_new_process(build, seed):
    """The management network fails before routers 1 and 3 have connected again."""
    with opened(build, seed, Scenario()) as (site, agents):
        site.start()
        providers = [agents.guest("provider", R1).opened() for _ in range(8)]
        caller = agents.guest("caller", R1).opened()
        agents.clock.let_pass(4)
        site.faults.stop(3).undo()
        caller.kill()
        with site.faults.cut(1, "mgmt"):
            caller = agents.launch(caller.name, routers=R3)
            calls = [caller.call(kind, provider.name, 2_000)
                     for provider in providers for kind in ("request", "paced")]
            agents.clock.let_pass(5)
        assert {(call.outcome, len(call.arrivals)) for call in calls} == {("ok", 1)}


@pytest.mark.parametrize("outage", [1.2, 3.2, 4.0, 7.9, 16.0, 31.0])
@pytest.mark.parametrize("fault", ["cut", "cannot_hear"])
@pytest.mark.sampled
def test_routers_that_start_before_their_network_join_soon_after_it(build, fault, outage):
    """Searches for lost requests wait until the routers have joined and settled."""
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        power_cut = site.faults.cut_power(1, 2)
        with getattr(site.faults, fault)(1, "mgmt"):
            power_cut.undo()
            agents.clock.let_pass(outage)
        agents.clock.let_pass(2.2)
        assert site.routers[1].command("show", "gossip")["sessions"] == 1


def test_a_capability_that_starts_behind_a_cut_fabric_is_unreachable_rather_than_unknown(build):
    with opened(build, 1, Scenario(routers=2)) as (site, agents):
        site.start()
        caller = agents.guest("caller", R1).opened()
        with site.faults.cut(1, "fabric"):
            agents.clock.let_pass(5)
            name = agents.new_capability()
            agents.guest("provider", R2, capability=name).opened()
            agents.clock.let_pass(1)
            call = caller.call("request", name)
            agents.clock.let_pass(1)
        agents.clock.let_pass(3)
        assert call.outcome == "ok", call.error
