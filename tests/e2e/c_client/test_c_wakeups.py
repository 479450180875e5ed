# SPDX-License-Identifier: BSD-3-Clause
"""How the C library wakes an application and calls it back."""
import pytest

from fields import ACKNOWLEDGE, HEARTBEAT, SUPERSEDED, UNAUTHORISED
from testkit.c_programs import MockRouter, Scenario, program_of, run_scenario


class RefusingRouter(MockRouter):
    def __init__(self, code, refuses):
        self.code, self.refuses = code, refuses
        super().__init__()

    def acknowledge(self, request):
        if self.refuses(request):
            self.refuse(request, self.code, "reason")
        else:
            super().acknowledge(request)


def started(build, name, router):
    return Scenario(program_of("wakeups", build), name, "127.0.0.1", router.port)


def test_ph_sockets_delivers_a_whole_burst_to_an_edge_triggered_loop(build):
    with MockRouter() as router, started(build, "burst_with_one_edge", router) as scenario:
        scenario.expect("registered")
        for _ in range(100):
            router.tell(b"burst")
        scenario.go_on()
        scenario.finish()


def test_a_nonblocking_receive_finds_a_message_that_was_just_acknowledged(build):
    with MockRouter() as router, \
            started(build, "receive_right_after_the_report", router) as scenario:
        scenario.expect("registered")
        router.tell(b"message", ACKNOWLEDGE)
        scenario.finish()


def test_a_blocked_notify_callback_does_not_block_the_agent(build):
    with RefusingRouter(SUPERSEDED, lambda frame: False) as router, \
            started(build, "notify_takes_an_application_lock", router) as scenario:
        scenario.expect("registered")
        router.refuses = lambda frame: frame.type == HEARTBEAT
        scenario.finish()


@pytest.mark.parametrize("name, text", [("open_is_refused", b""),
                                        ("offer_is_refused", b"forbidden")])
def test_notify_gets_the_reason_before_a_refused_call_returns(build, name, text):
    with RefusingRouter(UNAUTHORISED, lambda frame: text in frame.data) as router:
        run_scenario(program_of("wakeups", build), name, router)


def test_callers_yield_only_if_they_are_many_and_slow(build):
    with MockRouter() as router:
        run_scenario(program_of("yielding", build), "many_callers", router)
