# SPDX-License-Identifier: BSD-3-Clause
"""Bottlenecks, gates, absent subscribers and many topics. sites/faults/ has the rules."""
import pathlib

import pytest

from sim.sites.faults import absent_subscriber, bottlenecks, many_topics
from sim.sites.run import Result, opened, run
from sim.sites.scenario import Scenario

SITE = Scenario(agents=8, calls_per_second=5.0)


def play(build: pathlib.Path, *faults: str) -> Result:
    result = run(build, 1, faults, scenario=SITE)
    result.check()
    return result


@pytest.mark.parametrize("fault", [kind.name for kind in bottlenecks.kinds(SITE)])
def test_traffic_and_delay_return_to_normal(build: pathlib.Path, fault: str) -> None:
    processes = play(build, fault).record.processes.values()
    assert not any(process.missed for process in processes if process.agent.is_guest)


@pytest.mark.parametrize("fault", [kind.name for kind in absent_subscriber.kinds(SITE)])
def test_an_absent_subscriber_learns_of_its_loss(build: pathlib.Path, fault: str) -> None:
    play(build, fault)


def test_a_gate_restart_loses_nothing_silently(build: pathlib.Path) -> None:
    play(build, *3 * ["a gate restarts"])


def test_a_crashed_gate_client_is_gone_after_its_lease(build: pathlib.Path) -> None:
    play(build, "a gate client crashes")


def test_a_run_with_a_gate_is_deterministic(build: pathlib.Path) -> None:
    first, second = (run(build, 1, ["a gate restarts"], scenario=SITE) for _ in range(2))
    assert first.digest == second.digest


@pytest.mark.parametrize("topics, error_rate", [
    (10, 0), (3_000, None), pytest.param(15_000, None, marks=pytest.mark.slow)])
def test_topics_without_subscribers_do_not_delay_a_close(build: pathlib.Path, topics: int,
                                                         error_rate: int | None) -> None:
    with opened(build, 1, SITE) as (site, agents):
        for number in site.numbers:
            site.configure(number, {"port edge": {"error_rate": error_rate}})
        site.start()
        many_topics.publish(topics, site, agents)
    assert not agents.record.found
    assert [flush.error for each in agents.record.processes.values()
            for flush in each.flushes] == [""]


def test_all_strategies_and_priorities_survive_a_failover(build: pathlib.Path) -> None:
    play(build, "all strategies and priorities + kill r1")


def test_a_policy_refusal_is_not_recorded_as_a_flush(build: pathlib.Path) -> None:
    """A failed flush excuses the loss of the messages before it."""
    record = run(build, 1, ["none"], scenario=Scenario(agents=8, calls_per_second=50.0)).record
    assert any(call.kind == "forbidden-send" and call.error for call in record.calls.values())
    assert not any(process.flushes for process in record.processes.values())
