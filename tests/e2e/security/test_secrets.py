# SPDX-License-Identifier: BSD-3-Clause
"""What operators see of secrets and refusals, and the steps of security.md with real clients."""
import concurrent.futures
import contextlib
import json
import socket
import threading
import uuid

import pytest

from e2e.security.test_identity import NEXT_SECRET, SECRET, site
from e2e.security.test_ownership import endpoint, refusal
from lab.keyed import Prover, keyed, write_secrets
from lab.laboratory import client
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.agents.driver import PATIENCE, Agent
from testkit.steady_cluster import steady_cluster

TOKEN = [(f"port edge{number}", {"identity": "token"}) for number in (0, 1)]


@pytest.fixture(name="clients", scope="module")
def both_clients_of_both_releases(earlier_clients):
    return [(language, release) for release in (None, earlier_clients)
            for language in ("python", "c")]


def change(router, *sections):
    router.configure([*router.sections, *sections])
    router.command("reload")


def using(router):
    """The agents of each secret."""
    return [secret["agents"] for secret in router.command("tenant")["secrets"]]


def without_token(router):
    return sum(port["without_token"] for port in router.command("tenant")["ports"])


def await_registrations(router, count):
    """Until that many agents have registered since the rules changed."""
    wait_until(lambda: sum(row["tokens"] for row in router.command("tenant")["secrets"]) >= count,
               PATIENCE, "the agents have registered again")


class Traffic:
    """Each agent asks the next one, round after round."""

    def __init__(self, agents):
        self.agents = agents
        self.lock = threading.Lock()  # of `agents`
        self.rounds = 0
        self.ended = threading.Event()

    def run(self):
        while not self.ended.wait(0.01):
            with self.lock:
                for agent, other in zip(self.agents, self.agents[1:] + self.agents[:1]):
                    assert agent.reaches(other.id)
                self.rounds += 1

    @contextlib.contextmanager
    def running(self):
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            job = pool.submit(self.run)
            try:
                yield self
                rounds = self.rounds
                wait_until(lambda: job.done() or self.rounds > rounds + 1, PATIENCE)
            finally:
                self.ended.set()
            job.result()

    def replace(self, index, agent):
        with self.lock:
            old, self.agents[index] = self.agents[index], agent
        old.close()


def test_a_site_goes_from_open_to_token_without_a_failed_request(hosts, clients, tmp_path):
    router, secret = hosts.router, write_secrets(tmp_path / "secret", SECRET)
    tenant = ("tenant billing", {"secret_file": secret})
    agents = [Agent(hosts, host, *kind) for host, kind in zip("abab", clients)]
    with Traffic([agent.registered() for agent in agents]).running() as traffic:
        change(router, tenant)
        for index, (host, kind) in enumerate(zip("abab", clients)):
            waiting = router.command("show", "agents", secret="none")["agents"]
            assert len(waiting) == without_token(router) == 4 - index
            assert agents[index].id in [row["agent"] for row in waiting]
            traffic.replace(index, Agent(hosts, host, *kind, secret_file=secret).registered())
        wait_until(lambda: without_token(router) == 0, PATIENCE)
        change(router, *TOKEN)
        await_registrations(router, 4)
    assert using(router) == [4]
    assert router.command("show", "refusals") == {"causes": [], "latest": []}
    assert "needs a token" in Agent(hosts, "a", "python").failure("Refused")


def test_the_counts_tell_when_the_old_secret_can_go(hosts, clients, tmp_path):
    router, ours = hosts.router, write_secrets(tmp_path / "router", SECRET)
    files = [write_secrets(tmp_path / f"agent{number}", SECRET) for number in range(4)]
    change(router, ("tenant billing", {"secret_file": ours}), *TOKEN)
    agents = [Agent(hosts, host, *kind, secret_file=file)
              for host, kind, file in zip("abab", clients, files)]
    with Traffic([agent.registered() for agent in agents]).running():
        write_secrets(ours, SECRET, NEXT_SECRET)
        router.command("reload")
        assert using(router) == [4, 0]
        await_registrations(router, 4)
        for file in files[1:]:
            file.write_text(f"# CR alone\r{NEXT_SECRET}\r" if file == files[1] else NEXT_SECRET)
        router.command("reload")
        wait_until(lambda: using(router) == [1, 3], PATIENCE)
        old, new = (secret["id"] for secret in router.command("tenant")["secrets"])
        assert [row["agent"] for row in router.command("show", "agents", secret=old)["agents"]] == [
            agents[0].id]
        assert f'posthaste_secret_agents{{tenant="billing",secret="{new}"}} 3\n' in \
            router.http("/metrics")[1]
        write_secrets(files[0], NEXT_SECRET)
        router.command("reload")
        wait_until(lambda: using(router) == [0, 4], PATIENCE)
        write_secrets(ours, NEXT_SECRET)
        router.command("reload")
        await_registrations(router, 4)
    assert router.command("show", "refusals")["causes"] == []
    agents[0].close()
    assert using(router) == [3]


@pytest.mark.parametrize("store", [False, True], ids=["without a store", "with a store"])
@pytest.mark.sampled
def test_the_counts_outlast_restarts_and_end_with_the_lease(lab, store):
    network = site(lab, identity="token")
    west = network.west
    write_secrets(lab.folder / "secrets", SECRET, NEXT_SECRET)
    if store:
        west.configure([*west.sections, ("store", {"path": lab.folder / "store.db"})])
    assert west.stop() == 0
    west.start()
    agents = [keyed(network.agent("a1", agent=uuid.uuid4()), Prover(SECRET)) for _ in range(3)]
    for agent in agents:
        agent.register()
    agents[0].prover.secret = NEXT_SECRET
    agents[0].register()
    agents[1].register(name="its acknowledgement waits for all earlier changes")
    assert using(west) == [2, 1]
    (west.kill if store else west.stop)()
    assert using(west.start()) == [2, 1]
    before = west.process
    assert using(west.start("--replace")) == [2, 1] and before.wait(HANG_SECONDS) == 0
    agents[0].register(lease_ms=1_000)
    wait_until(lambda: using(west) == [2, 0])


def test_an_agent_that_moves_is_counted_at_its_new_router_only(lab):
    tenant = ("tenant billing", {"secret_file": write_secrets(lab.folder / "secrets", SECRET)})
    cluster = steady_cluster(lab, 2, extra=[tenant])
    cluster.start()
    first = keyed(cluster.unregistered(1), Prover(SECRET))
    first.register()
    cluster.await_route(first.id, 1)
    assert [using(cluster.routers[number]) for number in (1, 2)] == [[1], [0]]
    keyed(cluster.unregistered(2, first.id), first.prover).register(epoch=1)
    wait_until(lambda: [using(cluster.routers[number]) for number in (1, 2)] == [[0], [1]])


def test_a_static_agent_counts_once_it_registers(lab):
    network = site(lab)
    west, agent = network.west, keyed(network.agent("a1"), Prover())
    west.command("agent", "add", agent.id, port="edge1", address=endpoint(agent))
    assert without_token(west) == 0
    agent.register()
    assert (without_token(west), using(west)) == (1, [0])
    agent.prover.secret = SECRET
    agent.register()
    assert (without_token(west), using(west)) == (0, [1])
    west.command("agent", "remove", agent.id)
    assert (without_token(west), using(west)) == (0, [0])


TOLD = """
import posthaste, sys
def tell(state, error):
    print(error or "ready", flush=True)
posthaste.blocking.Agent(sys.argv[1], secret_file=sys.argv[2], on_state=tell).run()
"""


@pytest.mark.timed
@pytest.mark.smoke
def test_router_and_agent_say_that_a_secret_was_removed(hosts, tmp_path):
    router, ours = hosts.router, write_secrets(tmp_path / "router", SECRET)
    change(router, ("tenant billing", {"secret_file": ours}), *TOKEN)
    process = hosts.script("a", TOLD, write_secrets(tmp_path / "agent", SECRET))
    [(agent, row)] = router.agents().items()
    with socket.socket(socket.AF_UNIX) as admin, admin.makefile() as events:
        admin.settimeout(HANG_SECONDS)
        admin.connect(str(router.socket))
        admin.sendall(b'{"command": ["events", "--topic", "agents"]}\n')
        write_secrets(ours, NEXT_SECRET)
        router.command("reload")
        event = json.loads(events.readline())["data"]
    assert "it was removed" in process.stdout.readline()
    where = f"10.61.0.2:{row['udp_port']}"
    assert (event["event"], event["agent"]) == ("agent refused", agent)
    assert event["detail"].startswith(f"at {where} on port edge0: removed_secret: ")
    assert router.command("show", "refusals", agent=agent)["latest"][0].items() >= {
        "agent": agent, "endpoint": where, "port": "edge0", "cause": "removed_secret",
        "error": "unauthorised", "was_registered": True}.items()
    assert router.command("tenant")["tenants"][0]["stale_secret"] == 1
    router.await_logged(f"warning agent {agent} refused at {where} on port edge0: removed_secret")


def refuse_for_each_cause(lab):
    """Checks the cause of each refusal, and returns the network."""
    network = site(lab, {"ids": "b111*", "capabilities": "billing/*", "ports": "edge1",
                         "agents_max": 1}, identity="token")
    west = network.west

    def agent(secret=SECRET, host="a1", beginning="b111"):
        plain = network.agent(host, agent=uuid.UUID(beginning + uuid.uuid4().hex[4:]))
        return keyed(plain, Prover(secret))

    def cause(refused, **options):
        text = refusal(refused, **options)
        [row] = west.command("show", "refusals", agent=str(refused.id))["latest"]
        assert (row["text"], row["endpoint"]) == (text, endpoint(refused))
        return row["cause"]
    assert cause(agent(NEXT_SECRET)) == "unknown_secret"
    assert cause(agent(NEXT_SECRET, host="a2")) == "unknown_secret"
    assert cause(agent("", host="a2")) == "reserved_id"
    assert cause(agent(host="a2")) == "tenant_port"
    assert cause(agent(beginning="b112")) == "tenant_id"
    assert cause(agent(), capabilities=["mail"]) == "tenant_capability"
    assert cause(network.agent("a2", agent=Prover().key_id)) == "wrong_key"
    assert cause(agent("", "a2", "0001"), patterns=[("regex", "a|b")]) == "regex_forbidden"
    agent().register()
    assert cause(agent()) == "tenant_full"
    assert cause(agent("")) == "no_token"
    holder = agent("", "a2", "0002")
    west.command("agent", "add", holder.id, port="edge2", address=endpoint(holder))
    assert cause(network.agent("a2", agent=holder.id)) == "id_in_use"
    return network


def test_each_refusal_has_its_cause(lab):
    west = refuse_for_each_cause(lab).west
    assert 'posthaste_refusals_total{cause="no_token"} 1\n' in west.http("/metrics")[1]


@pytest.mark.parametrize("has_http", [pytest.param(False, marks=pytest.mark.virtual),
                                      pytest.param(True, marks=pytest.mark.timed)])
def test_a_flood_of_refusals_leaves_one_line_and_the_other_causes(lab, has_http):
    network = refuse_for_each_cause(lab)
    west = network.west
    flooder = network.agent("a1")
    for _ in range(299):
        flooder.id = uuid.uuid4()
        with pytest.raises(client.Refused):
            flooder.register()
    shown = west.command("show", "refusals")
    assert {"cause": "no_token", "count": 300} in shown["causes"]
    assert {row["cause"] for row in shown["latest"]} == {row["cause"] for row in shown["causes"]}
    if has_http:
        assert 'posthaste_refusals_total{cause="no_token"} 300\n' in west.http("/metrics")[1]
    assert wait_until(lambda: west.log_text().count("no_token")) <= 3


@pytest.mark.slow
def test_a_tenant_with_ids_admits_key_files_unless_it_lists_keys(hosts, tmp_path):
    secret = write_secrets(tmp_path / "secret", SECRET)
    change(hosts.router, ("tenant billing", {"secret_file": secret, "ids": "b111*"}), *TOKEN)
    assert Agent(hosts, "a", "c", secret_file=secret).failure("Refused").endswith(
        "give the client a key file and no id, or an id that begins with b111")
    listed = Agent(hosts, "a", "python", secret_file=secret, key_file=tmp_path / "one").registered()
    listed.close()

    def other():
        return Agent(hosts, "a", "c", secret_file=secret, key_file=tmp_path / "two")
    change(hosts.router, ("tenant billing", {"ids": f"b111*, {listed.id}"}))
    assert "not in the tenant's ids" in other().failure("Refused")
    change(hosts.router, ("tenant billing", {"ids": "b111*"}),
           ("tenant keys", {"secret_file": write_secrets(tmp_path / "keys", NEXT_SECRET),
                            "ids": "5048*"}))
    assert "may not use this id" in other().failure("Refused")
