# SPDX-License-Identifier: BSD-3-Clause
"""The manual's three machines, and the tasks that its other chapters do on them. The files and
commands are those of the pages. Only the untimed tests change a timeout."""
import re
import shutil

import pytest

from lab.namespaces import wait_until
from lab.switch import Switch
from lab.timing import HANG_SECONDS
from testkit.page import MANUAL, code_blocks
from testkit.steady_cluster import PATH_TIMEOUT_MS
from testkit.terminal import Server


class Machines:
    def __init__(self, lab, long_timeouts=False):
        self.ini, make, install, self.gate, agents = code_blocks(MANUAL / "cluster.md",
                                                                 "three-machines")
        if long_timeouts:
            self.ini = self.ini.replace("role = fabric\n",
                                        f"role = fabric\npath_timeout_ms = {PATH_TIMEOUT_MS}\n")
            agents = agents.replace(" request ", f" --timeout {HANG_SECONDS} request ")
        self.switch = Switch(lab, ["site"])
        self.all = [Server(lab, f"host{number}") for number in (1, 2, 3)]
        self.first = self.all[0]
        self.first.type(make)
        self.copy("keyring", "shop.secret", "billing.secret")
        for number, machine in enumerate(self.all, 1):
            self.switch.plug(machine.space, "eth0", "site", f"port{number}")
            machine.space.address("eth0", f"10.9.0.{number}/24")
            machine.save("posthaste.ini", self.ini)
            machine.type(install)
        self.first.type(self.gate)
        assert "HELLO" in self.first.type(agents)
        self.request = agents.splitlines()[-1]

    def copy(self, *files):
        for machine in self.all[1:]:
            for file in files:
                shutil.copy(self.first.home / file, machine.home)

    def edit(self, section):
        """Puts a section into all files, in place of the one with its name."""
        self.ini = re.sub(re.escape(section.splitlines()[0]) + r"[^[]*", "", self.ini) + section
        for machine in self.all:
            machine.save(Server.INI, self.ini)

    def apply(self, section):
        self.edit(section)
        for machine in self.all:
            machine.run("posthastectl reload")

    def serves(self):
        return "HELLO" in self.first.run(self.request)

    def stop(self):
        for machine in self.all:
            assert "mbufs out 0" in machine.run("systemctl stop posthaste")


def has_the_provider(machine):
    return "1 of 1" in machine.run("posthastectl show agents")


@pytest.mark.smoke
@pytest.mark.timed  # failover with the default timers, within the default request timeout
def test_the_site_admits_only_its_tenants_and_survives_a_machine(lab):
    site = Machines(lab)
    assert {*re.findall(r"host\d", site.first.run("posthastectl show peers"))} == {
        "host1", "host2", "host3"}
    site.first.run(site.request.replace("--secret-file shop.secret", ""), status=1)
    assert "no_token" in site.all[2].run("posthastectl show refusals")
    refused = site.first.run("posthaste-agent --secret-file shop.secret serve billing/x -- cat",
                             status=1)
    assert "unauthorised" in refused and "registered" not in refused
    site.first.run("posthastectl policy explain billing shop", status=1)
    (home,) = filter(has_the_provider, site.all)  # chosen by --spread
    home.run("kill -KILL $service")
    wait_until(lambda: any(has_the_provider(other) for other in site.all if other is not home),
               what="the provider's move", pause=0.1)
    assert site.serves()


@pytest.mark.slow
def test_the_status_pages_open_only_from_the_listed_network(lab):
    site = Machines(lab, long_timeouts=True)
    site.first.space.address("eth0", "10.8.0.1/24")
    site.all[1].space.address("eth0", "10.8.0.2/24")
    for address, path, status in (("10.9.0.2", "/", 200), ("10.9.0.3", "/", 200),
                                  ("10.8.0.2", "/", 403), ("10.8.0.2", "/metrics", 200)):
        assert f"<{status}>" in site.first.run(
            f"curl -s -o /dev/null -w '<%{{http_code}}>' http://{address}:9747{path}")
    site.stop()


@pytest.mark.slow
def test_a_new_tenant_and_its_rules(lab):
    site = Machines(lab, long_timeouts=True)
    secret, section, reload = code_blocks(MANUAL / "security.md", "add-a-tenant")
    make, install = secret.splitlines()
    site.first.run(make)
    site.copy("support.secret")
    site.edit(section)
    for machine in site.all:
        assert "support" in machine.type(f"{install}\n{reload}")
    as_support = site.request.replace("shop", "support")
    assert "forbidden" in site.first.run(as_support, status=1)

    section, commands = code_blocks(MANUAL / "security.md", "rules-between-tenants")
    site.apply(section)
    assert "allowed" in site.first.type(commands)
    assert "HELLO" in site.first.run(as_support)

    site.apply(*code_blocks(MANUAL / "security.md", "rate-limits"))
    assert "agent_messages_per_second" in site.first.run("posthastectl show rate-limits")

    section, commands = code_blocks(MANUAL / "security.md", "content-policies")
    site.apply(section)
    assert "drop" in site.first.type(commands)
    assert "unauthorised" in site.first.run(site.request.replace("hello", "password=1"), status=1)
    assert site.serves()
    site.stop()


@pytest.mark.smoke
@pytest.mark.timed  # failover with the default timers, within the default request timeout
def test_routers_rejoin_after_a_new_key_a_restart_and_a_restore(lab):
    site = Machines(lab)
    first = site.first
    assert "applied" in first.type(*code_blocks(MANUAL / "operating.md",
                                                "change-the-configuration"))
    assert "OK" in first.type(*code_blocks(MANUAL / "operating.md", "monitor"))
    first.type(*code_blocks(MANUAL / "security.md", "change-the-clusters-key"))
    for machine in site.all:
        machine.run("grep -F -f keyring /var/lib/posthaste/keyring", status=1)
        machine.type(*code_blocks(MANUAL / "operating.md", "restart"))
        assert site.serves()
    backup, restore = code_blocks(MANUAL / "operating.md", "back-up-and-restore")
    first.type(f"{backup}rm /var/lib/posthaste/keyring\n{restore}{site.gate}")
    assert site.serves()
    site.stop()


@pytest.mark.slow
def test_a_dead_link_is_found_and_a_frame_is_followed(lab):
    site = Machines(lab, long_timeouts=True)
    first = site.first
    first.type(*code_blocks(MANUAL / "troubleshooting.md", "troubleshooting"))
    check, paths, routers = code_blocks(MANUAL / "troubleshooting.md",
                                        "a-dead-link")[0].splitlines()
    cut = site.switch.add_filter(*(f'iifname "port{one}" oifname "port{other}" udp dport 4748'
                                   for one, other in ((1, 3), (3, 1))))
    wait_until(lambda: "(path_down)" in first.run("posthastectl check", status=None),
               what="the finding", pause=0.1)
    assert re.search("host1 .*path_down .*host3", first.run(check, status=1))
    assert re.search("host3 .* down +no +yes", first.run(paths))
    assert re.search("host3 .* host2", first.run(routers))
    assert site.serves()
    site.switch.remove_filter(cut)
    first.type(site.gate)

    first.run(f"while true; do {site.request}; echo; done &", ready="HELLO")
    assert "request from" in first.type(*code_blocks(MANUAL / "troubleshooting.md",
                                                     "follow-a-frame"))
    assert (first.home / "dropped.pcapng").read_bytes().startswith(b"\n\r\r\n")
    site.stop()
