# SPDX-License-Identifier: BSD-3-Clause
"""A router with so many agents that it takes the ways for large tables at its start."""
import pytest

from lab.crowd import Crowd, crowd_port

pytestmark = pytest.mark.slow

AGENTS = 10_500  # above SavedAgents::kHerdMin
PATIENCE = 180.0


def filled(lab, *sections):
    socket = lab.folder / "agents.memif"
    router = lab.router("box", [crowd_port(socket), ("agents", {"agents_max": 2 * AGENTS}),
                                *sections], lab.namespace("box")).start()
    crowd = Crowd(lab, socket, AGENTS)
    crowd.resize(AGENTS, 256, PATIENCE)
    return router, crowd


@pytest.mark.parametrize("stored", [False, True], ids=["alone", "store"])
def test_all_agents_outlive_a_replacement_and_a_stop(lab, stored):
    router, crowd = filled(lab, *([("store", {"path": lab.folder / "store.db"})] if stored else []))
    before = router.process
    lab.processes.append(before)
    router.start("--replace")
    assert before.wait(PATIENCE) == 0
    assert router.stop() == 0
    crowd.tell("vanish")
    router.start()
    router.await_logged(f" {AGENTS} agents, ", times=2, seconds=PATIENCE)  # when it is ready
