# SPDX-License-Identifier: BSD-3-Clause
"""A right that a reload or a restart takes away is gone, whatever lease its agent has."""

import pytest

from e2e.forwarding.test_herds import change, metric, new_agent
from e2e.security.test_identity import NEXT_SECRET, SECRET, site
from e2e.security.test_ownership import endpoint
from e2e.security.test_secrets import TOKEN, using
from lab import clock
from lab.keyed import Prover, keyed, write_secrets
from lab.laboratory import client
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS, assert_in_time
from testkit.agents.driver import Agent
from testkit.hosts import TwoHosts
from testkit.steady_cluster import steady_cluster

HOUR = {"lease_ms": 3_600_000}


def cause_of_refusal(router, agent):
    with pytest.raises(client.Refused):
        agent.register()
    return router.command("show", "refusals", agent=str(agent.id))["latest"][0]["cause"]


def await_only(router, *agents):
    wait_until(lambda: set(router.agents()) == {str(agent.id) for agent in agents},
               what=router.agents)


def test_narrower_rules_remove_the_agents_that_they_would_refuse(lab):
    network = site(lab)
    west = network.west
    stays, offers_more, other_id = (new_agent(network, "a1", SECRET) for _ in range(3))
    other_port, no_token = new_agent(network, "a2", SECRET), new_agent(network, "a1")
    no_key, static = network.agent("a2"), new_agent(network, "a1")
    west.command("agent", "add", static.id, port="edge1", address=endpoint(static))
    for agent in (stays, other_id, other_port, no_token, no_key, static):
        agent.register(capabilities=["mail"], **HOUR)
    offers_more.register(capabilities=["mail", "ocr"], **HOUR)
    change(west, ("port edge1", {"identity": "token"}), ("port edge2", {"require_cookie": True}),
           ("tenant billing", {"capabilities": "mail", "ports": "edge1",
                               "ids": [stays.id, offers_more.id, other_port.id]}))
    await_only(west, stays, static)
    assert metric(west, "revoked_agents_total") == 5


def test_a_port_that_forbids_regular_expressions_removes_the_agents_that_offer_one(lab):
    network = site(lab, regex_patterns=True)
    with_regex, with_glob = (new_agent(network, "a1", SECRET) for _ in range(2))
    with_regex.register(patterns=[("regex", "mail/[a-z]+")], **HOUR)
    with_glob.register(patterns=[("glob", "mail/*")], **HOUR)
    change(network.west, ("port edge1", {"regex_patterns": False}))
    await_only(network.west, with_glob)


def test_a_renamed_tenant_keeps_its_agents_and_a_deleted_one_leaves_none_on_an_open_port(lab):
    network = site(lab)
    west, agent = network.west, new_agent(network, "a1", SECRET)
    agent.register(**HOUR)
    sections = dict(west.sections)
    keys = sections.pop("tenant billing")
    west.configure(sections.items())
    change(west, ("tenant accounts", keys))
    wait_until(lambda: west.command("tenant")["tenants"][0]["agents"] == 1)
    west.configure(sections.items())
    change(west)
    await_only(west)
    assert cause_of_refusal(west, agent) == "removed_secret"


@pytest.mark.parametrize("replace", [False, True], ids=["crash", "replace"])
@pytest.mark.sampled
def test_a_restart_does_not_keep_the_agents_of_a_removed_secret(lab, replace):
    network = site(lab)
    west = network.west
    write_secrets(lab.folder / "secrets", SECRET, NEXT_SECRET)
    west.configure([*west.sections, ("store", {"path": lab.folder / "store.db"})])
    assert west.stop() == 0
    before = west.start().process
    old, new = (new_agent(network, "a1", secret) for secret in (SECRET, NEXT_SECRET))
    old.register(**HOUR)
    new.register(**HOUR)
    write_secrets(lab.folder / "secrets", NEXT_SECRET)
    if replace:
        west.start("--replace")
        assert before.wait(HANG_SECONDS) == 0
    else:
        west.kill()
        west.start()
    await_only(west, new)
    assert cause_of_refusal(west, old) == "removed_secret"


@pytest.mark.virtual
def test_a_removed_secret_is_gone_from_the_cluster_in_time_however_often_it_reloads(lab):
    secrets = write_secrets(lab.folder / "secrets", SECRET)
    cluster = steady_cluster(lab, 2, extra=[("tenant billing", {"secret_file": secrets})]).start()
    router, agent = cluster.routers[1], keyed(cluster.unregistered(1), Prover(SECRET))
    agent.register(**HOUR)
    cluster.await_route(agent.id, 1)
    write_secrets(secrets, NEXT_SECRET, NEXT_SECRET * 2)
    router.command("reload")
    began = clock.now()
    wait_until(lambda: router.command("reload") and cluster.route_of(2, agent.id) is None,
               pause=0.1)
    assert_in_time(clock.now() - began, 3.0, "the removal")


@pytest.mark.timed
def test_idle_agents_of_a_crowded_router_show_their_new_secret_before_they_would_be_removed(
        lab, build, earlier_clients):
    hosts = TwoHosts(lab, build)
    router, secrets = hosts.router, write_secrets(lab.folder / "secrets", SECRET)
    change(router, ("tenant billing", {"secret_file": secrets}), *TOKEN,
           ("agents", {"heartbeats_per_second": 1}))
    for _ in range(10):
        plain = lab.agent(hosts.hosts["a"], "10.61.0.2", hosts.addresses["a"])
        keyed(plain, Prover(SECRET)).register(**HOUR)
    agents = [Agent(hosts, "a", language, release, secret_file=secrets).registered()
              for release in (earlier_clients, None) for language in ("python", "c")]
    wait_until(lambda: any(router.command("show", "agent", agent.id)["expires_in_ms"] < 28_000
                           for agent in agents), HANG_SECONDS, "an agent rests", pause=0.1)
    write_secrets(secrets, NEXT_SECRET)
    router.command("reload")
    await_only(router, *agents)
    assert (using(router), metric(router, "revoked_agents_total")) == ([4], 10)
    assert all(agent.reaches(agents[0].id) for agent in agents[1:])
