# SPDX-License-Identifier: BSD-3-Clause
"""Ports that demand tokens, keys or tags; replays; and the care of secrets."""
import os
import pathlib
import uuid

import pytest

from e2e.security.test_ownership import endpoint, refusal
from lab.cluster import exchange
from lab.keyed import COOKIE, HELLO, Prover, keyed, write_secrets
from lab.laboratory import TwoRouters, client, program
from lab.namespaces import run, wait_until
from lab.router import AdminError
from testkit.users import NOBODY, as_plain_user

SECRET, NEXT_SECRET = "first-secret-" * 3, "second-secret-" * 3


def site(lab, tenant=None, **edge1):
    """West with these keys on the port of host a1. The port of a2 stays open."""
    network = TwoRouters(lab)
    secrets = write_secrets(lab.folder / "secrets", SECRET)
    network.west.configure([*network.west.sections, ("port edge1", edge1),
                            ("tenant billing", {"secret_file": secrets, **(tenant or {})})])
    network.west.start()
    return network


def test_a_secret_is_good_for_what_its_tenant_lists(lab):
    network = site(lab, {"ids": "B111*", "capabilities": "billing/*, mail", "ports": "edge1",
                         "agents_max": 1}, identity="token")

    def agent(secret=SECRET, host="a1", beginning="b111"):
        plain = network.agent(host, agent=uuid.UUID(beginning + uuid.uuid4().hex[4:]))
        return keyed(plain, Prover(secret))
    assert "needs a token" in refusal(network.agent("a1"))
    assert "no tenant" in refusal(agent(NEXT_SECRET))
    assert "may not use this id" in refusal(agent(beginning="b112"))
    assert "may not use port edge2" in refusal(agent(host="a2"))
    assert "belongs to a tenant" in refusal(agent("", host="a2"))
    assert "capability mail/x" in refusal(agent(), capabilities=["mail/x"])
    for pattern in (("glob", "*/pay"), ("regex", "billing/a|.*")):
        assert "may not use capability" in refusal(agent(), patterns=[pattern])
    first = agent()
    first.register(capabilities=["billing/pay", "mail"], patterns=[("glob", "billing/*")])
    first.register()
    assert "has its 1 agents" in refusal(agent())
    assert network.west.command("tenant")["tenants"][0]["agents"] == 1
    first.deregister()
    agent().register()


def test_a_key_id_needs_its_key_on_every_port(lab):
    network = site(lab, identity="key")
    owner = Prover()
    assert "needs a client with a key" in refusal(network.agent("a1"))
    assert str(owner.key_id) in refusal(keyed(network.agent("a1"), owner))
    squatter = network.agent("a2", agent=owner.key_id)
    assert "follows from a key" in refusal(squatter)
    assert "follows from a key" in refusal(keyed(squatter, Prover()))
    agent = keyed(network.agent("a1"), owner, key_id=True)
    agent.register()
    exchange(agent, network.registered("a2"))


def test_a_stranger_gets_a_cookie_no_longer_than_its_question(lab):
    network = site(lab, require_cookie=True)
    assert "needs a client with a key" in refusal(network.agent("a1"))
    agent = keyed(network.agent("a1"), Prover(), key_id=True)
    guessed = agent.prover.prove(agent.control(client.REGISTER, b""), b"\x7f" * 24)
    assert agent.ask(guessed).type == COOKIE
    with pytest.raises(client.Refused, match="too-large"):
        agent.ask(agent.control(HELLO, b"").encode())
    assert not network.west.agents()
    assert "posthaste_signatures_total 0" in network.west.http("/metrics")[1]


@pytest.mark.parametrize("check", ["strict", "tag"])
def test_replays_change_nothing(lab, check):
    network = site(lab, source_check=check)
    agent = keyed(network.agent("a1"), Prover())
    agent.register(name="old")
    agent.heartbeat(load=900)
    agent.deregister()
    recorded = dict(agent.recorded)
    for sender in (agent, keyed(network.agent("a2"), Prover())):
        assert sender.ask(recorded[client.REGISTER]).type == COOKIE
    assert not network.west.agents()
    agent.register(name="new")
    assert agent.ask(recorded[client.REGISTER]).type == COOKIE
    assert agent.ask(recorded[client.DEREGISTER]).type == COOKIE
    with pytest.raises(client.Refused):
        agent.ask(recorded[client.HEARTBEAT])
    shown = network.west.command("show", "agent", agent.id)
    assert (shown["name"], shown["load_per_mille"]) == ("new", 0)


@pytest.mark.virtual
@pytest.mark.parametrize("check", ["strict", "tag"])
def test_a_replayed_heartbeat_renews_no_lease(lab, check):
    agent = keyed(site(lab, source_check=check).agent("a1"), Prover())
    agent.register(lease_ms=3000)
    agent.heartbeat()
    with pytest.raises(client.Refused, match="the lease has ended"):
        wait_until(lambda: not agent.ask(agent.recorded[client.HEARTBEAT]), 20.0, pause=0.1)


def test_tags_tell_agents_of_one_host_apart(lab, v6):
    network = site(lab, source_check="tag")
    agent, other = (keyed(network.agent("a1", v6), Prover(), key_id=True) for _ in range(2))
    receiver = network.registered("a2")
    agent.register()
    other.register()
    exchange(agent, receiver)
    in_flight = agent.recorded[client.MESSAGE]
    forged = client.Message(receiver.id, agent.id, b"forged")
    for datagram in (forged.encode(), other.tagged(forged), in_flight[:-1] + b"!"):
        other.socket.sendto(datagram, other.router)
    wait_until(lambda: network.west.drops("bad_tag") == 3)
    agent.register(name="again")
    agent.socket.sendto(in_flight, agent.router)
    assert receiver.receive(1.0).payload == bytes(4)


def test_secrets_rotate_without_a_lost_message_and_appear_nowhere(lab):
    network = site(lab, identity="token", source_check="tag")
    west, receiver = network.west, network.registered("a2")
    agent = keyed(network.agent("a1"), Prover(SECRET))
    agent.register()
    west.command("reload")
    agent.heartbeat()
    for secrets in ((SECRET, NEXT_SECRET), (NEXT_SECRET,)):
        write_secrets(lab.folder / "secrets", *secrets)
        assert west.command("reload")["changes"] == ["[tenant billing] secrets changed"]
        with pytest.raises(client.Refused, match="register again"):
            wait_until(lambda: not agent.heartbeat())
        exchange(agent, receiver)
        agent.prover.secret = NEXT_SECRET
        agent.register()
        assert [row["tokens"] for row in west.command("tenant")["secrets"]] == [
            int(secret == NEXT_SECRET) for secret in secrets]
    agent.prover.secret = SECRET
    assert "no tenant" in refusal(agent)
    shown = [west.command("show", "config"), west.command("tenant"), west.command("show", "log")]
    assert SECRET not in str(shown) and NEXT_SECRET not in str(shown)
    assert int(pathlib.Path(f"/proc/{west.process.pid}/coredump_filter").read_text(), 16) == 0


@pytest.mark.parametrize("mode, text, cause", [
    (0o644, SECRET.encode(), "other users have access"),
    (0o600, b"hunter2", "line 1 is not a valid secret"),
    (0o600, SECRET.encode("utf-16"), "line 1 is not printable UTF-8"),
    (0o600, b"# none\n", "has 0 secrets")],
    ids=["mode", "short", "utf16", "empty"])
@pytest.mark.sampled
def test_check_reload_and_start_refuse_a_bad_secret_file_alike(lab, mode, text, cause):
    west = site(lab).west
    (lab.folder / "secrets").write_bytes(f"\ufeff# saved on Windows\r\n {SECRET} \r\n".encode())
    assert west.command("reload")["changes"] == []
    (lab.folder / "secrets").write_bytes(text)
    (lab.folder / "secrets").chmod(mode)
    with pytest.raises(AdminError) as refused:
        west.command("reload")
    west.stop()
    for told in (refused.value.details[0], west.run("--check").stderr, west.run().stderr):
        assert cause in told and "hunter2" not in told


def test_a_secret_that_the_routers_user_may_not_read_names_that_user(lab):
    lab.folder.chmod(0o755)
    (lab.folder / "secrets").touch(0o000)
    (lab.folder / "router.ini").write_text(
        "[port agents]\ndevice = socket\naddresses = 127.0.0.1\n"
        f"[tenant billing]\nsecret_file = {lab.folder}/secrets\n")
    (lab.folder / "router.ini").chmod(0o644)
    told = run(*as_plain_user(), "./posthaste", "--check", lab.folder / "router.ini", check=False,
               cwd=lab.build / "controlplane").stderr
    assert f"Permission denied; the router runs as uid {os.geteuid() or NOBODY}, which" in told


def test_after_new_rules_a_tenant_gets_its_ids_and_key_ids_still_need_their_key(lab):
    network = site(lab)
    west, squatter = network.west, network.registered("a2")
    owner = keyed(network.agent("a1"), Prover(), key_id=True)
    owner.register()
    west.configure([*west.sections, ("tenant billing", {"ids": squatter.id})])
    west.command("reload")
    keyed(network.agent("a1", agent=squatter.id), Prover(SECRET)).register()
    owner.prover.key = Prover().key
    assert refusal(owner) == "the signature is wrong"


def test_a_static_agent_gets_a_session_key_by_registering(lab):
    network = site(lab, source_check="tag")
    agent = keyed(network.agent("a1"), Prover())
    network.west.command("agent", "add", agent.id, port="edge1", address=endpoint(agent))
    agent.register()
    assert agent.heartbeat() == "running"
    exchange(agent, network.registered("a2"))


def test_a_short_prefix_reserves_no_key_ids(lab):
    network = site(lab, {"ids": "5*"})
    west, listed = network.west, Prover(NEXT_SECRET)
    other = {"secret_file": write_secrets(lab.folder / "other", NEXT_SECRET), "ids": listed.key_id}
    west.configure([*west.sections, ("tenant other", other)])
    west.command("reload")
    for prover in (Prover(), Prover(SECRET), listed):
        keyed(network.agent("a1"), prover, key_id=True).register()
    listed.secret = SECRET
    refusal(keyed(network.agent("a1"), listed, key_id=True))
    refusal(network.agent("a1", agent=uuid.UUID("5048" + uuid.uuid4().hex[4:])))
    assert [row["cause"] for row in west.command("show", "refusals")["causes"]] == [
        "reserved_id", "tenant_id"]


@pytest.mark.parametrize("item, message", [("settings_difer", "did you mean settings_differ?"),
                                           ("settings_differ: rules", "without a space"),
                                           ("settings_differ:mtu", "routers compare no key 'mtu'")])
def test_a_mistyped_item_of_ignore_advice_is_refused(build, tmp_path, item, message):
    file = tmp_path / "router.ini"
    file.write_text(f"[system]\nignore_advice = {item}\n"
                    "[port e]\ndevice = socket\naddresses = ::1\n")
    done = run(program(build, "posthaste"), "--check", file, check=False)
    assert done.returncode == 2 and message in done.stderr
