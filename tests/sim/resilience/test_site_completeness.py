# SPDX-License-Identifier: BSD-3-Clause
"""No loss is silent, no list is short and no request runs twice behind a router that lacks routes.

Each scenario is written out, so that it does not change with the draws of a seed."""
import dataclasses
import random

import pytest

from history.faults import KINDS
from lab.site import R1, R2
from sim.sites.conditions import Conditions
from sim.sites.faults import full_tables, partitions, routine
from sim.sites.run import opened, run
from sim.sites.scenario import Scenario
from sim.sites.script import steps_of

SMALL = Scenario(agents=8, calls_per_second=2.0, listings=True)
CROWDED = dataclasses.replace(SMALL, routers=2, store=False,
                              conditions=Conditions(crowd=20, churn=0))
# sim/sites/script.py describes these.
SCRIPTS = {
    "a short partition hides a new subscriber":
        "3 cut 3; 3.1 subscribe 1; 4.2 publish 3; 4.2 gather 3; 7 repair",
    "a subscriber closes before the partition ends":
        "0 subscribe 1; 3 cut 3; 14 publish 3; 19 close 1; 21 repair",
    "a seed serves alone, and restarts before it meets anybody":
        "0 seed 3; 0 subscribe 1; 2 stop 3; 5 cut 3; 5 start 3; 12 publish 3; 14 stop 3; "
        "17 repair; 17 start 3",
    "a seed serves alone, and its machine reboots":
        "0 seed 3; 0 subscribe 1; 2 stop 3; 5 cut 3; 5 start 3; 12 publish 3; 14 reboot 3; "
        "17 repair; 17 start 3",
    "the subscriber's side is replaced in a partition":
        "0 subscribe 1; 3 cut 3; 14 publish 3; 16 replace 1; 16 replace 2; 24 repair",
}


def play(build, monkeypatch, kind, scenario):
    monkeypatch.setitem(KINDS, "scripted", dataclasses.replace(kind, name="scripted"))
    result = run(build, 1, ["scripted"], scenario=scenario)
    result.check()
    return result


@pytest.mark.parametrize("name", SCRIPTS)
@pytest.mark.sampled
def test_the_rules_hold_when(build, monkeypatch, name):
    play(build, monkeypatch, partitions.kind_of(name, lambda _: SCRIPTS[name]), SMALL)


@pytest.mark.slow
def test_an_outage_that_the_client_and_its_router_detect_gives_one_notice(build, monkeypatch):
    kind = partitions.kind_of("cut off", lambda _: "0 subscribe 1; 3 cut 1; 15.3 repair")
    result = play(build, monkeypatch, kind, dataclasses.replace(SMALL, routers=2))
    assert [len(each.outage_notices) for each in result.record.processes.values()
            if each.agent.is_pinned] == [1]


@pytest.mark.parametrize("table", full_tables.TABLES)
@pytest.mark.parametrize("early", [(1,), ()], ids=["some", "all"])
@pytest.mark.sampled
def test_the_rules_hold_while_a_table_leaves_out_replicas(build, monkeypatch, table, early):
    play(build, monkeypatch, full_tables.kind_of(table, full_tables.Pool(early)), CROWDED)


@pytest.mark.parametrize("fault", [kind.name for kind in routine.kinds(SMALL)])
@pytest.mark.slow
def test_routine_work_is_quiet(build, fault):
    result = run(build, 1, [fault], scenario=SMALL)
    result.check()
    assert not any(each.outage_notices for each in result.record.processes.values())
    assert not any(call.error for call in result.record.calls.values() if call.is_listing)


@pytest.mark.parametrize("seconds", [0.8, 1.1])
@pytest.mark.slow
def test_an_agent_that_returns_to_a_restarted_router_gets_no_notice(build, seconds):
    """The router has restored a session that has moved, and its peer stops after these seconds."""
    with opened(build, 1, dataclasses.replace(SMALL, routers=2)) as (site, agents):
        site.start()
        subscribers = []
        for _ in range(10):  # their heartbeats spread over a second
            subscribers.append(agents.guest("subscriber", R1, R2, capability="a/news").opened())
            agents.clock.let_pass(0.1)
        agents.clock.let_pass(3)
        with site.faults.stop(1):
            agents.clock.let_pass(5)
        agents.clock.let_pass(seconds)
        site.faults.stop(2).undo()
        agents.clock.let_pass(6)
        assert not any(each.recorded.outage_notices for each in subscribers)


def test_seeds_draw_the_length_of_a_partition_and_what_happens_in_it():
    lengths, during = [], set()
    for seed in range(100):
        steps = steps_of(partitions.drawn(1, SMALL, random.Random(seed)))
        cut, repair = (step.at for step in steps if step.action in ("cut", "repair"))
        lengths.append(repair - cut)
        during |= {step.action for step in steps if cut < step.at < repair}
    assert 0.49 < min(lengths) < 0.6 and max(lengths) > 30
    assert during == {"subscribe", "publish", "gather", "close", "stop", "crash", "reboot", "start",
                      "replace"}
