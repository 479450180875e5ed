# SPDX-License-Identifier: BSD-3-Clause
"""Routers of the last release take a subscription for an offer. It must still get every
publication, and answer no request."""
import pytest

from lab.laboratory import program
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.agents.driver import Peer, arguments, earlier_programs_of, programs_of, spawn
from testkit.steady_cluster import steady_cluster

pytestmark = pytest.mark.slow

NAME = "market/ticks"
REQUESTS = 20  # of each caller; the last release selects the subscriber for some of them
# The refusals for a claim that a router cannot read. Others, such as not-newer, come from races.
UNREADABLE = {"truncated", "trailing-bytes", "unknown-message", "malformed", "bad-key", "bad-set",
              "unknown-set", "fingerprint-mismatch"}


class MixedCluster:
    """The subscriber is at r1, which starts with this release. The provider is at r2, which runs
    the last release. Each router has callers of both releases."""

    def __init__(self, lab, earlier_build, programs, subscribing):
        self.lab, self.programs, self.rounds = lab, programs, 0
        self.cluster = steady_cluster(lab, 2)
        self.routers = self.cluster.routers
        for router in self.routers.values():
            router.configure([*router.sections, ("store", {"path": router.folder / "store.db"})])
        self.routers[2].binary = program(earlier_build, "posthaste")
        self.cluster.start()
        self.subscriber = self.start(1, subscribing, "provide", offer=f"+{NAME}")
        self.provider = self.start(2, "earlier-c", "provide", offer=NAME)
        self.callers = [self.start(number, kind, "call")
                        for number in self.routers for kind in ("c", "earlier-c")]

    def start(self, number, kind, role, **options):
        return Peer(spawn(self.lab, self.cluster.hosts[number], *self.programs[kind],
                          *arguments(role, f"10.{number}.1.1", **options))).registered()

    def replace_first(self, build):
        router = self.routers[1]
        agents = set(router.agents())
        self.lab.processes.append(before := router.process)
        router.binary = program(build, "posthaste")
        router.start("--replace")
        assert before.wait(HANG_SECONDS) == 0
        assert set(router.agents()) == agents

    def is_converged(self):
        shown = [router.command("show", "capabilities") for router in self.routers.values()]
        return all(each["waiting"] == 0 and NAME in str(each["capabilities"]) for each in shown)

    def check(self, is_rolled_back=False):
        """If the subscriber's own router is of the last release, it selects the subscriber again
        after each refusal. Such a request times out."""
        self.cluster.await_peers()
        self.cluster.await_equal()
        wait_until(self.is_converged, HANG_SECONDS, "the workers know the offers")
        for caller in self.callers:
            for _ in range(REQUESTS):
                reply = caller.request(NAME, "hello", timeout=0.1 if is_rolled_back else 15)
                assert (reply.name, reply.source) == ("ok", self.provider.id) or (
                    is_rolled_back and reply.name == "NoAnswer"), reply
            self.rounds += 1
            caller.begin("to-all", NAME, word := f"tick{self.rounds}")
            caller.begin("flush")
            assert (caller.outcome().name, caller.outcome().name) == ("ok", "ok")
            assert self.subscriber.got().word == word
            while (got := self.provider.got().word) != word:
                assert got == "hello"
        for router in self.routers.values():
            shown = router.command("show", "gossip")
            assert (shown["sessions"], shown["feed"]["sessions_closed"]) == (1, 0)
            refusals = {row["refusal"] for row in shown["refusals"] if row["layer"] == "routes"}
            assert not refusals & UNREADABLE


@pytest.mark.parametrize("subscribing", ["c", "asyncio"])
def test_a_subscription_beside_the_last_release_and_during_a_rollback(
        lab, earlier_build, earlier_clients, subscribing):
    programs = programs_of(lab.build) | earlier_programs_of(earlier_clients)
    mixed = MixedCluster(lab, earlier_build, programs, subscribing)
    mixed.check()
    mixed.replace_first(earlier_build)
    mixed.check(is_rolled_back=True)
    mixed.replace_first(lab.build)
    mixed.check()
    assert mixed.callers[0].gather(NAME, "all").keys() == {mixed.provider.id}
