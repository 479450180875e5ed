# SPDX-License-Identifier: BSD-3-Clause
"""Each rule of the history check finds a planted violation, and accepts the cases that the contract
allows. The records are made up; no router runs."""
import itertools
import pathlib
import subprocess
import sys

import pytest

from history.agents import AGENTS, NAMES, PINGED_PAIRS, ROSTER
from history.faults import KINDS
from history.record import Record, Span
from history.report import SHOWN_OF_A_RULE, Report, judge
from history.run import KEPT, UNDECIDED, VIOLATED, check
from history.schedule import FIRST, plan_of, plans_of
from history.ways import has_way

RUN = pathlib.Path(__file__).resolve().parents[1] / "history/run.py"
FAULT, REPAIR, END = 20.0, 40.0, 130.0
PAIR = ("py-shared", "c-list")
PUBLISHER, SUBSCRIBER = "c-shared.0", "c-list.0"
OTHER_SUBSCRIBERS = ("py-shared", "py-list", "py-spare", "c-shared-nat")


class Story:
    """A run with one fault, in which all is well until a test changes that."""

    def __init__(self, fault="kill r2"):
        self.record = Record(pathlib.Path("none"))
        self.numbers = itertools.count()
        for name in NAMES:
            self.start(f"{name}.0", 0.0)
        for pair in PINGED_PAIRS:
            self.record.pings[pair].extend(tick / 10 for tick in range(int(END * 10) + 1))
        self.record.end = END
        self.record.add_event(FAULT, "round", 1, fault)
        self.record.add_event(REPAIR, "repaired")
        self.health(1.0)
        self.call(2.0, "ok", ("c-list.0", 2.1))

    def start(self, process, at):
        self.record.add_line(process, at, "opening")
        self.record.add_line(process, at, "open")

    def restart(self, name, at):
        self.record.add_line(f"{name}.0", at, "killed")
        self.start(f"{name}.1", at)

    def call(self, at, outcome, *arrivals, sender="py-shared", kind="send", to="c-list",
             conversation=0, seconds=0.5, state="intact", retries=""):
        label = f"{sender}.0:{kind}:{to}:{conversation}:{next(self.numbers)}:100"
        self.record.add_line(f"{sender}.0", at, "call", f"{label} 8 {retries}")
        if outcome:
            self.record.add_line(f"{sender}.0", at + seconds, "done", f"{label} {outcome}")
        for process, when in arrivals:
            self.record.add_line(process, when, "got", f"{label} {state}")

    def publish(self, at, *arrivals, sender="c-shared"):
        """SUBSCRIBER gets the message at these times, and each other subscriber once."""
        self.call(at, "sent", *((f"{name}.0", at) for name in OTHER_SUBSCRIBERS),
                  *((SUBSCRIBER, when) for when in arrivals), sender=sender, kind="all",
                  to="a/work", seconds=0.0)

    def silence(self, begin, end):
        pings = self.record.pings[PAIR]
        del pings[round(begin * 10) + 1:round(end * 10)]

    def health(self, at, **problems):
        self.record.add_event(at + 0.1, "health", at, "r1", problems)

    def stall(self, begin, end):
        self.record.add_event(end, "stall", begin)

    def found(self, goals=True):
        return sorted(found.rule + "?" * found.stalled for found in judge(self.record, goals))


@pytest.fixture(name="story")
def story_with_a_killed_router():
    return Story()


def test_a_good_record_has_no_violation(story):
    assert story.found() == []


def test_an_empty_record_is_a_violation():
    assert [found.rule for found in judge(Record(pathlib.Path("none")), True)] == ["empty"]


def test_an_acknowledged_message_must_arrive_once(story):
    story.call(21.0, "ok")
    story.call(22.0, "ok", ("c-list.0", 22.1), ("c-list.0", 22.2))
    assert story.found() == ["lost", "twice"]


def test_a_request_gets_no_more_retries_than_its_caller_allows(story):
    story.restart("c-list", 21.2)
    arrivals = ("c-list.0", 21.1), ("c-list.1", 21.3)
    story.call(21.0, "ok", *arrivals, kind="request", retries="1")
    assert story.found() == []
    story.call(21.0, "ok", *arrivals, kind="request", retries="0")
    assert story.found() == ["twice"]


@pytest.mark.parametrize("kind, found", [
    ("request", ["twice"]), ("plain-send", ["twice"]), ("send", []), ("bare-send", [])])
def test_by_default_a_message_reaches_no_second_process(story, kind, found):
    story.restart("c-list", 21.2)
    story.call(21.0, "ok", ("c-list.0", 21.1), ("c-list.1", 21.3), kind=kind)
    assert story.found() == found


@pytest.mark.parametrize("lines, found", [
    ([], ["lost"]), ([(68.0, "done", "LABEL unsure")], ["timeout"]), ([(70.0, "killed")], []),
    ([(62.0, "closing"), (62.0, "unread", "0"), (62.0, "killed")], ["lost"])])
def test_the_loss_of_a_plain_send_must_be_reported(story, lines, found):
    story.call(60.0, "accepted", kind="plain-send", seconds=0.0)
    for at, word, *rest in lines:
        story.record.add_line("py-shared.0", at, word,
                              "".join(rest).replace("LABEL", [*story.record.calls][-1]))
    assert story.found() == found


@pytest.mark.parametrize("reads_at_once, found", [(False, []), (True, ["lost"])])
def test_a_receiver_that_crashes_may_lose_what_it_holds(story, reads_at_once, found):
    story.record.processes["c-list.0"].reads_at_once = reads_at_once
    story.call(60.0, "accepted", kind="plain-send", seconds=0.0)
    story.restart("c-list", 60.5)
    story.record.processes["c-list.1"].reads_at_once = True
    assert story.found() == found


@pytest.mark.parametrize("unread, found", [("2", []), ("1", ["lost"]), ("0", ["lost", "lost"])])
def test_a_receiver_that_closes_must_count_what_it_holds(story, unread, found):
    story.call(60.0, "accepted", kind="plain-send", seconds=0.0)
    story.call(60.0, "ok", seconds=0.1)
    for line in (("closing",), ("unread", unread), ("killed",)):
        story.record.add_line("c-list.0", 60.5, *line)
    assert story.found() == found


@pytest.mark.parametrize("unread, found", [("1", []), ("0", ["gave up"])])
def test_a_message_of_a_failed_flush_may_be_among_the_unread(story, unread, found):
    story.call(60.0, "unsure", kind="plain-send", to="a/work")
    for line in (("closing",), ("unread", unread), ("killed",)):
        story.record.add_line("c-list.0", 60.7, *line)
    assert story.found() == found


@pytest.mark.parametrize("receiver, found", [("c-list.0", []), ("c-shared-nat.0", ["misrouted"])])
@pytest.mark.parametrize("kind", ["request", "plain-send", "bare-send"])
def test_a_subscriber_is_no_provider(story, kind, receiver, found):
    story.call(60.0, "ok", (receiver, 60.1), kind=kind, to="a/work")
    assert story.found() == found


@pytest.mark.parametrize("retries, seconds, found", [
    ("2 if-silent", 2.5, []), ("2 if-silent", 1.5, ["twice"]), ("2", 2.5, ["twice"])])
def test_a_caller_may_allow_a_retry_after_silence(story, retries, seconds, found):
    story.call(21.0, "ok", ("c-list.0", 21.1), ("py-list.0", 20.9 + seconds), kind="request",
               to="a/work", seconds=seconds, retries=retries)
    assert story.found() == found


@pytest.mark.parametrize("retries, crash, found", [
    ("0", 60.2, []), ("1", 60.2, ["gave up"]), ("0", 61.0, ["gave up"])])
def test_a_request_may_fail_once_crashes_have_used_up_its_retries(story, retries, crash, found):
    story.restart("c-list", crash)
    story.call(60.0, "failed", ("c-list.0", 60.1), kind="request", to="a/work", retries=retries)
    assert story.found() == found


@pytest.mark.parametrize("outcome, arrivals, found", [
    ("failed", [], []), ("undelivered", [], ["gave up"]),
    ("failed", [("py-list.0", 60.1)], ["gave up"])])
def test_a_crash_fails_only_the_calls_that_it_may_have_taken(story, outcome, arrivals, found):
    story.restart("c-list", 60.2)
    story.call(60.0, outcome, *arrivals, kind="request", to="a/work")
    assert story.found() == found


@pytest.mark.parametrize("lines, found", [
    (["ready: 2 ports"], []), (["store: 0 agents loaded", "ready: 2 ports"], ["gave up"]),
    (["store: 7 agents loaded", "ready: 2 ports"], ["gave up"]),
    (["0 agents are still registered from the last run", "ready: 2 ports"], ["gave up"]),
    (["a new process is taking over: stopping immediately", "ready: 2 ports"], ["gave up"]),
    (["1 agents are still registered from the last run", "ready: 2 ports", "ready: 2 ports"], [])])
def test_a_search_may_fail_only_after_a_start_without_sessions(story, monkeypatch, lines, found):
    log = [("r2", 0.0, " ready: 2 ports"), *(("r2", 60.1, f" {line}") for line in lines)]
    monkeypatch.setattr(story.record, "log_lines", lambda: iter(log))
    story.call(60.0, "failed the router may not know all providers; the message may have arrived",
               kind="request", to="a/work")
    assert story.found() == found


@pytest.mark.parametrize("closes, starts, retries, found", [
    (55.0, 59.5, "", []), (55.0, 59.5, "2", ["gave up"]), (55.0, 57.0, "", ["gave up"]),
    (10.0, 59.5, "", ["gave up"])])
def test_a_restored_session_may_fail_a_call(story, monkeypatch, closes, starts, retries, found):
    monkeypatch.setattr(story.record, "log_lines", lambda: iter([("r2", starts, " ready: ")]))
    story.record.add_line("c-list.0", closes, "closing")
    story.restart("c-list", closes)
    story.call(60.0, "failed", kind="request", to="a/work", retries=retries)
    assert story.found() == found


@pytest.mark.parametrize("fault, found", [("5% loss", []), ("reload", ["gave up"])])
def test_only_a_fault_may_lose_the_acks_of_a_receiver_that_closes(fault, found):
    story = Story(fault)
    story.record.add_line("c-list.0", 21.2, "closing")
    story.restart("c-list", 21.3)
    story.call(21.0, "failed", ("c-list.0", 21.1), kind="plain-send", to="a/work")
    assert story.found() == found


def test_a_subscriber_must_not_get_a_message_twice(story):
    story.publish(21.0, 21.1, 21.2)
    assert story.found() == ["twice"]


def test_published_messages_keep_their_order(story):
    story.publish(21.0, 21.1)
    story.publish(21.0, 21.1)
    story.record.processes[SUBSCRIBER].received.reverse()
    assert story.found() == ["order"]


@pytest.mark.parametrize("lines, expected", [
    ([], ["silent loss"]),
    ([(SUBSCRIBER, 25.0, "missed", "1")], []),
    ([(SUBSCRIBER, 20.0, "missed", "1")], ["silent loss"]),
    ([(SUBSCRIBER, 25.0, "missed", "2")], ["false notice"]),
    ([(SUBSCRIBER, 25.0, "killed")], []),
    ([(SUBSCRIBER, 35.0, "killed")], ["silent loss"]),
    ([(SUBSCRIBER, 20.5, "open")], []),
    ([(PUBLISHER, 25.0, "killed")], []),
    ([(SUBSCRIBER, 26.0, "warned")], []),
    ([(SUBSCRIBER, 20.5, "warned")], ["silent loss"]),
    ([(PUBLISHER, 25.0, "flushed", "4"), (PUBLISHER, 25.0, "killed")], ["silent loss"]),
    ([(PUBLISHER, 25.0, "flushed", "4 no answer")], ["false failure"])])
def test_a_failover_loses_no_published_message_silently(story, lines, expected):
    story.publish(21.0)
    for line in lines:
        story.record.add_line(*line)
    assert story.found() == story.found(goals=False) == expected


@pytest.mark.parametrize("results, expected", [(["1 no answer"], []),
                                               (["1", "1 no answer"], ["silent loss"])])
def test_the_first_flush_in_an_outage_must_report_the_loss(results, expected):
    story = Story("power cut of routers")
    story.publish(21.0)
    for at, result in enumerate(results, 22):
        story.record.add_line(PUBLISHER, at, "flushed", result)
    assert story.found() == expected


@pytest.mark.parametrize("total, expected", [("1", ["silent loss"]), ("2", [])])
def test_a_late_message_leaves_the_notice_about_another_publisher(story, total, expected):
    story.publish(20.0, 20.1)
    story.publish(21.0)
    story.record.add_line(SUBSCRIBER, 22.0, "missed", "1")
    story.publish(23.0, sender="c-nat")
    story.record.add_line(SUBSCRIBER, 24.0, "missed", total)
    story.publish(25.0, 25.1)
    story.record.add_line(SUBSCRIBER, 25.1, "gap", f"{[*story.record.calls][-1]} 1")
    assert story.found() == expected


@pytest.mark.parametrize("at", [20.5, 21.5])
def test_the_message_of_a_killed_publisher_needs_no_notice(story, at):
    story.publish(at)
    story.record.add_line(PUBLISHER, 22.0, "killed")
    story.publish(21.0, sender="c-nat")
    story.record.add_line(SUBSCRIBER, 24.0, "missed", "1")
    assert story.found() == []


def test_a_successful_close_in_an_outage_excuses_no_loss():
    story = Story("power cut of routers")
    story.publish(21.0)
    story.record.add_line(PUBLISHER, 26.0, "flushed", "5")
    story.record.add_line(PUBLISHER, 26.0, "killed")
    assert story.found() == ["silent loss"]


def test_an_outage_notice_needs_a_fault():
    story = Story("none")
    story.record.add_line(SUBSCRIBER, 26.0, "warned")
    assert story.found() == ["false notice"]


def test_a_notice_covers_only_the_messages_of_one_publisher(story):
    story.publish(20.0, 20.1)
    story.publish(21.0)
    story.publish(22.0, 22.1)
    story.record.add_line(SUBSCRIBER, 22.1, "missed", "1")
    assert story.found() == ["silent loss"]
    story.record.add_line(SUBSCRIBER, 22.1, "gap", f"{[*story.record.calls][-1]} 1")
    assert story.found() == []
    story.publish(21.0, sender="c-nat")
    story.publish(END - 1.0, sender="py-nat")
    assert story.found() == ["silent loss"]
    assert Report(story.record, []).pubsub_coverage() == (
        "pub/sub: checked 24 of 25 copies (96.00%); delivered 22, subscriber notified 1, "
        "lost silently 1, either end exited 1")


def test_a_provider_with_connectivity_must_deregister_however_long_it_takes(story):
    story.record.add_line("c-list.0", 20.5, "closing")
    story.record.add_line("c-list.0", 22.0, "killed")
    story.call(21.0, "failed", kind="request", to="a/work", seconds=8.0)
    assert story.found() == ["timeout"]


@pytest.mark.parametrize("words, expected", [(["closing", "killed"], ["timeout"]),
                                             (["vanished", "killed"], [])])
def test_only_a_silent_provider_excuses_a_timeout(story, words, expected):
    for word in words:
        story.record.add_line("c-list.0", 22.0, word)
    story.call(21.0, "failed", kind="request", to="a/work", seconds=8.0)
    assert story.found() == expected


def test_a_receiver_that_restarts_may_lose_or_repeat_a_message_but_not_an_answered_request(story):
    story.restart("c-list", 22.0)
    story.call(21.0, "ok")
    story.call(21.0, "ok", ("c-list.0", 21.9), ("c-list.1", 22.3), seconds=1.5)
    assert story.found() == []
    story.call(21.0, "ok", kind="request")
    assert story.found() == ["lost"]


def test_one_provider_begins_a_request(story):
    story.call(21.0, "ok", ("c-list.0", 21.1), ("py-list.0", 21.2), sender="c-shared",
               kind="request", to="a/work")
    assert story.found() == ["twice"]


@pytest.mark.parametrize("conversation, expected", [(7, ["order"]), (0, [])])
def test_a_conversation_keeps_its_order(story, conversation, expected):
    story.call(21.0, "ok", ("c-list.0", 21.4), conversation=conversation)
    story.call(21.1, "ok", ("c-list.0", 21.3), conversation=conversation)
    assert story.found() == expected


@pytest.mark.parametrize("restarts, expected", [(False, ["strayed"]), (True, [])])
def test_a_conversation_keeps_a_living_provider(story, restarts, expected):
    if restarts:
        story.restart("c-list", 22.0)
    for at, provider in ((21.0, "c-list.0"), (23.0, "py-list.0")):
        story.call(at, "ok", (provider, at + 0.1), kind="request", to="a/work", conversation=1)
    assert story.found() == expected


def test_data_arrive_unchanged_and_forbidden_ones_never(story):
    story.call(21.0, "ok", ("c-list.0", 21.1), state="damaged")
    story.call(22.0, "damaged", ("c-list.0", 22.1), kind="stream")
    story.call(23.0, "undelivered", kind="forbidden")
    story.call(24.0, "ok", ("c-list.0", 24.1), kind="forbidden")
    story.call(25.0, "unsure", kind="forbidden-send")
    story.call(26.0, "unsure", ("c-list.0", 26.1), kind="forbidden-send")
    assert story.found() == ["damaged", "damaged", "leaked", "leaked"]


@pytest.mark.parametrize("seconds, expected", [(9, []), (11, ["deaf"])])
def test_a_stream_does_not_stand_still(story, seconds, expected):
    story.call(21.0, "ok", ("c-list.0", 21.1), kind="stream")
    story.record.add_line("py-shared.0", 33.0, "paused", f"{[*story.record.calls][-1]} {seconds}")
    assert story.found() == expected


def test_an_access_rule_refuses_one_direction(story):
    story.call(21.0, "undelivered", sender="c-nat", to="py-nat")
    story.call(22.0, "ok", ("c-nat.0", 22.1), sender="py-nat", to="c-nat")
    assert story.found() == []
    story.call(23.0, "ok", ("py-nat.0", 23.1), sender="c-nat", to="py-nat")
    story.call(24.0, "undelivered", sender="py-nat", to="c-nat")
    assert story.found() == ["gave up", "intruded"]


def test_the_access_rules_let_all_pings_and_calls_to_providers_pass():
    providers = [name for name in NAMES if AGENTS[name].capability]
    for sender, receiver in (*PINGED_PAIRS, *itertools.product(NAMES, providers)):
        assert ROSTER.accepts(AGENTS[receiver], AGENTS[sender]), (sender, receiver)


@pytest.mark.parametrize("fault, expected", [("none", ["untold"] * 2), ("kill r2", [])])
def test_a_refusal_comes_before_the_timeout(fault, expected):
    story = Story(fault)
    for seconds in (0.5, 8.0):
        story.call(21.0, "failed", kind="forbidden", seconds=seconds)
        story.call(22.0, "failed", sender="c-nat", to="py-nat", seconds=seconds)
    assert story.found() == expected


@pytest.mark.parametrize("outcome, expected", [("undelivered", ["untrue"]), ("failed", [])])
def test_not_delivered_is_never_said_of_a_delivered_message(outcome, expected):
    story = Story("power cut of routers")
    story.call(21.0, outcome, ("c-list.0", 21.1), seconds=8.0)
    assert story.found() == expected


@pytest.mark.parametrize("fault, seconds, expected", [
    ("kill r2", 8.0, ["timeout"]), ("power cut of routers", 8.0, []),
    ("power cut of routers", 0.2, ["gave up"]), ("mgmt r1 cut + kill r2", 0.2, ["gave up"]),
    ("r3 lacks a secret", 0.2, []), ("r3 lacks a secret", 8.0, ["timeout"])])
def test_a_call_to_a_living_agent_fails_only_late_and_without_a_way(fault, seconds, expected):
    story = Story(fault)
    story.call(21.0, "undelivered", seconds=seconds)
    assert story.found() == expected


@pytest.mark.parametrize("at, expected", [(13.0, ["timeout"]), (15.0, [])])
def test_an_outage_excuses_a_timeout_only_if_it_took_a_quarter_of_the_call(at, expected):
    story = Story("power cut of routers")
    story.call(at, "undelivered", seconds=8.0)
    assert story.found() == expected


@pytest.mark.parametrize("to, begins, expected", [
    ("a/work", [22.5, 25.5], []), ("c-list", [22.5, 25.5], ["timeout"]),
    ("a/work", [22.5], ["timeout"]), ("a/work", [20.0, 27.0], ["timeout"])])
def test_only_a_router_that_keeps_rejoining_may_block_a_capability(story, to, begins, expected):
    story.record.absences += [Span(begin, begin + 1.0) for begin in begins]
    story.call(21.0, "failed", kind="request", to=to, seconds=8.0)
    assert story.found() == expected


def test_a_missing_secret_excuses_no_failure_between_other_tenants():
    story = Story("r3 lacks a secret")
    story.call(21.0, "undelivered", sender="py-nat", to="c-nat", seconds=0.2)
    assert story.found() == ["gave up"]


@pytest.mark.parametrize("seconds, expected", [(0.2, ["gave up"]), (8.0, [])])
def test_a_request_without_a_reply_lasts_until_its_timeout(story, seconds, expected):
    story.call(21.0, "failed", kind="stuck", seconds=seconds)
    assert story.found() == expected


def test_a_message_of_an_unsure_batch_must_have_arrived(story):
    story.call(21.0, "unsure", ("c-list.0", 21.1), sender="c-shared")
    story.call(21.0, "unsure", sender="c-shared")
    assert story.found() == ["gave up"]


def test_a_call_ends_by_its_timeout(story):
    story.call(21.0, "")
    story.call(22.0, "ok", ("c-list.0", 33.0), seconds=11.0)
    story.call(END - 5.0, "")
    assert story.found() == ["hung", "hung"]


@pytest.mark.parametrize("fault, name, is_open, expected", [
    ("pause r1", "py-nat", False, ["ended"]), ("r1 lacks a secret", "py-nat", True, ["ended"]),
    ("r1 lacks a secret", "c-nat", False, ["ended"]), ("r1 lacks a secret", "py-nat", False, [])])
def test_an_agent_may_end_only_if_its_one_router_refuses_to_open_it(fault, name, is_open, expected):
    story = Story(fault)
    story.record.add_line(f"{name}.0", 22.0, "killed")
    for word in ("opening", "open")[:1 + is_open]:
        story.record.add_line(f"{name}.1", 22.5, word)
    story.record.add_line(f"{name}.1", 23.0, "end", "refused")
    assert story.found() == expected


def test_a_router_must_not_end_or_lose_frames(story):
    story.record.add_event(END, "router", "r1 pool 0: 9 of 10 buffers available")
    assert story.found() == ["router"]


@pytest.mark.parametrize("fault, seconds, expected", [
    ("kill r2", 2.4, []), ("kill r2", 2.6, ["gap"]), ("fabric link r1-r3", 0.9, []),
    ("fabric link r1-r3", 1.1, ["gap"]), ("kill r2 + 5% loss", 4.0, []),
    ("power cut of routers", 4.0, [])])
def test_a_gap_after_one_fault_has_a_goal(fault, seconds, expected):
    story = Story(fault)
    story.silence(FAULT - 0.1, FAULT - 0.1 + seconds)
    assert (story.found(), story.found(goals=False)) == (expected, [])


@pytest.mark.parametrize("after, expected", [(2.4, []), (2.6, ["gap"])])
def test_a_gap_counts_from_the_return_of_a_way(after, expected):
    story = Story("power cut of routers")
    story.health(21.0, check="no answer")
    story.silence(FAULT, REPAIR + after)
    assert story.found() == expected


@pytest.mark.parametrize("before, after, expected", [
    (0.6, 2.4, []), (0.6, 2.6, ["gap"]), (2.6, 0.6, ["gap"])])
def test_a_gap_that_lasts_into_the_next_fault_counts_for_each(story, before, after, expected):
    story.record.add_event(REPAIR + 3, "round", 2, "kill r1")
    story.silence(REPAIR + 3 - before, REPAIR + 3 + after)
    assert story.found() == expected


def test_an_agent_must_not_stay_deaf_while_the_fault_lasts(story):
    story.health(21.0, path_down="r2")
    story.silence(FAULT, REPAIR)
    assert story.found(goals=False) == ["deaf"]


@pytest.mark.parametrize("stall, expected", [(0.4, ["gap"]), (0.6, ["gap?"])])
def test_a_stall_of_the_machine_leaves_a_gap_undecided_but_never_right(story, stall, expected):
    story.silence(FAULT, FAULT + 3.0)
    for _processor in range(2):
        story.stall(FAULT + 1.0, FAULT + 1.0 + stall)
    assert story.found() == expected


def test_no_stall_excuses_a_wrong_result():
    story = Story("none")
    for second in range(int(END)):
        story.stall(second, second + 0.9)
    story.call(21.0, "ok")
    story.call(21.0, "ok", ("c-list.0", 21.1), ("c-list.0", 21.2))
    story.call(21.0, "ok", ("c-list.0", 21.1), state="damaged")
    story.call(21.0, "ok", ("c-list.0", 21.1), kind="forbidden")
    story.call(21.0, "ok", ("py-nat.0", 21.1), sender="c-nat", to="py-nat")
    story.call(21.0, "undelivered", ("c-list.0", 21.1))
    story.publish(21.0)
    for at, arrival in ((22.0, 22.4), (22.1, 22.3)):
        story.call(at, "ok", ("c-list.0", arrival), conversation=7)
    for at, provider in ((24.0, "c-list.0"), (25.0, "py-list.0")):
        story.call(at, "ok", (provider, at + 0.1), kind="request", to="a/work", conversation=1)
    story.record.add_event(26.0, "echo", 21.0, "a/link", "damaged", "")
    story.record.add_line("c-nat.0", 50.0, "end", "taken")
    story.record.add_event(END, "router", "r1 ended with status -6")
    assert story.found() == ["damaged", "damaged", "ended", "gave up", "intruded", "leaked",
                             "lost", "order", "router", "silent loss", "strayed", "twice", "untrue"]


@pytest.mark.parametrize("stall, expected", [
    ((22.0, 24.0), ["unread?"]), ((22.0, 23.0), ["lost"]), ((25.0, 30.0), ["lost"])],
    ids=["no time to read", "time to read", "after the end"])
def test_a_stall_excuses_only_the_late_reading_of_a_receiver_that_ends(story, stall, expected):
    story.call(21.0, "ok")
    story.restart("c-list", 25.0)
    story.stall(*stall)
    assert story.found() == expected


@pytest.mark.parametrize("seconds, expected", [(1.9, ["left out"]), (2.0, [])])
def test_only_a_provider_that_can_be_left_behind_may_miss_a_message_to_all(seconds, expected):
    story = Story("none")
    story.publish(21.0)
    story.record.add_line(SUBSCRIBER, 25.0, "missed", "1")
    story.stall(21.0, 21.0 + seconds)
    assert story.found() == expected


@pytest.mark.parametrize("fault, expected", [
    ("5% loss", ["left out"]), ("edge MTU 1300 on the way", ["left out"]), ("kill r1", [])])
def test_only_an_outage_explains_a_counted_loss(fault, expected):
    story = Story(fault)
    story.publish(21.0)
    story.record.add_line(SUBSCRIBER, 25.0, "missed", "1")
    assert story.found() == expected


@pytest.mark.parametrize("until, expected", [(20.5, ["left out"]), (22.0, [])])
@pytest.mark.parametrize("cause", ["drain", "refusal"])
def test_a_drain_or_a_refusal_explains_only_the_losses_of_its_time(cause, until, expected):
    story = Story("5% loss")
    story.publish(21.0)
    story.record.add_line(SUBSCRIBER, 25.0, "missed", "1")
    subscriber = story.record.process_named(SUBSCRIBER)
    if cause == "drain":
        subscriber.drains.append(Span(20.0, until))
    else:
        subscriber.states += [(20.0, "lost: unauthorised"), (until, "registered")]
    assert story.found() == expected


@pytest.mark.parametrize("seconds, expected", [(0.1, ["timeout", "untold"]),
                                               (2.1, ["timeout?", "untold?"])])
def test_a_short_stall_excuses_no_timeout(seconds, expected):
    story = Story("none")
    for kind in ("send", "forbidden"):
        story.call(21.0, "failed", kind=kind, seconds=8.0)
    story.stall(22.0, 22.0 + seconds)
    assert story.found() == expected


@pytest.mark.parametrize("codes, expected", [
    (["path_down", "overloaded"], ["false alarm?"]), (["secrets_differ"], ["false alarm"]),
    (["path_down", "table_full"], ["false alarm"])])
def test_a_stall_excuses_only_the_findings_of_a_late_router(codes, expected):
    story = Story("none")
    story.stall(21.0, 22.0)
    story.health(22.0, **dict.fromkeys(codes, "text"))
    assert story.found() == expected


@pytest.mark.parametrize("goals, is_lost, status", [
    (False, False, KEPT), (True, False, UNDECIDED), (False, True, VIOLATED)])
def test_each_excuse_is_one_line(story, tmp_path, monkeypatch, capsys, goals, is_lost, status):
    story.record.folder = tmp_path
    monkeypatch.setattr("history.run.Record", lambda _: story.record)
    for _ in range(SHOWN_OF_A_RULE + 2):
        story.call(21.0, "failed first\nsecond", seconds=8.0)
    story.stall(22.0, 25.0)
    if is_lost:
        story.call(30.0, "ok")
    assert check(tmp_path, goals) == status
    excuses = [line for line in capsys.readouterr().out.splitlines()
               if line.startswith("excused: ")]
    assert len(excuses) == SHOWN_OF_A_RULE + 2
    assert all("round 1, timeout" in line and line.endswith("first second") for line in excuses)


@pytest.mark.parametrize("at, code, expected", [
    (24.0, "path_down", []), (19.0, "path_down", ["false alarm", "unnoticed"]),
    (27.0, "path_down", ["unnoticed"]), (24.0, "overloaded", ["unnoticed"])])
def test_a_check_is_red_within_the_first_seconds_of_an_outage(story, at, code, expected):
    story.record.add_event(1.0, "round", 0, "none")
    story.record.rounds.sort(key=lambda played: played.begin)
    story.silence(FAULT, FAULT + 8.0)
    story.health(at, **{code: "text"})
    assert story.found(goals=False) == expected


@pytest.mark.parametrize("fault, at, code, expected", [
    ("none", 21.0, "alone", ["false alarm"]), ("none", 21.0, "overloaded", ["false alarm"]),
    ("kill r2", 60.0, "alone", []), ("kill r2", 71.0, "alone", ["false alarm"]),
    ("kill r2", 100.0, "overloaded", []), ("kill r2", 120.0, "overloaded", ["false alarm"])])
def test_no_check_warns_without_a_fault(fault, at, code, expected):
    story = Story(fault)
    story.health(at, **{code: "text"})
    assert story.found() == expected


@pytest.mark.parametrize("fault, without", [
    ("kill r1", set()), ("fabric link r1-r3", set()), ("r1 starts without mgmt", set()),
    ("kill r1 + kill r2", set()), ("fabric r1 cut + edge r3 cut", set()),
    ("mgmt r1 cut + NAT rebinding", set()), ("power cut of routers", set(NAMES)),
    ("fabric r1 cut + kill r2", set(NAMES)), ("fabric link r1-r3 + kill r2", set(NAMES)),
    ("mgmt r1 cut + stop r2", set()),
    ("r3 lacks a secret", set()),
    ("r1 lacks a secret + edge r1 cut", {"py-shared", "c-shared", "c-shared-nat"})])
def test_the_model_knows_which_agents_have_no_working_way(fault, without):
    damages = [kind.damage for kind in plan_of(fault, 1, 1).kinds]
    assert {name for name, agent in AGENTS.items() if not has_way(agent, damages)} == without


def test_a_seed_gives_the_same_rounds_with_all_faults_and_with_pairs():
    one, again, other = (list(itertools.islice(plans_of(seed), 120)) for seed in (1, 1, 2))
    assert one == again != other
    assert {plan.name for plan in itertools.islice(plans_of(1, rack=True), 120)} >= {*KINDS, *FIRST}
    assert {*KINDS} - {plan.name for plan in one} == {
        name for name, kind in KINDS.items() if kind.only_in_rack}
    assert sum(len(plan.kinds) == 2 for plan in one) > 25
    assert all(plan == plan_of(plan.name, plan.number, 1) for plan in one)
    with pytest.raises(ValueError, match="cannot be combined"):
        plan_of("kill r1 + pause r1", 1, 1)


def test_a_span_without_others_has_the_rest():
    assert Span(0, 9).without([Span(5, 6), Span(-1, 1), Span(4, 7)]) == [(1, 4), (7, 9)]


def test_the_report_has_what_is_needed_to_trace_a_violation(story, tmp_path):
    story.record.folder, story.record.seed, story.record.clock_offset = tmp_path, 5, 3600.0
    (tmp_path / "r1.log").write_text("1970-01-01T01:00:05.000Z notice long before\n"
                                     "1970-01-01T01:00:20.700Z warning r2 has not answered\n")
    story.silence(FAULT, FAULT + 3.0)
    story.restart("c-spare", 21.2)
    story.call(21.0, "failed", to="c-spare")
    story.record.add_event(FAULT + 2.0, "echo", FAULT, "a/link", "ok", "")
    report = Report(story.record, judge(story.record, True))
    assert [line.strip() for line in report.details()] == [
        "seed 5, round 1: kill r2; repaired at +20.00 s",
        "gap: +0.00 to +3.00 s, py-shared -> c-list: no ping passed for 3.00 s, and the goal is "
        "2.5 s",
        "+0.70 r1 warning r2 has not answered",
        "again: tests/history/run.py --seed 5 --round 1 --fault 'kill r2'"]
    assert "| kill r2 | 3.00 | 2.00 | 1 | 1 gap |" in report.faults_table()
    assert "where a working way exists, s | 3.00 | 2.5 |" in report.goals_table()


def test_a_kept_record_is_judged_again(tmp_path):
    (tmp_path / "run.events").write_text('1.0 round [1, "none"]\n2.0 repaired []\n')
    (tmp_path / "c-list.0.agent").write_text("0.5 opening\n0.6 open\nTraceback\n3.0 end taken\n")
    done = subprocess.run([sys.executable, "-B", RUN, "--check", tmp_path], capture_output=True,
                          text=True, check=False)
    assert done.returncode == 1 and "c-list.0 ended by itself: taken" in done.stdout
    assert "c-list.0 ended by itself" in (tmp_path / "violations.txt").read_text()


@pytest.mark.parametrize("fault, seconds, outcome, found", [
    ("kill r2", 3, "ok", []),
    ("kill r2", 11, "ok", ["deaf"]),
    ("kill r2", 3, "failed", ["reset"]),
    ("power cut of routers", 20, "failed", []),
    ("power cut of routers", 31, "ok", ["deaf"]),
    ("power cut of routers", 3, "damaged", ["damaged"]),
])
def test_a_stream_of_a_link_may_fail_only_without_a_way(fault, seconds, outcome, found):
    story = Story(fault)
    story.record.add_event(FAULT + seconds, "echo", FAULT, "a/link", outcome, "")
    assert story.found() == found
