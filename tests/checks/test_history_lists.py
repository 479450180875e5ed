# SPDX-License-Identifier: BSD-3-Clause
"""The rules about provider lists and routine operations, on made-up records."""
import pytest

from history.agents import ROSTER
from history.record import Record
from history.report import Report

from .test_history_rules import PUBLISHER, SUBSCRIBER, Story

PROVIDERS = ("py-shared", "c-list", "py-list")
STARTED = "notice ready: 2 ports, 1 workers, 0 agents, 0 routes"
FAILED = "warning router r2 (10.9.0.2) has failed: it crashed, or cannot be reached"
LEFT = "notice router r2 (10.9.0.2) has left the cluster"
ALIVE = "notice router r2 (10.9.0.2) is alive"


def listed(*names, mark=""):
    return " ".join(("listed", *(ROSTER.id_of(name)[-12:] + mark for name in names)))


def listing(story, outcome, *arrivals, kind="providers", seconds=0.5):
    story.call(25.0, outcome, *arrivals, sender="c-nat", kind=kind, to="a/work", seconds=seconds)
    return story.found()


@pytest.mark.parametrize("kind", ["providers", "gather"])
def test_a_list_covers_every_provider(kind):
    story = Story()
    assert listing(story, listed(*PROVIDERS), kind=kind) == []
    assert listing(story, listed(*PROVIDERS[1:]), kind=kind) == ["short list"]
    assert Report(story.record, []).lists_coverage().endswith("2 had to cover 6 providers")


@pytest.mark.parametrize("kind", ["providers", "gather"])
def test_a_list_names_no_subscriber(kind):
    assert listing(Story(), listed(*PROVIDERS, "py-spare"), kind=kind) == ["misrouted"]


@pytest.mark.parametrize("lines, is_due", [
    ([(24.1, "open")], False), ([(23.9, "open")], True),
    ([(25.4, "killed")], False), ([(25.6, "killed")], True),
    ([(25.4, "closing")], False), ([(25.4, "state", "draining")], False),
    ([(22.0, "state", "lost"), (24.1, "state", "registered")], False),
    ([(22.0, "state", "lost"), (23.9, "state", "registered")], True)])
def test_a_provider_counts_if_it_ran_throughout_and_registered_a_second_before(lines, is_due):
    story = Story()
    for line in lines:
        story.record.add_line("py-list.0", *line)
    assert listing(story, listed(*PROVIDERS[:2])) == ["short list"] * is_due


@pytest.mark.parametrize("lines, is_due", [
    ([(24.0, FAILED)], False), ([(24.0, LEFT)], False), ([(26.0, FAILED)], True),
    ([(22.0, FAILED), (24.0, ALIVE)], True),
    ([(30.0, f"{LEFT} (repeated 1 time in 10 s)")], False),
    ([(22.0, STARTED)], False), ([(22.0, STARTED), (23.0, ALIVE)], True),
    ([(19.0, STARTED)], True)])
def test_a_provider_counts_until_its_router_is_declared_failed(lines, is_due):
    story = Story("kill r2")
    for line in lines:
        story.record.add_log_line("r1", *line)
    assert listing(story, listed(*PROVIDERS[:2])) == ["short list"] * is_due


def test_the_verdicts_of_a_kept_run_come_from_its_logs(tmp_path):
    (tmp_path / "run.events").write_text("1.0000 run [1, 60.0]\n")
    (tmp_path / "r1.log").write_text(f"1970-01-01T00:01:24.000Z {FAILED}\n")
    assert Record(tmp_path).read_all().memberships == {"r1": [(24.0, "r2", False, 0.0)]}


def test_gather_reaches_each_provider_once():
    story, arrivals = Story(), [(f"{name}.0", 25.1) for name in PROVIDERS]
    assert listing(story, listed(*PROVIDERS), *arrivals, kind="gather") == []
    assert listing(story, listed(*PROVIDERS), *arrivals, arrivals[0], kind="gather") == ["twice"]


@pytest.mark.parametrize("fault, expected", [
    ("none", ["unavailable"]), ("stop r2", ["unavailable"]), ("kill r2", ["unavailable"]),
    ("fabric r1 cut", []), ("power cut of routers", [])])
@pytest.mark.parametrize("outcome", ["undelivered Incomplete()", listed(*PROVIDERS, mark="?")])
def test_a_listing_fails_only_if_routers_cannot_decide(fault, outcome, expected):
    assert listing(Story(fault), outcome, kind="gather", seconds=8.0) == expected


@pytest.mark.parametrize("error, expected", [
    ("unknown capability", ["denied"]), ("NoProvider('a/work')", ["denied"]), ("Incomplete()", [])])
def test_a_name_with_a_live_provider_is_not_denied(error, expected):
    story = Story()
    story.record.processes["c-nat.0"].may_fail = True
    assert listing(story, f"undelivered {error}", kind="request") == expected


@pytest.mark.parametrize("fault, expected", [
    ("stop r2", ["false notice"]), ("replace r1", ["false notice"]), ("kill r2", []),
    ("stop r1 + stop r2", [])])
def test_a_routine_operation_explains_no_outage_notice(fault, expected):
    story = Story(fault)
    story.record.add_line(SUBSCRIBER, 26.0, "warned")
    assert story.found() == expected


@pytest.mark.parametrize("closing, is_warned, expected", [
    (24.0, False, ["silent loss"]), (24.0, True, []), (22.1, False, [])])
def test_a_subscriber_that_closes_after_a_flush_is_told_of_its_loss(closing, is_warned, expected):
    story = Story()
    story.publish(21.0)
    story.record.add_line(PUBLISHER, 22.0, "flushed", "1")
    for word in ("closing", *["warned"] * is_warned, "killed"):
        story.record.add_line(SUBSCRIBER, closing, word)
    assert story.found() == expected
