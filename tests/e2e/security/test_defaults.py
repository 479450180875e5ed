# SPDX-License-Identifier: BSD-3-Clause
"""Who gets in when the file sets none of the keys that decide it."""
import base64
import contextlib
import dataclasses
import socket
import sqlite3
import uuid

import pytest

from e2e.security.test_identity import NEXT_SECRET, SECRET
from e2e.security.test_ownership import refusal
from e2e.security.test_revocation import HOUR, await_only, cause_of_refusal
from lab.keyed import Prover, keyed, write_secrets
from lab.laboratory import TwoRouters, client
from lab.namespaces import wait_until
from lab.site_agent import SiteAgent
from lab.timing import HANG_SECONDS
from testkit.steady_cluster import steady_cluster

import posthaste

pytestmark = pytest.mark.product_defaults
THROUGH_GATE, TRUSTED_CLIENT = 1_024, 2_048
LOOPBACK = "127.0.0.1"


class Laptop:
    """A router on loopback in a namespace of its own, and its agents."""

    def __init__(self, lab, *sections, **port):
        self.lab, self.space = lab, lab.namespace("laptop")
        self.router = lab.router("r", [
            ("port agents", {"device": "socket", "addresses": LOOPBACK, **port}), *sections],
            self.space).start()

    def plain(self, flags=0, agent=None):
        made = self.lab.agent(self.space, LOOPBACK, LOOPBACK, agent)
        made.request_flags = flags
        return made

    def with_key(self, flags=0):
        made = keyed(self.plain(), Prover())
        control = made.control  # a gate sets its flags only in a register
        made.control = lambda kind, payload: dataclasses.replace(
            control(kind, payload), flags=flags if kind == client.REGISTER else 0)
        return made

    def library(self, secret="", offers=()):
        """An open agent of the Python package, which keeps the data of its messages."""
        file = secret and write_secrets(self.lab.folder / uuid.uuid4().hex, secret)
        made = SiteAgent(LOOPBACK, secret_file=file or None)
        for name in offers:
            made.serve(name, made.take)
        closing = contextlib.ExitStack()
        closing.callback(made.abandon)
        self.lab.closing.append(closing)
        with self.space.entered():
            made.open(HANG_SECONDS)
        return made.echo()

    def close_port(self):
        del dict(self.router.sections)["port agents"]["identity"]
        self.router.configure(self.router.sections)


def tenant(lab, name, secret):
    return f"tenant {name}", {"secret_file": write_secrets(lab.folder / name, secret)}


def test_a_tenant_closes_the_port(lab):
    laptop = Laptop(lab, tenant(lab, "shop", SECRET))
    laptop.library(SECRET)
    for secret, error in (("", "needs a token"), (NEXT_SECRET, "no tenant of this router has")):
        with pytest.raises(posthaste.Refused, match=error):
            laptop.library(secret)
    assert len(laptop.router.agents()) == 1


@pytest.mark.parametrize("has_tenant", [False, True])
def test_an_open_port_refuses_an_unknown_secret(lab, has_tenant):
    laptop = Laptop(lab, *[tenant(lab, "shop", SECRET)] * has_tenant, identity="open")
    laptop.library()
    with pytest.raises(posthaste.Refused, match="compare it" if has_tenant else r"add a \[tenant"):
        laptop.library(NEXT_SECRET)
    assert laptop.router.command("show", "refusals")["latest"][0]["cause"] == "unknown_secret"


def test_tenants_do_not_get_each_others_messages(lab):
    laptop = Laptop(lab, tenant(lab, "production", SECRET), tenant(lab, "staging", NEXT_SECRET))
    ours, theirs = (laptop.library(secret, ["charge", "events/*"])
                    for secret in (SECRET, NEXT_SECRET))
    wait_until(lambda: laptop.router.command("show", "capabilities")["waiting"] == 0)
    caller = laptop.library(SECRET)
    for _ in range(20):
        caller.request("charge", b"request", timeout=HANG_SECONDS)
        caller.send("events/paid", b"event", to_all=True)
    caller.flush(HANG_SECONDS)
    with pytest.raises(posthaste.Forbidden):
        caller.request(theirs.id, b"by id", timeout=HANG_SECONDS)
    wait_until(lambda: len(ours.received) == 40)
    assert not theirs.received


def test_a_process_on_an_agents_host_cannot_send_as_that_agent(lab):
    laptop = Laptop(lab, tenant(lab, "shop", SECRET))
    agent, receiver = laptop.library(SECRET), laptop.library(SECRET)
    neighbour = laptop.plain(agent=agent.id)
    for _ in range(10):
        neighbour.send(receiver.id, b"forged")
    wait_until(lambda: laptop.router.drops("bad_tag") == 10)
    agent.request(receiver.id, b"real", timeout=HANG_SECONDS)
    assert receiver.received == [b"real"]


def test_a_gate_does_not_open_a_loopback_port_to_strangers(lab):
    laptop = Laptop(lab)
    laptop.with_key(THROUGH_GATE | TRUSTED_CLIENT).register()
    assert cause_of_refusal(laptop.router, laptop.plain(THROUGH_GATE)) == "untrusted_client"
    text = refusal(laptop.with_key(THROUGH_GATE))
    assert all(fix in text for fix in ("secret", "certificate", "identity = open"))
    assert {row["text"] for row in laptop.router.command("show", "refusals")["latest"]} == {text}
    wait_until(lambda: text in laptop.router.log_text())


@pytest.mark.parametrize("change, store", [("reload", False), ("crash", True), ("restart", False),
                                           ("replace", False)])
@pytest.mark.sampled
def test_closing_a_loopback_port_removes_the_strangers_of_a_gate(lab, change, store):
    laptop = Laptop(lab, *[("store", {"path": lab.folder / "store.db"})] * store, identity="open")
    router, staying = laptop.router, []
    for flags in (THROUGH_GATE, THROUGH_GATE | TRUSTED_CLIENT, 0):
        for agent in (laptop.plain(flags), laptop.with_key(flags)):
            agent.register(**HOUR)
            staying += [agent] * (flags != THROUGH_GATE)
    laptop.close_port()
    before = router.process
    {"reload": lambda: router.command("reload"),
     "crash": lambda: (router.kill(), router.start()),
     "restart": lambda: (router.stop(), router.start()),
     "replace": lambda: (router.start("--replace"), before.wait(HANG_SECONDS))}[change]()
    await_only(router, *staying)


def test_agents_that_an_earlier_release_has_stored_lose_their_admission(lab):
    """It has written the secret 1 for an unknown one, and nothing for the client of a gate."""
    path = lab.folder / "store.db"
    laptop = Laptop(lab, ("store", {"path": path}), identity="open")
    router = laptop.router
    unknown, stranger, stays = laptop.with_key(), laptop.with_key(THROUGH_GATE), laptop.with_key()
    for agent in (unknown, stranger, stays):
        agent.register(**HOUR)
    assert router.stop() == 0
    with contextlib.closing(sqlite3.connect(path)) as store, store:
        store.execute("DELETE FROM secret")
        store.execute("INSERT INTO secret SELECT id, 1, udp_port FROM agent WHERE id = ?",
                      [unknown.id.bytes])
    laptop.close_port()
    assert router.start().command("show", "store")["loaded"] == 3
    refusal(stranger)
    await_only(router, stays)


def test_a_cluster_beyond_loopback_does_not_start_without_a_keyring(lab):
    router = steady_cluster(lab, 1, extra=[tenant(lab, "shop", SECRET)]).routers[1]
    done = router.run()
    assert done.returncode != 0 and "keyring = off" in done.stderr


@pytest.mark.virtual
def test_a_router_without_the_key_does_not_join(lab):
    cluster = steady_cluster(lab, 2, extra=[tenant(lab, "shop", SECRET)])
    key = write_secrets(lab.folder / "keyring", base64.b64encode(bytes(32)).decode())
    for router, keyring in zip(cluster.routers.values(), (key, "off")):
        router.configure([*router.sections, ("cluster", {"keyring": keyring})])
        router.start()
    lab.clock.let_pass(10.0)
    assert not cluster.peers(1) and not cluster.peers(2)


def test_a_member_without_tenants_admits_nobody_beside_one_that_has_them(lab):
    space, routers = lab.namespace("host"), []
    for address in ("127.0.0.1", "127.0.0.2"):
        socket_port = {"device": "socket", "addresses": address}
        routers.append(lab.router(f"r{len(routers)}", [
            ("port agents", socket_port),
            ("port routers", socket_port | {"role": "fabric", "udp_port": 4748}),
            ("cluster", {"address": address, "seeds": LOOPBACK})], space).start())
    closed, forgotten = routers
    agent = lab.agent(space, "127.0.0.2", "127.0.0.2")
    agent.register(**HOUR)
    closed.configure([*closed.sections, tenant(lab, "shop", SECRET)])
    closed.command("reload")
    wait_until(lambda: not forgotten.agents(), HANG_SECONDS, "the agent's removal")
    refusal(agent)
    assert "other routers have tenants" in str(forgotten.command("show", "refusals"))
    forgotten.configure([*forgotten.sections, ("port agents", {"identity": "open"})])
    forgotten.command("reload")
    agent.register()


def test_a_fabric_port_without_peers_accepts_no_router(lab):
    network = TwoRouters(lab)
    for router in (network.west, network.east):
        router.configure(
            network.sections(router.name, {"identity": "open"}, {"path_timeout_ms": 0}))
    west = network.west
    west.configure([each for each in west.sections if not each[0].startswith("route")])
    west.start()
    network.east.start()
    receiver, sender = network.registered("a1"), network.registered("b1")
    wait_until(lambda: sender.send(receiver.id, b"unknown") and west.drops("foreign_router"),
               pause=0.05)
    assert receiver.receive(0.0) is None


def test_routers_that_have_run_alone_form_a_cluster_under_their_host_names(lab):
    """The packaged file has no name, and its router runs once before it gets a [cluster]."""
    router = steady_cluster(lab, 1, {"keyring": "off"}, [
        ("port edge1", {"identity": "open"}), ("store", {"path": lab.folder / "store.db"})
    ]).routers[1]
    clustered = router.sections
    router.socket = router.folder / "posthaste.sock"

    def start_unnamed(sections):
        router.configure(sections)
        router.ini.write_text(router.ini.read_text().replace("name = r1\n", ""))
        return router.start()
    start_unnamed([section for section in clustered
                   if section[0] not in ("cluster", "port fabric")]).stop()
    [own] = start_unnamed(clustered).command("show", "peers")["peers"]
    assert own["name"] == socket.gethostname()
