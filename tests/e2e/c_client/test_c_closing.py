# SPDX-License-Identifier: BSD-3-Clause
"""A C agent that closes delivers what it has accepted, or says what it has not."""
import struct

import pytest

from lab import clock
from testkit.c_programs import MockRouter, Scenario, program_of, run_scenario, suite

FAILURE = 0x07


@pytest.fixture(name="program", scope="module")
def compiled_program(build):
    return program_of("closing", build)


def messages_before_the_end(router):
    kinds = [frame.type for frame in router.frames]
    return [frame for frame in router.frames[:kinds.index(suite.DEREGISTER)]
            if frame.type == suite.MESSAGE]


@pytest.mark.timed
@pytest.mark.smoke
def test_closing_waits_while_a_message_makes_progress(program):
    """The receiver grants 30 fragments a second, so the message takes longer than the silence after
    which the agent gives up."""
    arrived, times, counts = set(), [], set()

    def grant_slowly(router, frame):
        if not frame.flags & suite.FRAGMENT:  # a probe of the path's size
            router.report(frame)
            return
        index, count = struct.unpack("!HH", dict(frame.tlvs)[2])
        arrived.add(index)
        counts.add(count)
        times.append(clock.now())
        if len(arrived) == count:
            router.report(frame, count, count)
        elif len(times) > len(arrived):  # a repetition: the sender waits for a grant
            del times[1]
            router.report(frame, len(arrived), 32 + int(30 * (times[-1] - times[0])))

    with MockRouter(grant_slowly) as router:
        run_scenario(program, "long_message", router)
    assert counts == {len(arrived)}


@pytest.mark.timed
def test_messages_that_wait_for_others_leave_first(program):
    with MockRouter(MockRouter.report) as router:
        run_scenario(program, "small_messages", router)
    assert sum(suite.read_records(frame).count(b"once")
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
        registers = [at for at, kind in enumerate(kinds) if kind == suite.REGISTER]
        if len(registers) > 1 and kinds[registers[1]:].count(suite.MESSAGE) > 1:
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
            router.tell(b"", suite.ACKNOWLEDGE, performative=suite.REQUEST)
        router.report(frame)

    with MockRouter(ask) as router:
        run_scenario(program, "request_is_not_received", router)
    assert (FAILURE, b"the agent was closed") in {(frame.performative, frame.data)
                                                  for frame in messages_before_the_end(router)}


def test_the_last_answer_is_reported(program):
    def answer(router, frame):
        if suite.is_request(frame):
            router.tell(b"", suite.ACKNOWLEDGE, performative=suite.INFORM,
                        conversation=frame.conversation, message=frame.message)

    with MockRouter(answer) as router:
        run_scenario(program, "last_answer", router)
    assert any(frame.flags & suite.REPORT for frame in messages_before_the_end(router))
