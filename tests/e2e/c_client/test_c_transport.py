# SPDX-License-Identifier: BSD-3-Clause
"""The C library's transport with one socket, as bindings use it."""
import socket

import pytest

from e2e.c_client.test_c_names import (  # noqa: F401  (a fixture)
    register_at, routers_on_three_addresses)
from fields import HEARTBEAT, REGISTER
from frames import Frame
from lab.timing import HANG_SECONDS
from testkit.c_programs import MockRouter, Scenario, program_of


@pytest.fixture(name="program", scope="module")
def compiled_program(build):
    return program_of("transport", build)


def start(program, bench, routers, name="receives"):
    return Scenario(*bench.host.command(program, name, routers, bench.port))


@pytest.mark.parametrize("routers", ["127.0.0.1", "127.0.0.1,::1"])
def test_only_frames_of_routers_are_taken(program, bench, routers):
    with start(program, bench, routers) as scenario:
        bench.register()
        bench.sockets[0].sendto(b"no frame", bench.client)
        bench.router = bench.sockets[1]
        bench.tell(b"from a stranger")
        bench.router = bench.sockets[0]
        bench.tell(b"x")
        scenario.expect("foreign 1 malformed 1, at most 1472 bytes")
        scenario.finish()


def test_any_number_of_routers_of_both_families_is_tried(program, bench):
    """Each router refuses the agent, so it goes on to the next one at once."""
    others = [f"127.0.1.{number}" for number in range(1, 41)]
    with bench.host.entered():
        for address in others:
            bench.sockets.append(socket.socket(type=socket.SOCK_DGRAM))
            bench.sockets[-1].bind((address, bench.port))
    with start(program, bench, ",".join([*others[:20], others[0], "box.test"])) as scenario:
        scenario.expect("box.test")
        scenario.go_on(" ".join([*others[19:], "::1"]))
        for index in range(3, 23):
            bench.refuse(register_at(bench, index), 7)
        unasked = bench.sockets[23:]
        while unasked:  # in the order of this host
            bench.refuse(bench.expect("a register at a further router", lambda frame:
                                      frame.type == REGISTER and bench.router in unasked,
                                      HANG_SECONDS), 7)
            unasked.remove(bench.router)
        bench.acknowledge(register_at(bench, 2))
        bench.heartbeat(Frame(HEARTBEAT))
        bench.tell(b"x")
        scenario.expect("foreign 0 malformed 0, at most 1452 bytes")
        scenario.finish()


def test_a_name_without_an_address_is_left_out(program, bench):
    with start(program, bench, "none.test,127.0.0.2") as scenario:
        scenario.expect("none.test")
        scenario.go_on()
        scenario.expect("the router none.test is skipped: Name or service not known")
        register_at(bench, 1)


def test_without_any_valid_address_the_agent_is_refused(program, bench):
    with start(program, bench, "none.test/", "no_address") as scenario:
        scenario.expect("none.test/")
        scenario.go_on()
        scenario.expect("cannot resolve the router none.test/: Name or service not known")
        scenario.finish()


def test_agents_share_a_lookup_and_have_one_descriptor_each(program):
    with MockRouter() as router, Scenario(program, "crowd", "box.test", router.port) as scenario:
        assert {scenario.process.stdout.readline() for _ in range(2)} == {"box.test\n",
                                                                          "all wait\n"}
        scenario.go_on("127.0.0.1")
        scenario.finish()


@pytest.mark.timed
def test_heartbeats_overtake_the_messages_that_wait_for_the_socket(program, bench, monkeypatch):
    monkeypatch.setenv("POSTHASTE_SOCKET_BUFFER", "8192")
    with bench.host.throttled("lo", "2mbit"), \
            start(program, bench, "127.0.0.1", "floods") as scenario:
        register = register_at(bench, 0)
        bench.acknowledge(register)
        bench.acknowledge(bench.heartbeat(register, 5))
        bench.tell(b"x")
        scenario.finish()
