# SPDX-License-Identifier: BSD-3-Clause
"""A C agent reports each message that it loses or drops, and a subscriber answers no request."""
import pytest

from frames import read_records
from harness import PEER
from lab.namespaces import wait_until
from testkit.c_programs import MockRouter, Scenario, program_of


@pytest.fixture(name="start")
def start_at_a_router(hosts, build):
    return lambda name: Scenario(
        *hosts.hosts["a"].command(program_of("defaults", build), name, hosts.addresses["a"], 0))


@pytest.mark.parametrize("name", [
    "each_call_reports_a_loss", "a_queued_message_never_hides_an_invalid_one",
    "close_tells_notify_of_unread_messages", "a_subscriber_gets_only_publications",
    "a_topic_is_a_name_or_a_pattern",
    pytest.param("a_slow_receiver_loses_nothing", marks=pytest.mark.slow)])
def test_through_a_router(start, hosts, name):
    with start(name) as scenario:
        while (line := scenario.process.stdout.readline()) == "changed\n":
            wait_until(lambda: hosts.router.command("show", "capabilities")["waiting"] == 0,
                       what="workers know the offers")
            scenario.go_on()
        assert line == "done\n" and scenario.process.wait() == 0


def test_without_a_callback_a_loss_goes_to_standard_error(start):
    with start("a_loss_goes_to_standard_error") as scenario:
        line = scenario.process.stdout.readline()
        assert line.startswith("posthaste: ") and "nobody" in line
        scenario.go_on()
        scenario.finish()


def test_without_a_callback_closing_prints_the_number_of_unread_messages(start):
    with start("close_prints_the_number_of_unread_messages") as scenario:
        scenario.expect("posthaste: the agent was closed with 20 acknowledged messages unread")
        scenario.finish()


@pytest.mark.slow
def test_a_silent_destination_blocks_no_other(build):
    arrived = {}

    def acknowledge_others(router, frame):
        if frame.destination != PEER:
            arrived[frame.ids] = read_records(frame).count(b"other")
            router.report(frame, by=frame.destination)

    with MockRouter(acknowledge_others) as router, Scenario(
            program_of("defaults", build), "a_silent_destination_blocks_no_other", "127.0.0.1",
            router.port) as scenario:
        scenario.expect("sent")
        wait_until(lambda: sum(arrived.copy().values()) == 600, what="the other messages arrive")
        scenario.go_on()
        scenario.finish()


@pytest.mark.slow
def test_the_report_of_a_receiver_without_acks_names_the_flag(build):
    with MockRouter() as router, Scenario(
            program_of("defaults", build), "close_with_a_message_in_flight", "127.0.0.1",
            router.port) as scenario:
        scenario.expect("posthaste: the agent was closed, and 1 of its messages was not "
                        "acknowledged: no answer; a receiver that sends no ACKs needs "
                        "PH_UNACKNOWLEDGED")
        scenario.finish()
