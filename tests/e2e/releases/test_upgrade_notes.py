# SPDX-License-Identifier: BSD-3-Clause
"""A cluster that relies on the open defaults of the last release is upgraded and rolled back by the
release notes, while that release's clients keep calling."""
import configparser
import os
import sys

import pytest

from lab.keyed import write_secrets
from lab.laboratory import ROOT, program
from lab.link import Link
from lab.namespaces import run
from lab.timing import HANG_SECONDS
from testkit.gate_ends import SAY
from testkit.page import MANUAL, code_blocks
from testkit.steady_cluster import steady_cluster

pytestmark = [pytest.mark.slow, pytest.mark.product_defaults]

# The caller and one provider have no secret, and the policy matches every request.
AGENT = f"""
router, role, secret_file = sys.argv[1:]
agent = posthaste.Agent(router, secret_file=secret_file or None,
                        on_state=lambda state, _: say(state))
async def call():
    async with agent:
        ended = asyncio.ensure_future(agent.told_to_end())
        while not (await asyncio.wait([ended], timeout=0.02))[0]:
            for name in ("shop/member", "shop/guest"):
                try:
                    await agent.request(name, b"password", timeout={HANG_SECONDS})
                    say("ok")
                except posthaste.PosthasteError as error:
                    say("failed", name, repr(error))
if role != "caller":
    agent.serve("shop/" + role, lambda request: b"")
asyncio.run(call() if role == "caller" else agent.run())
"""


def lines_of(example):
    """The example's sections, for the names that this cluster has."""
    parser = configparser.ConfigParser()
    parser.read_string(*code_blocks(MANUAL / "release-notes.md", example))
    return [(header.replace("port agents", "port edge1"), dict(parser[header]))
            for header in parser.sections()]


class NotedUpgrade:
    def __init__(self, lab, earlier_build):
        self.lab, self.earlier, self.agents = lab, program(earlier_build, "posthaste"), []
        self.secret = write_secrets(lab.folder / "shop.secret", "shop" * 10)
        self.cluster = steady_cluster(lab, 3, extra=[
            ("tenant shop", {"secret_file": self.secret, "capabilities": "shop/*"}),
            ("policy secrets", {"expression": "password"})])
        for router in self.cluster.routers.values():
            router.binary = self.earlier
            router.configure([*router.sections, ("store", {"path": router.folder / "store.db"})])
        self.cluster.start()

    def start_agents(self, checkout, library):
        """Replicas of both providers at each router, and then a caller at each."""
        env = {**os.environ, "PYTHONPATH": str(checkout / "tools/client"),
               "POSTHASTE_LIBRARY": str(library)}
        started = []
        for role in ("member", "guest", "caller"):
            for number, host in self.cluster.hosts.items():
                agent = Link(self.lab, "-c", SAY + AGENT, f"10.{number}.1.1", role,
                             self.secret if role == "member" else "", space=host,
                             binary=sys.executable, env=env)
                agent.PREFIX = "> "
                agent.await_line("^registered")
                started.append(agent)
        self.agents += started
        self.callers = started[-3:]
        return started

    def flows(self):
        for caller in self.callers:
            caller.await_line("^(ok|failed)", len(caller.lines("^(ok|failed)")) + 10)
        assert [line for agent in self.agents for line in agent.lines("^failed")] == []

    def restart(self, router, binary, sections):
        router.configure(sections)
        assert run(binary, "--check", router.ini, "--elsewhere", check=False).returncode == 0
        assert router.stop() == 0
        router.binary = binary
        router.start()
        checked = router.command("cluster", "check", expect=3, wait=int(HANG_SECONDS))
        assert (checked["result"], checked["findings"]) == ("equal", [])
        assert "settings_differ" not in {row["code"] for row in router.command("check")["advice"]}
        self.flows()


def test_an_upgrade_and_a_rollback_by_the_notes_fail_no_call(lab, earlier_build, earlier_clients):
    upgrade, new = NotedUpgrade(lab, earlier_build), program(lab.build, "posthaste")
    library = "tools/client/c/libposthaste.so"
    old_agents = upgrade.start_agents(earlier_clients, earlier_clients / "build-release" / library)
    routers = upgrade.cluster.routers.values()
    upgrade.flows()
    for router in routers:
        refusal = run(new, "--check", router.ini, "--elsewhere", check=False)
        assert refusal.returncode == 2
        assert "action: missing" in refusal.stderr and "keyring = off" in refusal.stderr
        router.configure([*router.sections, *lines_of("before-the-upgrade")])
        router.command("reload")
        upgrade.flows()

    before = {router: router.sections for router in routers}
    for router in routers:
        upgrade.restart(router, new, [*router.sections, *lines_of("with-the-upgrade")])
    upgrade.start_agents(ROOT, lab.build / library)
    for agent in reversed(old_agents):
        assert agent.stop() == 0
    upgrade.flows()

    for router in routers:
        upgrade.restart(router, upgrade.earlier, before[router])
