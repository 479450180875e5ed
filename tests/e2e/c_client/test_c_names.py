# SPDX-License-Identifier: BSD-3-Clause
"""Routers that a C agent knows by a host name. The test plays the routers and the name server."""
import socket

import pytest

from fields import DEREGISTER, HEARTBEAT, REGISTER
from harness import Bench
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.c_programs import MockRouter, Scenario, program_of


@pytest.fixture(name="program", scope="module")
def compiled_program(build):
    return program_of("names", build)


@pytest.fixture(name="bench")
def routers_on_three_addresses(lab):
    """127.0.0.1, 127.0.0.2 and ::1, on the host `bench.host`."""
    host = lab.namespace("a")
    with host.entered():
        bench = Bench(["true"])
        bench.host, bench.port = host, bench.sockets[0].getsockname()[1]
        bench.sockets.append(socket.socket(socket.AF_INET6, socket.SOCK_DGRAM))
        bench.sockets[2].bind(("::1", bench.port))
    yield bench
    bench.close()


def start(program, bench, routers, name="stays_until_told"):
    return Scenario(*bench.host.command(program, name, routers, bench.port))


def register_at(bench, index):
    return bench.expect(f"a register at router {index}", lambda frame:
                        frame.type == REGISTER and bench.router is bench.sockets[index],
                        HANG_SECONDS)


def admit_at(bench, index):
    """Acknowledges each register at one router until a heartbeat follows, because the agent
    ignores a late acknowledgement."""
    def is_registered(frame):
        if bench.router is not bench.sockets[index]:
            return False
        bench.acknowledge(frame)
        return frame.type == HEARTBEAT and frame.message > register.message

    bench.quiet = True
    register = register_at(bench, index)
    bench.acknowledge(register)
    bench.expect(f"a heartbeat at router {index}", is_registered, HANG_SECONDS)


def deregister_at(bench, index):
    bench.tell(b"end")
    bench.expect(f"a deregister at router {index}", lambda frame:
                 frame.type == DEREGISTER and bench.router is bench.sockets[index],
                 HANG_SECONDS)


def end(bench, scenario):
    bench.tell(b"end")
    bench.acknowledge(bench.expect("the end", lambda frame: frame.type == DEREGISTER,
                                   HANG_SECONDS))
    assert scenario.process.wait() == 0


def test_a_router_is_found_by_its_name(program):
    with MockRouter() as router, \
            Scenario(program, "stays_until_told", "box.test", router.port) as scenario:
        scenario.expect("box.test")
        scenario.go_on("127.0.0.1")
        assert wait_until(lambda: router.frames, what="a register")[0].type == REGISTER


@pytest.mark.slow
def test_all_addresses_of_a_name_are_tried(program, bench):
    with start(program, bench, "box.test") as scenario:
        scenario.expect("box.test")
        scenario.go_on("127.0.0.1 ::1")
        admit_at(bench, 2)
        end(bench, scenario)


@pytest.mark.slow
def test_the_name_of_a_lost_router_is_looked_up_again(program, bench):
    with start(program, bench, "box.test") as scenario:
        scenario.expect("box.test")
        scenario.go_on("127.0.0.1")
        admit_at(bench, 0)
        scenario.expect("box.test")  # the heartbeats have had no answer
        scenario.go_on("127.0.0.2")
        admit_at(bench, 1)
        deregister_at(bench, 1)


@pytest.mark.slow
def test_a_name_keeps_its_address_while_the_name_server_fails(program, bench):
    with start(program, bench, "box.test") as scenario:
        scenario.expect("box.test")
        scenario.go_on("127.0.0.1")
        admit_at(bench, 0)
        scenario.expect("box.test")  # the heartbeats have had no answer
        scenario.go_on()
        scenario.expect("box.test")  # so the failure has been taken
        while bench.receive(0) is not None:
            pass  # they were sent before
        admit_at(bench, 0)
        deregister_at(bench, 0)


@pytest.mark.slow
def test_a_lookup_without_an_answer_stops_neither_start_nor_heartbeats_nor_end(program, bench):
    with start(program, bench, "slow.test,127.0.0.2") as scenario:
        scenario.expect("slow.test")
        admit_at(bench, 1)
        end(bench, scenario)


def test_opening_waits_for_a_name_that_resolves_later(program, bench):
    with start(program, bench, "box.test\n") as scenario:
        for addresses in "", "", "127.0.0.2":
            scenario.expect("box.test")
            scenario.go_on(addresses)
        register_at(bench, 1)


def test_a_malformed_name_is_an_error_at_once(program, bench):
    with start(program, bench, "none.test/", "no_address") as scenario:
        scenario.expect("none.test/")
        scenario.go_on()
        scenario.finish()
