# SPDX-License-Identifier: BSD-3-Clause
"""The site and the client cores that simulations run. See tests/README.md."""
import os

import pytest

from sim.clients import c_core, released_core, routers
from sim.sites.run import opened
from sim.sites.scenario import Scenario
from testing import earlier_release


@pytest.fixture(name="opened_site")
def default_site(build):
    with opened(build, 1, Scenario()) as made:
        yield made


@pytest.fixture(name="core", scope="session")
def class_of_the_cores(build):
    routers.Cluster.build = build
    return c_core.core_of(os.environ.get("POSTHASTE_SIMULATED_CORE") or
                          build / "tests/sim/libclient-simulation.so")


@pytest.fixture(name="earlier_core", scope="session")
def class_of_the_cores_of_a_release(tmp_path_factory):
    try:
        return released_core.core_of(earlier_release.sources_of(
            tmp_path_factory.mktemp("released"), earlier_release.RELEASES["0.2.0"],
            "tools/client/posthaste") / "tools/client/posthaste")
    except earlier_release.MissingCommit as missing:
        pytest.skip(str(missing))


@pytest.fixture(name="cores")
def cores_by_kind(core, request):
    """The kind "c" is this core. So is the kind "peer", except in a case of mixes.py."""
    mixed = getattr(request, "param", False)
    return {"c": core, "peer": request.getfixturevalue("earlier_core") if mixed else core}
