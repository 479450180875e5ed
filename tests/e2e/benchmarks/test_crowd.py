# SPDX-License-Identifier: BSD-3-Clause
"""A router with thousands of agents that behave like the client library."""
import os

import pytest

from benchmark.crowd.cluster_rows import with_guest
from benchmark.crowd.plan import Plan
from benchmark.crowd.scene import Kind, Scene
from lab.router import next_cpus

pytestmark = pytest.mark.slow

PATIENCE = 120.0


@pytest.fixture(name="scene_of")
def scenes(lab, build):
    """The agents vanish at the end, so that the routers' accounts can settle."""
    made = []

    def scene_of(agents, *changes, store=False):
        cpus = next_cpus()
        plan = Plan(build, agents, (cpus[0], cpus[-1]), 0, PATIENCE,
                    (("dataplane", "idle_sleep_us", "1000"), *changes))
        made.append(Scene(lab, plan, Kind("", "different", store)))
        return made[-1]
    yield scene_of
    for scene in made:
        scene.crowd.tell("vanish")


def test_a_cluster_takes_more_than_65536_different_lists(scene_of):
    agents = 66_000  # two of them have the same list by chance
    scene = scene_of(agents, ("agents", "heartbeats_per_second", "1000"),
                     ("agents", "lease_default_ms", "600000"))
    with_guest(scene)
    assert scene.home.agents() == scene.guest.routes() == agents
    for box in (scene.home, scene.guest):
        assert box.command("show", "capabilities", limit=1)["providers"] == 4 * agents


def test_an_unrelated_tenant_disturbs_nobody(scene_of):
    scene = scene_of(2_000)
    scene.fill()
    before = scene.crowd.tell("mark")
    scene.home.router.configure([*scene.sections, scene.tenant("unrelated", os.urandom(32).hex())])
    assert scene.home.command("reload")["changes"]
    disturbed = scene.crowd.counts()["disturbed"]
    scene.crowd.tell("mark")
    scene.await_served()
    after = scene.crowd.counts()
    assert after["sent_back"] == 0
    # If the machine has stalled, agents have registered again because they got no answer.
    assert max(disturbed, after["disturbed"]) <= after["silences"] - before["silences"]


def test_a_herd_at_a_small_punt_ring_loses_no_agent(scene_of):
    """After a crash all agents register at once. That takes longer than their leases."""
    def all_are_back(counts):
        assert scene.home.agents() == agents
        return counts["served"] == agents
    agents = 2_000
    scene = scene_of(agents, ("dataplane", "punt_ring", "64"),
                     ("agents", "lease_default_ms", "6000"), store=True)
    scene.run_router()
    scene.resize(agents, window=32)
    scene.home.until(lambda: scene.home.command("show", "store")["written"] >= agents and not any(
        scene.home.command("show", "store")[key] for key in ("queued", "pending")), "the store")
    scene.home.router.kill()
    scene.crowd.until(lambda counts: not counts["link"], PATIENCE, "the loss of the link")
    before = scene.crowd.tell("mark")
    scene.home.router.configure([*scene.sections, ("agents", {"registrations_per_second": 250})])
    scene.home.start()
    scene.await_crowd(all_are_back, "all agents")
    assert scene.crowd.counts()["delays"] > before["delays"], "the router was full"
