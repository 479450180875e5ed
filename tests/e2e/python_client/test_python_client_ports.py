# SPDX-License-Identifier: BSD-3-Clause
"""An agent gets the UDP port of a killed provider of another tenant, which had the same offers."""
import os

import pytest

from e2e.python_client.one_host import OneHost
from lab.namespaces import wait_until
from testkit.python_programs import Program

FORMER_PORT, OWN_PORT = 20_000, 20_001
PROVIDER = """
    agent = posthaste.blocking.Agent(ROUTER, secret_file=sys.argv[2], lease=600)
    for offer in ("mail/deliver", "news/*"):
        agent.serve(offer, lambda message: say(message.data.decode()))
    agent.on_state = lambda state, cause: state == "registered" and say(agent.id)
    agent.run()
    """
SENDER = """
    import uuid
    with posthaste.blocking.Agent(ROUTER, secret_file=sys.argv[2]) as agent:
        say("open")
        for line in sys.stdin:
            data, to = line.split()
            for _ in range(1 if to == "-" else 200):  # enough for batches
                agent.send("mail/deliver", data.encode())
                if to != "-":
                    agent.send("news/sport", data.encode())
                    agent.send("mail/deliver", data.encode(), to_all=True)
                    agent.send(uuid.UUID(to), data.encode())
            agent.providers("mail/deliver")
            say("sent")
    """


class Machine(OneHost):
    """The tenants ada and bob each have a sender. A provider of ada has been killed."""

    def __init__(self, lab, build):
        super().__init__(lab, build, {tenant: os.urandom(16).hex() for tenant in ("ada", "bob")})
        self.senders = {tenant: self.run_as(tenant, SENDER) for tenant in self.secrets}
        assert [sender.line() for sender in self.senders.values()] == ["open"] * 2
        self.allow_ports(FORMER_PORT)
        former = self.run_as("ada", PROVIDER)
        self.former_id = former.line()
        former.process.kill()
        former.process.wait()

    def run_as(self, tenant, source):
        return Program(self, "a", source, self.lab.folder / tenant)

    def allow_ports(self, first, last=None):
        self.space.sysctl(net__ipv4__ip_local_port_range=f"{first} {last or first}")

    def translate(self):
        """A NAT maps OWN_PORT to FORMER_PORT."""
        self.space.run("nft", "table ip lab { chain out { type filter hook output priority raw; "
                       f"udp sport {OWN_PORT} udp sport set {FORMER_PORT}; "
                       f"udp dport {FORMER_PORT} udp dport set {OWN_PORT}; }}; }}")

    def conflicts(self):
        return sum(float(line.split()[-1])
                   for line in self.router.command("show", "metrics")["text"].splitlines()
                   if line.startswith("posthaste_refused_requests") and '"conflict"' in line)

    def send(self, tenant, to="-"):
        sender = self.senders[tenant]
        print(f"for-{tenant}", to, file=sender.process.stdin, flush=True)
        assert sender.line() == "sent"

    def check_first_message(self, heir):
        self.send("bob")
        while not (line := heir.line()).startswith("for-"):
            pass
        assert line == "for-bob"


@pytest.fixture(name="machine")
def machine_with_a_dead_provider(lab, build):
    return Machine(lab, build)


@pytest.mark.parametrize("has_nat", [False, True], ids=["direct", "nat"])
def test_a_new_agent_handles_no_message_for_its_ports_previous_owner(machine, has_nat):
    if has_nat:
        machine.translate()
    port = OWN_PORT if has_nat else FORMER_PORT
    machine.allow_ports(port)
    heir = machine.run_as("bob", PROVIDER)
    wait_until(lambda: f":{port:X} " in machine.space.run("cat", "/proc/net/udp").stdout)
    machine.send("ada", machine.former_id)
    machine.allow_ports(30_000, 40_000)
    assert not heir.line().startswith("for-")
    machine.check_first_message(heir)
    assert machine.conflicts() > 0
    assert machine.former_id in str(machine.router.command("show", "agents"))


def test_a_running_agent_leaves_a_port_that_its_nat_has_reused(machine):
    machine.allow_ports(OWN_PORT)
    heir = machine.run_as("bob", PROVIDER)
    heir.line()
    machine.allow_ports(30_000, 40_000)
    machine.translate()
    wait_until(machine.conflicts)
    machine.send("ada", machine.former_id)
    wait_until(lambda: f":{OWN_PORT}" not in str(machine.router.command("show", "agents")))
    machine.check_first_message(heir)
