# SPDX-License-Identifier: BSD-3-Clause
"""What a C agent offers, how its callers choose a provider, and how it learns of its state."""
import contextlib
import struct

import pytest

from fields import (
    ACKNOWLEDGE, EXTENDED, FRAGMENT, HEARTBEAT, MESSAGE, REGISTER, REPORT, REQUEST, with_attempt)
from frames import Frame
from harness import ECHO, PEER, Bench
from lab.namespaces import wait_until
from testkit.c_programs import PatientBench, Scenario, program_of


@pytest.fixture(name="program", scope="module")
def compiled_program(build):
    return program_of("offers", build)


@pytest.fixture(name="bench")
def routers_on_the_loopback_interface():
    bench = Bench(["true"])
    bench.port = bench.sockets[0].getsockname()[1]
    yield bench
    bench.close()


@pytest.mark.parametrize("name", ["patterns", "offer_and_withdraw", "load", "list_providers",
                                  "strategies_conversations_and_drain"])
def test_through_a_router(program, hosts, name):
    with Scenario(*hosts.hosts["a"].command(program, name, hosts.addresses["a"], 0)) as scenario:
        while (line := scenario.process.stdout.readline()) == "offered\n":
            wait_until(lambda: hosts.router.command("show", "capabilities")["waiting"] == 0,
                       what="workers know the offers")
            scenario.go_on()
        assert line == "done\n" and scenario.process.wait() == 0


@pytest.mark.timed
def test_the_program_is_told_of_each_state(program, bench):
    with Scenario(program, "states", "127.0.0.1", bench.port) as scenario:
        bench.register().quiet = True
        scenario.expect("registered: no error")
        bench.expect("a heartbeat", lambda frame: frame.type == HEARTBEAT)
        register = bench.expect("a new register", lambda frame: frame.type == REGISTER)
        bench.acknowledge(register)
        bench.refuse(bench.heartbeat(register), 13)
        for line in ("lost: no answer", "registered: no error", "taken: closed", "ended: no error"):
            scenario.expect(line)
        scenario.finish()


def test_a_message_keeps_its_capability_if_its_last_fragment_comes_first(program):
    def fragment(index, addressing, destination):
        flags = EXTENDED | FRAGMENT | ACKNOWLEDGE
        frame = Frame(MESSAGE, REQUEST, addressing, flags, destination, PEER, 5, 6,
                      ((2, struct.pack("!HH", index, 2)),), b"data")
        return with_attempt(frame, 0 if index else 1)

    with contextlib.closing(PatientBench(["true"])) as bench, \
            Scenario(program, "tell_names", "127.0.0.1", bench.port):
        bench.register().send(fragment(1, 1, ECHO))
        bench.expect("a report", lambda frame: frame.flags & REPORT)
        for index in (0, 1):
            bench.send(fragment(index, 0, bench.agent))
        assert bench.expect("the answer", lambda frame: frame.ids == (5, 6)).data == \
            b"conformance/echo"


def test_the_core_names_the_router_of_each_datagram_while_it_moves(program):
    with Scenario(program, "core_moves", "", 0) as scenario:
        scenario.finish()
