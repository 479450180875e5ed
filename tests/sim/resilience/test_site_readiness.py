# SPDX-License-Identifier: BSD-3-Clause
"""A router is ready if an agent is served there. A yes about its keys or its name is durable."""
import base64

import pytest

from lab.router import AdminError
from lab.site import R2

ALL = {"cluster": {"seeds": ["10.9.0.1", "10.9.0.2", "10.9.0.3"]}}
NEW_KEY = base64.b64encode(bytes(range(32))).decode()


def is_ready(router):
    return router.command("check")["ready"]


@pytest.mark.parametrize("is_seed", [True, False])
def test_only_a_seed_serves_alone_and_only_after_a_wait(opened_site, is_seed):
    site, agents = opened_site
    site.configure(1, ALL if is_seed else {})
    router = site.routers[1].start()
    agents.clock.let_pass(4)
    assert "not_joined" in router.findings() and not is_ready(router)
    agents.clock.let_pass(2)
    assert is_ready(router) == is_seed
    site.routers[2].start()
    agents.clock.let_pass(3)
    assert is_ready(router) and is_ready(site.routers[2])


@pytest.mark.parametrize("key", ["keyring", "label", "name"])
@pytest.mark.sampled
def test_a_seed_is_not_ready_while_the_others_refuse_it(opened_site, key):
    site, agents = opened_site
    site.configure(3, ALL)
    site.configure(3, {"cluster": {key: site.private_file("wrong", NEW_KEY) if key == "keyring"
                                   else "wrong"}})
    for router in site.routers.values():
        router.start()
        agents.clock.let_pass(1)
    for _ in range(90):
        agents.clock.let_pass(1)
        assert [is_ready(router) for router in site.routers.values()] == [True, True, False]


def test_a_router_that_refuses_agents_is_ready_only_without_a_better_one(opened_site):
    site, agents = opened_site
    router = site.start().routers[2]
    with site.faults.full_disk(2):
        agents.guest("newcomer", R2)
        agents.clock.let_pass(5)
        assert "refuses_agents" in router.findings() and not is_ready(router)
        site.faults.stop(1)
        site.faults.stop(3)
        agents.clock.let_pass(5)
        assert "store_fails" in router.findings() and is_ready(router)


def test_two_routers_with_one_name_are_a_finding(opened_site):
    site, agents = opened_site
    site.configure(3, {"cluster": {"node": "r2"}})
    for router in site.routers.values():
        router.start()
        agents.clock.let_pass(3)
    assert "name_conflict" in site.routers[3].findings()


def test_a_key_that_one_router_cannot_save_is_not_installed(opened_site):
    site, agents = opened_site
    site.start()
    with site.faults.full_disk(2):
        answer = site.routers[1].command("cluster", "keys", "install", key=NEW_KEY)
        assert answer["errors"] == 1 and "could not be saved" in str(answer["failures"])
        agents.clock.let_pass(1)
        assert "keys_unsaved" in site.routers[2].findings()
    assert site.routers[1].command("cluster", "keys", "install", key=NEW_KEY)["errors"] == 0
    assert NEW_KEY in (site.lab.folder / "r2.keyring").read_text()


def test_reloads_change_the_key_and_no_path_goes_down(opened_site):
    site, agents = opened_site
    old = (site.start().lab.folder / "r1.keyring").read_text().strip()
    for keys in ((old, NEW_KEY), (NEW_KEY, old), (NEW_KEY,)):
        for router in site.routers.values():
            site.private_file(f"{router.name}.keyring", "\n".join(keys))
            router.command("reload")
            agents.clock.let_pass(4)
    assert not any("warning" in router.log_text() for router in site.routers.values())
    site.faults.kill(2).undo()
    site.await_cluster()
    site.private_file("r1.keyring", "no key")
    with pytest.raises(AdminError) as refused:
        site.routers[1].command("reload")
    assert "r1.keyring:1" in str(refused.value.details)
