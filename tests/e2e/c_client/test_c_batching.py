# SPDX-License-Identifier: BSD-3-Clause
"""A C program's messages are batched although their destination keeps changing."""
from e2e.ports.test_shared_datagrams import udp_datagrams_in
from e2e.ports.test_socket_port import on_loopback
from testkit.c_programs import Scenario, program_of

MESSAGES = 48_000  # as in batching.c


def test_names_topics_and_ids_in_turn(lab, build):
    space, _ = on_loopback(lab)
    command = space.command(program_of("batching", build), "in_turn", "127.0.0.1", 0)
    with Scenario(*command) as scenario:
        scenario.expect("registered")
        before = udp_datagrams_in(space)
        scenario.go_on()
        scenario.expect("received")
        assert udp_datagrams_in(space) - before < MESSAGES / 5
        scenario.go_on()
        scenario.finish()
