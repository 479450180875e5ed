# SPDX-License-Identifier: BSD-3-Clause
"""A C provider has slots and hands its work over, and a C caller learns how far a request is."""
import pytest

from lab.timing import HANG_SECONDS
from testkit.c_programs import Scenario, program_of


@pytest.mark.parametrize("name", [
    "only_a_waiting_receive_is_a_free_slot", "a_reply_frees_a_slot",
    "an_abandoned_request_frees_its_slot", "a_readable_descriptor_keeps_its_request",
    "a_queue_timeout_rejects_only_requests",
    "a_handover_moves_turns_in_order", "a_sole_provider_serves_its_queue_despite_occupied_slots",
    "a_leave_that_times_out_names_the_handover", "an_error_names_its_capability_and_provider",
    pytest.param("a_timeout_tells_the_progress", marks=pytest.mark.timed)])
def test_through_a_router(hosts, build, name):
    command = hosts.hosts["a"].command(program_of("slots", build), name, hosts.addresses["a"], 0)
    with Scenario(*command) as scenario:
        scenario.finish()


def test_the_example_provider_leaves_on_sigterm(hosts):
    examples = hosts.library.parent / "examples"
    greeter = hosts.start("b", examples / "example-greeter-c", "ROUTER")
    hosts.await_capability("greet/hello")
    assert hosts.run("a", examples / "example-hello-c", "ROUTER") == "hello\n"
    greeter.terminate()
    assert greeter.wait(HANG_SECONDS) == 0
