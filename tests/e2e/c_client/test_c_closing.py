# SPDX-License-Identifier: BSD-3-Clause
"""A C agent that closes delivers what it has accepted, or says what it has not."""
import pytest

from fields import (
    ACKNOWLEDGE, DEREGISTER, FAILURE, FRAGMENT, INFORM, MESSAGE, PARTIAL, REGISTER, REPORT, REQUEST,
    attempt_of, fragment_of, is_request, partial_details)
from frames import read_records
from lab import clock
from testkit.c_programs import MockRouter, Scenario, program_of, run_scenario


@pytest.fixture(name="program", scope="module")
def compiled_program(build):
    return program_of("closing", build)


def messages_before_the_end(router):
    kinds = [frame.type for frame in router.frames]
    return [frame for frame in router.frames[:kinds.index(DEREGISTER)]
            if frame.type == MESSAGE]


@pytest.mark.timed
@pytest.mark.smoke
def test_closing_waits_while_a_message_makes_progress(program):
    """The receiver keeps 30 fragments a second, so the message takes longer than the silence after
    which the agent gives up."""
    arrived, counts = set(), set()
    began = clock.now()

    def keep_slowly(router, frame):
        if not frame.flags & FRAGMENT:  # a probe of the path's size
            router.report(frame)
            return
        index, count = fragment_of(frame)
        counts.add(count)
        if len(arrived) < 1 + 30 * (clock.now() - began):
            arrived.add(index)
        if len(arrived) == count:
            router.report(frame)
        elif attempt_of(frame) or index in arrived:
            router.report(frame, PARTIAL, partial_details(count, arrived))

    with MockRouter(keep_slowly) as router:
        run_scenario(program, "long_message", router)
    assert counts == {len(arrived)}


@pytest.mark.timed
def test_messages_that_wait_for_others_leave_first(program):
    with MockRouter(MockRouter.report) as router:
        run_scenario(program, "small_messages", router)
    assert sum(read_records(frame).count(b"once")
               for frame in messages_before_the_end(router)) == 100


def test_closing_says_how_many_messages_are_lost(program):
    with MockRouter() as router, \
            Scenario(program, "nobody_reports", "127.0.0.1", router.port) as scenario:
        scenario.expect("posthaste: the agent was closed, and 2 of its messages were not "
                        "acknowledged: no answer")
        scenario.finish()


def test_a_drain_waits_for_the_messages_on_their_way(program):
    def report_after_the_drain(router, frame):
        """The drain is a second register. The message is repeated until it is reported."""
        kinds = [each.type for each in router.frames]
        registers = [at for at, kind in enumerate(kinds) if kind == REGISTER]
        if len(registers) > 1 and kinds[registers[1]:].count(MESSAGE) > 1:
            router.report(frame)

    with MockRouter(report_after_the_drain) as router:
        run_scenario(program, "drain_waits_for_messages", router)


def test_finish_names_each_message_that_is_lost(program):
    def report_the_first(router, frame):
        if frame.data == b"hello":
            router.report(frame)

    with MockRouter(report_the_first) as router:
        run_scenario(program, "finish_names_each_message", router)


def test_a_request_that_the_program_has_not_received_fails(program):
    def ask(router, frame):
        if frame.data == b"hello":
            router.tell(b"", ACKNOWLEDGE, performative=REQUEST)
        router.report(frame)

    with MockRouter(ask) as router:
        run_scenario(program, "request_is_not_received", router)
    headers = b"code\0closed\0unbegun\0\0"
    assert {frame.data for frame in messages_before_the_end(router)
            if frame.performative == FAILURE} == \
        {b"the agent was closed" + headers + len(headers).to_bytes(2, "big")}


def test_the_last_answer_is_reported(program):
    def answer(router, frame):
        if is_request(frame):
            router.tell(b"", ACKNOWLEDGE, performative=INFORM,
                        conversation=frame.conversation, message=frame.message)

    with MockRouter(answer) as router:
        run_scenario(program, "last_answer", router)
    assert any(frame.flags & REPORT for frame in messages_before_the_end(router))
