# SPDX-License-Identifier: BSD-3-Clause
"""A C caller waits for its provider, names its conversations, and passes headers and codes."""
from testkit.c_programs import Scenario, program_of


def test_through_a_router(hosts, build):
    command = hosts.hosts["a"].command(program_of("calls", build), "calls", hosts.addresses["a"], 0)
    with Scenario(*command) as scenario:
        scenario.finish()
