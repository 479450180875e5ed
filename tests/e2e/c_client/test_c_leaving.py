# SPDX-License-Identifier: BSD-3-Clause
"""A C provider leaves in one call, and a C caller limits the time between parts."""
import pytest

from testkit.c_programs import Scenario, program_of


@pytest.mark.parametrize("name", [
    "leave_serves_what_has_come", "a_late_part_does_not_end_the_stream",
    pytest.param("leave_ends_at_its_timeout", marks=pytest.mark.timed)])
def test_through_a_router(hosts, build, name):
    command = hosts.hosts["a"].command(program_of("leaving", build), name, hosts.addresses["a"], 0)
    with Scenario(*command) as scenario:
        scenario.finish()
