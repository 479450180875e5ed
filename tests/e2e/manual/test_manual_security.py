# SPDX-License-Identifier: BSD-3-Clause
"""The security procedures of the manual on its three machines, each twice and under traffic."""
import json
import os
import re
import shutil
import sys

import pytest
import yaml

from e2e.manual.test_manual_site import Machines
from lab.laboratory import ROOT
from lab.link import Link
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.gate_ends import SAY
from testkit.page import MANUAL, code_blocks

pytestmark = pytest.mark.slow

ROUTERS = ["10.9.0.1", "10.9.0.2", "10.9.0.3"]
AGENT = f"""
role, options, *routers = sys.argv[1:]
agent = posthaste.Agent(*routers, on_state=lambda state, _: say(state), **eval(options))
async def call():
    async with agent:
        ended = asyncio.ensure_future(agent.told_to_end())
        while not (await asyncio.wait([ended], timeout=0.03))[0]:
            try:
                await agent.request("billing/pay", b"", timeout={HANG_SECONDS})
                say("ok")
            except posthaste.PosthasteError as error:
                say("failed", repr(error))
if role == "provider":
    agent.serve("billing/pay", lambda request: b"")
asyncio.run(agent.run() if role == "provider" else call())
"""
TENANTS = {"provider": "billing", "caller": "shop"}
NEW_SECRET = "head -c 32 /dev/urandom | base64"
ORDERS = ("provider", "caller"), ("caller", "provider")  # in which the agents restart


def steps_of(heading):
    section = (MANUAL / "security.md").read_text().split(f"# {heading}\n")[1].split("\n#")[0]
    return [" ".join(step.split()) for step in re.findall(r"^\d\. .*(?:\n   .*)*", section, re.M)]


class Site(Machines):
    """Two providers and two callers, on different routers. Their secrets are in the home folder of
    the first machine."""

    def __init__(self, lab):
        super().__init__(lab, long_timeouts=True)
        self.lab, self.secured, self.started = lab, self.ini, []
        self.first.run("kill %posthaste-agent && wait %posthaste-agent")
        self.agents = {role: [self.start(role, number) for number in range(2)] for role in TENANTS}

    def start(self, role, number, has_secret=True, routers=None, **options):
        if has_secret:
            options["secret_file"] = str(self.first.home / f"{TENANTS[role]}.secret")
        at = number + (role == "caller")
        made = Link(self.lab, "-c", SAY + AGENT, role, repr(options),
                    *routers or ROUTERS[at:] + ROUTERS[:at], space=self.first.space,
                    binary=sys.executable, cwd=self.first.home,
                    env={**os.environ, "PYTHONPATH": str(ROOT / "tools/client")})
        made.PREFIX = "> "
        made.await_line("^registered")
        self.started.append(made)
        return made

    def restart(self, order, has_secret=True):
        for role in order:
            for number, old in enumerate(self.agents[role]):
                self.agents[role][number] = self.start(role, number, has_secret)
                assert old.stop() == 0
            self.flows()

    def flows(self):
        for caller in self.agents["caller"]:
            caller.await_line("^(ok|failed)", len(caller.lines("^(ok|failed)")) + 5)

    def failures(self):
        self.flows()
        return [line for agent in self.started for line in agent.lines("^failed")]

    def everywhere(self, block):
        for machine in self.all:
            machine.type(block)

    def reload(self, ini=None):
        """One router at a time, with traffic in between."""
        self.ini = ini or self.ini
        for machine in self.all:
            machine.save(machine.INI, self.ini)
            machine.run("posthastectl reload")
            self.flows()

    def ask(self, command, machine=None):
        output = (machine or self.first).run(f"posthastectl --json {command}", status=None)
        return json.JSONDecoder().raw_decode(output[output.index("{"):])[0]

    def await_everywhere(self, command, holds):
        wait_until(lambda: all(holds(self.ask(command, machine)) for machine in self.all),
                   HANG_SECONDS, command, pause=0.1)

    def admits(self, secret, router):
        output = self.first.run(f"posthaste-agent --router {router} --secret-file {secret} "
                                f"--timeout {HANG_SECONDS} request billing/pay x", status=None)
        assert "[status 0]" in output or "unauthorised" in output, output
        return "[status 0]" in output


@pytest.fixture(name="site")
def site_under_traffic(lab):
    return Site(lab)


def test_an_open_port_is_closed_without_a_failed_call(site):
    add, _, wait, require, enforce = steps_of("Close an open port without downtime")
    listing = re.search("`posthastectl (show agents .*?)`", wait)[1].replace("PORT", "agents")
    dry_run = re.sub("secret_file = .*\n", r"\g<0>enforce = no\n" if "`enforce = no`" in add
                     else r"\g<0>", site.secured)
    open_ports = dry_run.replace("[port agents]\n", "[port agents]\nidentity = open\n")
    assert "Remove `identity = open`" in require and "remove" in enforce
    for order in ORDERS:
        site.reload(open_ports)  # the way back to an open cluster
        site.restart(order, has_secret=False)
        site.reload(open_ports[:open_ports.index("[tenant")])
        site.reload(open_ports)
        site.restart(order)
        site.await_everywhere(listing, lambda answer: not answer["agents"])
        site.reload(dry_run)
        site.reload(site.secured)
        site.first.type(site.gate)
        assert site.failures() == []


def test_secrets_rotate_without_a_failed_call(site):
    assert len(steps_of("Secret rotation")) == 5
    for order in ORDERS:
        for role in order:
            file = f"{TENANTS[role]}.secret"
            site.first.type(f"cp {file} old.secret\n(umask 077; {NEW_SECRET} > new.secret)")
            site.copy("new.secret")
            site.everywhere(f"cat new.secret >> /etc/posthaste/{file}")
            site.reload()
            site.first.run(f"cp new.secret {file}.tmp && mv {file}.tmp {file}")
            site.restart([role] if role == order[0] else [])  # a restart is allowed, not needed
            site.reload()
            site.await_everywhere("tenant", lambda answer, role=role: not any(
                row["agents"] for row in answer["secrets"]
                if (row["tenant"], row["secret"]) == (TENANTS[role], 1)))
            site.everywhere(f"sed -i 1d /etc/posthaste/{file}")
            site.reload()
            assert not site.admits("old.secret", ROUTERS[2])
        site.first.type(site.gate)
    assert site.failures() == []


def test_each_cluster_key_rotation_leaves_only_the_new_key(site):
    for machine, order in zip(site.all[:2], ORDERS, strict=True):
        before = site.ask("cluster keys list")["keys"]
        machine.type(*code_blocks(MANUAL / "security.md", "change-the-clusters-key"))
        (after,) = site.ask("cluster keys list")["keys"]
        assert after not in before and after["members"] == after["primary"] == 3
        site.restart(order)
    assert site.failures() == []


def test_a_keyring_is_added_within_the_timeout_of_calls(site):
    stop, start = code_blocks(MANUAL / "security.md", "add-a-keyring")
    for order in ORDERS:
        for ini in (re.sub("keyring = .*", "keyring = off", site.secured), site.secured):
            for machine in site.all:
                machine.save(machine.INI, ini)
            site.everywhere(stop)
            site.everywhere(start)
            site.first.type(site.gate)
            assert len(site.ask("cluster keys list").get("keys", [])) == (ini == site.secured)
            site.flows()
        site.restart(order)
    assert site.failures() == []


def test_the_only_secret_is_revoked_also_at_a_router_that_was_down(site):
    generate, install = code_blocks(MANUAL / "security.md", "replace-a-secret")
    (check,) = code_blocks(MANUAL / "security.md", "revoke-while-down")
    *running, down = site.all
    for returns_too_early in (False, True):
        site.first.run("cp shop.secret old.secret")
        down.run("systemctl stop posthaste")
        site.first.type(generate)
        site.copy("shop.secret")
        for machine in running:
            machine.type(install)
        if returns_too_early:
            down.run("systemctl start posthaste")
            wait_until(lambda: "secret_revoked" in str(site.ask("check", down)), HANG_SECONDS,
                       "the refusal", pause=0.1)
            assert "secret_revoked" in site.first.run(check.replace("60", "1").strip(), status=1)
            assert not site.admits("old.secret", ROUTERS[2])
            down.type(install)
        else:
            down.type(f"{install.splitlines()[0]}\nsystemctl start posthaste")
        site.first.type(check)
        assert not any(site.admits("old.secret", router) for router in ROUTERS)
        for caller in site.agents["caller"]:  # without a restart
            caller.await_line("^ok", len(caller.lines("^ok")) + 1)


def test_a_tenant_of_subscribers_gets_the_topic_of_an_exclusive_tenant(site):
    section, commands = code_blocks(MANUAL / "security.md", "share-a-topic")
    listen, publish = commands.splitlines()
    site.first.run(f"(umask 077; {NEW_SECRET} > billing-events.secret)")
    site.copy("billing-events.secret")
    site.everywhere("install -m 600 billing-events.secret /etc/posthaste/")
    site.reload(site.ini + section)
    for count, lines in ((1, 1), (2, 3)):  # the second event goes to two subscribers
        site.first.run(listen)
        site.await_everywhere("show capabilities", lambda answer, count=count: any(
            row["subscribers"] == count for row in answer["capabilities"]))
        site.first.run(publish)
        wait_until(lambda lines=lines: site.first.log.read_text().count('"order-42"') == lines,
                   HANG_SECONDS, "the event")
    site.first.run("posthastectl policy explain billing shop", status=1)
    site.first.run("posthastectl policy explain shop billing-events", status=1)
    assert site.failures() == []


def test_gates_close_revoked_clients_and_prometheus_scrapes_everything(site):
    certify, settings, install, request = code_blocks(MANUAL / "cluster.md", "three-machines-gate")
    revoke, reload = code_blocks(MANUAL / "gate.md", "revoke-a-certificate")
    first, gates = site.first, [f"wss://{address}:4748" for address in ROUTERS[:2]]
    first.type(certify)
    first.save("gate.conf", settings)
    for machine in site.all[:2]:
        if machine is not first:
            site.copy("gate.pem", "gate.key", "ca.pem", "crl.pem")
            machine.save("gate.conf", settings)
        machine.type(install)
    request = request.replace("billing/upper", "billing/pay")
    first.type(request.replace(" request ", f" --timeout {HANG_SECONDS} request "))
    issue = next(line for line in certify.splitlines() if "CN=laptop" in line)
    clients = {}
    for name in ("kept", "lost", "stolen"):
        first.run(issue.replace("laptop", name))
        clients[name] = site.start("caller", 0, routers=gates, ca_file="ca.pem",
                                   cert_file=f"{name}.pem", cert_key_file=f"{name}.key")
    site.agents["caller"].append(clients["kept"])
    for name in ("lost", "stolen"):
        first.type(revoke.replace("laptop", name))
        site.copy("crl.pem")
        for machine in reversed(site.all[:2]):
            machine.type(reload)
        wait_until(lambda name=name: f"CN={name} is revoked" in first.journal.read_text())
        first.run(request.replace("laptop", name).strip(), status=1)
        site.started.remove(clients[name])
        clients[name].kill()
    assert site.failures() == [] and len(clients["kept"].lines("^registered")) == 1

    (prometheus,) = code_blocks(MANUAL / "cluster.md", "three-machines-prometheus")
    shutil.copytree(ROOT / "configs/monitoring", first.home / "monitoring")
    first.save("prometheus.yml", prometheus.replace("/usr/share/posthaste/", ""))
    first.run("promtool check config prometheus.yml")
    for job in yaml.safe_load(prometheus)["scrape_configs"]:
        for target in job["static_configs"][0]["targets"]:
            metrics = site.all[2].run(f"curl -sf http://{target}/metrics | grep '_ready [01]'")
            assert f"{job['job_name'].replace('-', '_')}_ready 1" in metrics


def test_an_opened_port_shows_everywhere_until_it_is_marked_as_intended(site):
    first, third = site.first, site.all[2]
    opened = site.ini.replace("[port agents]\n", "[port agents]\nidentity = open\n")
    third.save(third.INI, opened)
    assert "port agents: anyone who reaches" in third.run(f"posthaste --check {third.INI}")
    third.run("posthastectl reload")
    difference = "host3 has identity = open, and this router has identity = token"
    wait_until(lambda: difference in first.run("posthastectl cluster check --expect 3"),
               HANG_SECONDS, pause=0.2)
    first.run("posthastectl cluster check --strict", status=1)
    assert difference in first.run("posthastectl check")
    strict = first.run("posthastectl check --strict", status=1)
    assert difference in strict and "differs between this router" in strict.splitlines()[0]
    wait_until(lambda: difference in first.run("posthastectl show log"), HANG_SECONDS, pause=0.2)
    assert 'posthaste_advice{code="settings_differ"} 2' in first.run("posthastectl show metrics")
    third.run("curl -sf http://127.0.0.1:9747/readyz")

    third.save(third.INI, opened + code_blocks(MANUAL / "security.md", "intended-gaps")[0])
    third.type(f"posthaste --check {third.INI}\nposthastectl reload")
    first.type(f"{site.gate}posthastectl check --strict")
