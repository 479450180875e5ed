# SPDX-License-Identifier: BSD-3-Clause
"""Fixtures of the gate tests."""
import pytest

from testkit.gate_ends import GateHost


@pytest.fixture(name="host")
def host_with_a_router(lab):
    return GateHost(lab)
