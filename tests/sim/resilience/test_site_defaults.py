# SPDX-License-Identifier: BSD-3-Clause
"""With default options a message is handled at most once, and its loss is reported.

The rules of the history check decide. The assertions show that each case has occurred."""
import dataclasses

import pytest

from history.rules_delivery import has_failed, lost, misrouted, twice, untrue
from history.rules_lists import denied, short_lists
from history.rules_pubsub import PubSub
from sim.sites.agents import Repeat, Traffic
from sim.sites.run import run
from sim.sites.scenario import Scenario

NAME = "a/jobs"
MIXED = Scenario(agents=10, listings=True, plain_sends=True, subscriptions=True)


@pytest.fixture(name="site")
def running_site(opened_site):
    return opened_site[0].start()


@pytest.fixture(name="agents")
def agents_of_the_site(opened_site, site):
    return opened_site[1]


def started(agents, *settings):
    guests = [agents.guest("guest", **each).opened() for each in settings]
    agents.clock.let_pass(1.5)
    return guests


def check(agents):
    record = agents.record
    record.end = agents.clock.now()
    found = [each for rule in (lost, twice, untrue, misrouted, short_lists, denied)
             for each in rule(record)] + PubSub(record).violations
    assert not [f"{each.rule}: {each.text}" for each in found]


@pytest.mark.parametrize("repeat, outcomes", [(Repeat.DEFAULT, {"ok", "failed"}),
                                              (Repeat.IF_GONE, {"ok"})])
def test_a_crash_repeats_only_the_requests_that_allow_it(agents, repeat, outcomes):
    doomed, _, caller = started(agents, *2 * [{"capability": NAME, "duration": 0.2}], {})
    caller.add(Traffic("request", (NAME,), 0.01, turns=200, repeat=repeat))
    agents.clock.let_pass(1.0)
    doomed.kill()
    agents.clock.let_pass(10.0)
    check(agents)
    assert {call.outcome for call in caller.calls} == outcomes


def test_plain_sends_survive_packet_loss(site, agents):
    receiver, _, sender = started(agents, *2 * [{"capability": NAME}], {})
    with site.faults.loss(5):
        sender.add(Traffic("plain-send", (NAME, receiver.name), 0.02, burst=5, turns=100))
        agents.clock.let_pass(20.0)
    check(agents)
    assert all(call.arrivals and call.outcome == "accepted" for call in sender.calls)


def test_plain_sends_whose_acks_die_with_the_receiver_go_nowhere_else(site, agents):
    doomed, _, sender = started(agents, {"capability": NAME, "host": 1}, {"capability": NAME}, {})
    with site.faults.drop('iifname "h1"'):
        sender.add(Traffic("plain-send", (NAME,), 0.01, turns=100))
        agents.clock.let_pass(0.3)
        doomed.kill()
    agents.clock.let_pass(20.0)
    check(agents)
    assert any(call.arrivals and call.outcome == "failed" for call in sender.calls)


def test_a_receiver_that_closes_counts_what_it_has_not_read(agents):
    receiver, sender = started(agents, {}, {})
    for kind in ("plain-send", "send"):
        sender.add(Traffic(kind, (receiver.name,), 0.02, turns=50))
    agents.close_with_backlog(receiver.name)
    agents.clock.let_pass(20.0)
    check(agents)
    assert receiver.recorded.unread == sum(
        not call.arrivals and not has_failed(call) for call in sender.calls) > 20


def test_a_subscriber_gets_publications_and_nothing_else(agents):
    subscriber, _, _, caller = started(
        agents, {"topic": NAME}, {"capability": NAME}, {"capability": NAME, "topic": NAME}, {})
    for kind in ("all", "request", "send", "plain-send", "bare-send", "providers", "gather"):
        caller.add(Traffic(kind, (NAME,), 0.05, turns=20))
    agents.clock.let_pass(15.0)
    check(agents)
    assert len(subscriber.recorded.received) == 20 and not any(map(has_failed, caller.calls))


@pytest.mark.parametrize("fault", [
    "agents close with a backlog", "busy replicas crash + 5% loss", "rolling deploy",
    "rolling deploy with handover", "rolling restart", "power cut of routers"])
@pytest.mark.parametrize("store", [True, False])
@pytest.mark.sampled
def test_the_rules_hold_for_all_kinds_of_call(build, fault, store):
    result = run(build, 1, [fault], scenario=dataclasses.replace(MIXED, store=store))
    result.check()
    assert any(each.received and not each.agent.capability
               for each in result.record.processes.values())
