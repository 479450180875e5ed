# SPDX-License-Identifier: BSD-3-Clause
"""The C library and its process: signals, fork, and calls that must end in time."""
import socket

import pytest

from fields import DEREGISTER, MESSAGE
from frames import read_records
from testkit.c_programs import MockRouter, Scenario, program_of, run_scenario


@pytest.fixture(name="program", scope="module")
def compiled_program(build):
    return program_of("process", build)


@pytest.mark.parametrize("name", ["signals_end_calls", "calls_go_on_with_restart",
                                  "signal_that_is_blocked_later", "cancelled_thread"])
def test_signals_work_as_in_any_library(program, name):
    with MockRouter() as router:
        run_scenario(program, name, router)


def test_children_fail_at_once_and_leave_the_parent_alone(program):
    with MockRouter(MockRouter.report) as router:
        run_scenario(program, "fork_and_go_on", router)
    messages = {frame.ids: frame for frame in router.frames if frame.type == MESSAGE}
    assert [data for frame in messages.values() for data in read_records(frame)] == \
        [b"parent"] * 20
    assert len({frame.ids for frame in router.frames if frame.type == DEREGISTER}) == 1


def test_a_child_does_not_keep_the_port_of_a_dead_parent_open(program):
    with MockRouter() as router, \
            Scenario(program, "child_outlives_parent", "127.0.0.1", router.port) as scenario:
        scenario.expect("child")
        assert scenario.process.wait() == 0
        with socket.socket(type=socket.SOCK_DGRAM) as successor:
            successor.bind(router.client)
        scenario.go_on()
        scenario.expect("done")


@pytest.mark.timed
@pytest.mark.smoke
def test_calls_end_by_their_timeout_while_the_socket_is_full(program, lab):
    host = lab.namespace("a")
    with host.entered():
        router = MockRouter()
    with router, Scenario(*host.command(program, "full_socket", "127.0.0.1", router.port),
                          seconds=15) as scenario:
        scenario.expect("open")
        with host.throttled("lo", "8kbit"):
            scenario.go_on()
            scenario.finish()
