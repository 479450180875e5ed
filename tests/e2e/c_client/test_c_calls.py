# SPDX-License-Identifier: BSD-3-Clause
"""A C caller waits for its provider, names its conversations, and passes headers and codes."""
from testkit.c_programs import Scenario, program_of, run_scenario
from testkit.incomplete_router import IncompleteRouter


def test_through_a_router(hosts, build):
    command = hosts.hosts["a"].command(program_of("calls", build), "calls", hosts.addresses["a"], 0)
    with Scenario(*command) as scenario:
        scenario.finish()


def test_a_router_that_may_not_know_all_providers(build):
    with IncompleteRouter() as router:
        run_scenario(program_of("calls", build), "incomplete", router)
