# SPDX-License-Identifier: BSD-3-Clause
"""A router that starts with a secret which the other routers have removed."""
import base64
import signal

import pytest

from e2e.security.test_identity import NEXT_SECRET as NEW
from e2e.security.test_identity import SECRET as OLD
from e2e.security.test_revocation import HOUR
from lab import clock
from lab.cluster import exchange
from lab.keyed import Prover, keyed, write_secrets
from lab.laboratory import client
from lab.namespaces import wait_until
from lab.router import AdminError
from lab.timing import HANG_SECONDS, assert_in_time
from testkit.steady_cluster import steady_cluster

pytestmark = [pytest.mark.virtual, pytest.mark.product_defaults]
REPORTS_SECONDS = 3.0  # three reports of each peer
WITH_AND_WITHOUT_STORE = pytest.mark.parametrize("store", [True, False], ids=["store", "no store"])


class Shop:
    """Running routers whose tenant shop has the secret OLD. Each has its own files."""

    def __init__(self, lab, count, store=True):
        self.lab, self.cluster = lab, steady_cluster(lab, count)
        self.routers = self.cluster.routers
        for number, router in self.routers.items():
            keyring = write_secrets(lab.folder / f"{number}.keyring",
                                    base64.b64encode(bytes(32)).decode())
            router.configure([*router.sections, ("cluster", {"keyring": keyring}),
                              ("tenant shop", {"secret_file": self.write(number, OLD)}),
                              *[("store", {"path": lab.folder / f"{number}.db"})] * store])
        self.cluster.start()
        assert self.admitting(OLD) == [*self.routers]

    def write(self, number, *secrets):
        return write_secrets(self.lab.folder / f"{number}.secret", *secrets)

    def reload(self, numbers, *secrets):
        for number in numbers:
            self.write(number, *secrets)
            self.routers[number].command("reload")

    def stop(self, *numbers):
        for number in numbers:
            assert self.routers[number].stop() == 0
        self.lab.clock.let_pass(0.1)

    def start(self, *numbers):
        for number in numbers:
            self.routers[number].launch()
        for number in numbers:
            self.routers[number].await_ready()

    def agent(self, number, secret):
        return keyed(self.cluster.unregistered(number), Prover(secret))

    def refusal(self, number, secret):
        """Of a new agent that retries for as long as it is told to; None: it is admitted."""
        try:
            self.agent(number, secret).register()
        except client.Refused as refused:
            assert refused.name == "unauthorised"
            return refused.detail
        return None

    def admitting(self, secret):
        return [number for number, router in self.routers.items()
                if router.running and self.refusal(number, secret) is None]


@WITH_AND_WITHOUT_STORE
def test_a_returning_router_refuses_it_and_says_so_until_a_reload(lab, store):
    shop = Shop(lab, 2, store)
    router = shop.routers[2]
    shop.reload([1, 2], OLD, NEW)
    shop.stop(2)
    shop.reload([1], NEW)
    shop.start(2)
    assert "the other routers have removed that secret" in shop.refusal(2, OLD)
    assert shop.admitting(NEW) == [1, 2]
    old, new = router.command("tenant")["secrets"]
    assert (old["revoked"], new["revoked"]) == (True, False)
    assert f"refuses secret {old['id']} of tenant shop" in router.findings()["secret_revoked"]
    router.await_logged(router.findings()["secret_revoked"])
    assert router.command("show", "refusals")["latest"][0]["cause"] == "removed_secret"

    shop.write(2, "too short")
    with pytest.raises(AdminError):
        router.command("reload")
    shop.write(2, OLD, NEW)
    shop.stop(1, 2)
    shop.start(2)
    assert shop.admitting(OLD) == [], "neither a failed reload nor a restart alone ends it"

    shop.start(1)
    router.command("reload")
    lab.clock.let_pass(REPORTS_SECONDS)
    assert shop.admitting(OLD) == [2] and "secret_revoked" not in router.findings()


@pytest.mark.parametrize("how", ["crash", "restart", "restart without a store", "replace",
                                 "restart in place of a reload"])
def test_a_peer_remembers_its_removals(lab, how):
    shop = Shop(lab, 2, store=how not in ("restart without a store", "replace"))
    peer = shop.routers[1]
    shop.stop(2)
    shop.write(1, NEW)
    if how != "restart in place of a reload":
        peer.command("reload")
        lab.clock.let_pass(0.1)
    if how == "replace":
        before = peer.process
        peer.start("--replace")
        assert before.wait(HANG_SECONDS) == 0
    else:
        (peer.kill if how == "crash" else peer.stop)()
        peer.start()
    lab.clock.let_pass(0.1)
    shop.start(2)
    assert shop.admitting(OLD) == []


def test_a_restored_agent_gets_no_message_while_a_peer_is_slow_to_answer(lab):
    shop = Shop(lab, 3)
    shop.reload([1, 2, 3], OLD, NEW)
    revoked, sender = shop.agent(2, OLD), shop.agent(1, NEW)
    revoked.register(**HOUR)
    sender.register(**HOUR)
    shop.cluster.await_route(revoked.id, 2)
    exchange(sender, revoked)
    shop.routers[2].kill()
    shop.reload([1, 3], NEW)
    sender.register(**HOUR)
    message = sender.tagged(client.Message(revoked.id, sender.id, b"secret"))
    shop.routers[3].signal(signal.SIGSTOP)
    shop.routers[2].launch()
    for step in range(200):
        if step == 150:
            assert str(revoked.id) in shop.routers[2].agents()
            assert "which secrets" in shop.routers[2].findings()["not_joined"]
            shop.routers[3].signal(signal.SIGCONT)
        sender.socket.sendto(message, sender.router)
        lab.clock.let_pass(0.01)
    assert not shop.routers[2].agents()
    while (got := revoked.receive(0.0)) is not None:
        assert got.type == client.ERROR


def test_one_wrong_file_locks_nobody_out(lab):
    shop = Shop(lab, 3)
    shop.reload([1], NEW)
    for number in (2, 3, 2):
        shop.stop(number)
        shop.start(number)
        assert shop.admitting(OLD) == [2, 3]
    shop.stop(3)
    lab.clock.let_pass(REPORTS_SECONDS)
    assert shop.admitting(OLD) == [2], "a running router keeps it, though its only peer does not"
    shop.stop(1, 2)
    shop.start(1, 2, 3)
    lab.clock.let_pass(REPORTS_SECONDS)
    assert shop.admitting(OLD) == [2, 3]


def test_a_router_that_is_restarted_with_a_wrong_file_changes_nothing_at_its_peer(lab):
    shop = Shop(lab, 2)
    shop.stop(1)
    shop.write(1, NEW)
    shop.start(1)
    lab.clock.let_pass(REPORTS_SECONDS)
    assert (shop.admitting(OLD), shop.admitting(NEW)) == ([2], [1])


def test_a_rotation_by_restarts_admits_the_new_secret_that_no_peer_has(lab):
    shop = Shop(lab, 2)
    for secrets in ((OLD, NEW), (NEW,)):
        for number in (1, 2):
            shop.stop(number)
            shop.write(number, *secrets)
            shop.start(number)
            assert all(shop.refusal(number, secret) is None for secret in secrets)
    assert not any("secret_revoked" in router.findings() for router in shop.routers.values())


def test_routers_that_return_together_do_not_vouch_for_each_other(lab):
    shop = Shop(lab, 3)
    shop.stop(2, 3)
    shop.reload([1], NEW)
    lab.clock.let_pass(0.1)
    shop.start(2, 3)
    assert shop.admitting(OLD) == []


def test_the_secrets_of_a_deleted_tenant_are_removed_too(lab):
    shop = Shop(lab, 2)
    shop.stop(2)
    peer = shop.routers[1]
    peer.configure([("tenant mail", keys) if header == "tenant shop" else (header, keys)
                    for header, keys in peer.sections])
    shop.reload([1], NEW)
    shop.start(2)
    assert shop.admitting(OLD) == []


def test_a_router_that_starts_in_a_partition_serves_and_then_follows_its_peers(lab):
    shop = Shop(lab, 2)
    shop.stop(2)
    shop.reload([1], NEW)
    shop.cluster.partition([2])
    shop.start(2)
    began = clock.now()
    shop.agent(2, OLD).register(**HOUR)
    assert_in_time(clock.now() - began, 5.5, "the wait for the seeds")
    shop.cluster.heal()
    shop.cluster.await_peers()
    began = clock.now()
    wait_until(lambda: not shop.routers[2].agents(), pause=0.1)
    assert_in_time(clock.now() - began, 3.0, "the removal")
    assert shop.admitting(OLD) == []


def test_replace_is_a_start(lab):
    shop = Shop(lab, 2)
    shop.agent(2, OLD).register(**HOUR)
    shop.reload([1], NEW)
    lab.clock.let_pass(REPORTS_SECONDS)
    before = shop.routers[2].process
    shop.routers[2].start("--replace")
    assert before.wait(HANG_SECONDS) == 0
    assert shop.admitting(OLD) == [] and not shop.routers[2].agents()


@pytest.mark.parametrize("numbers, limit", [((2,), 0.2), ((1, 2, 3), 0.6)])
def test_a_restart_with_the_right_file_hardly_delays_agents(lab, numbers, limit):
    shop = Shop(lab, 3)
    shop.stop(*numbers)
    shop.start(*numbers)
    began = clock.now()
    assert shop.admitting(OLD) == [1, 2, 3]
    assert_in_time(clock.now() - began, limit, "the check of the secrets")
