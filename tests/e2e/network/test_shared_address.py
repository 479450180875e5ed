# SPDX-License-Identifier: BSD-3-Clause
"""Routers that share an address by VRRP: agents that know only this address go on with the other
router when one fails. Debian's keepalived is the other router, too."""
import os
import signal
import socket
import subprocess
import sys
import uuid

import pytest

from lab import clock
from lab.cluster import Cluster, exchange
from lab.laboratory import client, port
from lab.metrics import moving
from lab.namespaces import link, wait_until
from lab.timing import HANG_SECONDS, unless_quick
from testkit.hosts import CLIENT

SHARED = "10.7.0.100"
SHARED6 = "fd00:7::64"
VIRTUAL_MAC = "00:00:5e:00:01:64"
# An agent as users write it, with the package in tools/client. It sends each message back.
ECHO = """
import sys
from posthaste.blocking import Agent
with Agent(sys.argv[1], id=sys.argv[2]) as agent:
    print("ready", flush=True)
    for message in agent:
        agent.send(message.source, message.data)
"""


class Lan:
    """A network with hosts, routers that share an address, and keepalived."""

    def __init__(self, lab):
        self.lab = lab
        self.switch = lab.namespace("lan")
        self.switch.disable_ipv6()
        self.switch.ip("link", "add", "lan", "up", "type", "bridge")

    def plug(self, space, interface, name):
        link(space, interface, self.switch, name)
        self.switch.ip("link", "set", "dev", name, "master", "lan")

    def host(self, number):
        made = self.lab.namespace(f"host{number}")
        self.plug(made, "eth0", f"h{number}")
        made.address("eth0", f"10.7.0.{number}/24", f"fd00:7::{number}/64")
        return made

    @staticmethod
    def shared_port(number, priority, **keys):
        return port("lan", "edge", [f"10.7.0.{number}/24", f"fd00:7::{number}/64"],
                    **{"shared_address": SHARED, "shared_address_priority": priority, **keys})

    def router(self, number, priority, **keys):
        space = self.lab.namespace(f"r{number}")
        space.disable_ipv6()
        self.plug(space, "lan", f"r{number}")
        sections = [self.shared_port(number, priority, **keys)]
        return self.lab.router(f"r{number}", sections, space).start()

    def agent(self, host, number, router=SHARED):
        """An agent on a connected socket, which takes messages from the address it knows only."""
        own = f"fd00:7::{number}" if ":" in router else f"10.7.0.{number}"
        made = self.lab.agent(host, own, router)
        made.socket.connect((router, client.PORT))
        made.send_datagram = made.socket.send
        return made


class Keepalived:
    """keepalived on a host of the network."""

    def __init__(self, lan, number, priority, addresses=(f"{SHARED}/24",)):
        self.space = lan.host(number)
        listed = "\n".join(addresses)
        folder = lan.lab.folder
        configuration = folder / "keepalived.conf"
        configuration.write_text(f"""
            global_defs {{
                vrrp_version 3
            }}
            vrrp_instance shared {{
                interface eth0
                virtual_router_id 100
                priority {priority}
                advert_int 0.25
                virtual_ipaddress {{
                    {listed}
                }}
            }}""", encoding="ascii")
        self.log = folder / "keepalived.log"
        with open(self.log, "wb") as log:
            self.process = lan.lab.spawn(self.space.command(
                "keepalived", "--dont-fork", "--log-console", "--log-detail", "--vrrp",
                "--use-file", configuration, "--pid", folder / "keepalived.pid",
                "--vrrp_pid", folder / "vrrp.pid"), log)

    def await_state(self, state, times=1):
        wait_until(lambda: self.text().count(f"Entering {state} STATE") >= times, 20.0,
                   lambda: f"keepalived is {state}: {self.text()}")

    def text(self):
        return self.log.read_text(errors="replace")

    def stop(self):
        self.process.terminate()
        assert self.process.wait(20) == 0


def shared(router):
    (row,) = router.command("show", "shared-addresses")
    return row


def await_state(router, state):
    wait_until(lambda: shared(router)["state"] == state, unless_quick(20.0),
               lambda: f"{router.name} is {state}: {shared(router)}")


@pytest.mark.slow
def test_a_router_and_keepalived_take_over_from_each_other(lab):
    lan = Lan(lab)
    host = lan.host(50)
    keepalived = Keepalived(lan, 3, priority=150)
    keepalived.await_state("MASTER")
    weak = lan.router(1, priority=100)
    wait_until(lambda: shared(weak)["served_by"] == "10.7.0.3", 20.0, "keepalived is heard")
    assert shared(weak)["state"] == "backup"

    strong = lan.router(2, priority=200)
    await_state(strong, "master")
    keepalived.await_state("BACKUP", times=2)  # the first at its start
    agent, other = lan.agent(host, 50), lan.agent(host, 50)
    agent.register()
    other.register()
    exchange(agent, other)
    assert set(strong.agents()) == {str(agent.id), str(other.id)}

    assert strong.stop() == 0
    keepalived.await_state("MASTER", times=2)
    keepalived.stop()
    await_state(weak, "master")
    agent.register()
    other.register()
    exchange(agent, other)
    complaints = [line for line in keepalived.text().splitlines()
                  if any(word in line for word in ("nvalid", "mismatch", "expected", "wrong"))]
    assert not complaints
    assert shared(weak)["advertisements_refused"] == 0


def test_an_advertisement_of_version_2_is_refused(lab):
    lan = Lan(lab)
    router = lan.router(1, 200)
    await_state(router, "master")
    with (moving(router, shared_address_advertisements_refused_total=1), lan.host(50).entered(),
          socket.socket(socket.AF_INET, socket.SOCK_RAW, 112) as raw):
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, b"eth0")
        raw.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, 255)
        raw.sendto(bytes([0x21, shared(router)["id"], 250, 1]) + bytes(16), ("224.0.0.18", 0))
    assert shared(router)["state"] == "master"


def test_agents_hear_from_the_address_that_they_know(lab):
    lan = Lan(lab)
    host = lan.host(50)
    router = lan.router(1, priority=100)
    early = lan.agent(host, 50, "10.7.0.1")  # knows the router's own address
    early.register()
    await_state(router, "master")
    late, at_own = lan.agent(host, 50), lan.agent(host, 50, "10.7.0.1")
    late.register()
    at_own.register()
    assert host.ip("neigh", "show", SHARED).stdout.split()[4] == VIRTUAL_MAC
    for sender, receiver in ((late, early), (early, late), (late, at_own), (at_own, early)):
        exchange(sender, receiver, count=3)
    host.run("ping", "-c", "1", "-W", int(HANG_SECONDS), SHARED)
    host.run("ping", "-c", "1", "-W", int(HANG_SECONDS), "10.7.0.1")


@pytest.mark.slow
@pytest.mark.parametrize("listed", [(), ("fe80::1/64",)], ids=["global", "link-local-first"])
def test_a_router_and_keepalived_share_an_ipv6_address(lab, listed):
    lan = Lan(lab)
    host = lan.host(50)
    router = lan.router(2, priority=200, shared_address=SHARED6)
    await_state(router, "master")
    keepalived = Keepalived(lan, 3, priority=150, addresses=(*listed, f"{SHARED6}/64"))
    # keepalived 2.2 is master until the router advertises the same list; 2.3 follows it at once.
    wait_until(lambda: keepalived.text().count("Entering BACKUP STATE") >= 2 or
               "master set to fe80::" in keepalived.text(), 20.0, keepalived.text)
    agent, other = lan.agent(host, 50, SHARED6), lan.agent(host, 50, "fd00:7::2")
    agent.register()
    other.register()
    exchange(agent, other)
    exchange(other, agent)

    router.configure([lan.shared_port(2, priority=100, shared_address=SHARED6)])
    router.command("reload")
    await_state(router, "backup")
    assert shared(router)["served_by"].startswith("fe80::")
    keepalived.stop()
    await_state(router, "master")
    assert shared(router)["advertisements_refused"] == 0


@pytest.mark.slow
def test_one_port_shares_an_address_of_each_family(lab):
    lan = Lan(lab)
    host = lan.host(50)
    first, second = (lan.router(number, 300 - 100 * number, shared_address=[SHARED, SHARED6],
                                shared_address_interval_ms=1_500) for number in (1, 2))

    def await_states(router, state):
        lines = {f'posthaste_shared_address_state{{address="{address}",state="{state}"}} 1'
                 for address in (SHARED, SHARED6)}
        wait_until(lambda: lines <= set(router.command("show", "metrics")["text"].split("\n")),
                   what=f"{router.name} is {state} twice")
    agents = [lan.agent(host, 50, address) for address in (SHARED, SHARED6)]
    await_states(second, "backup")
    for master in (first, second):
        await_states(master, "master")
        for agent in agents:
            agent.register()
        exchange(*agents)
        exchange(*reversed(agents))
        assert host.ip("neigh", "show", SHARED6).stdout.split()[4] == "00:00:5e:00:02:64"
        host.run("ping", "-c", "1", "-W", int(HANG_SECONDS), SHARED6)
        assert master.stop() == 0


@pytest.mark.virtual
def test_a_reload_moves_the_address(lab):
    lan = Lan(lab)
    first, second = lan.router(1, priority=200), lan.router(2, priority=100)
    await_state(first, "master")
    first.configure([lan.shared_port(1, priority=50)])
    assert first.command("reload")["changes"] == ["[port lan] shared_address_priority: 200 -> 50"]
    await_state(second, "master")
    await_state(first, "backup")
    assert shared(first)["served_by"] == "10.7.0.2"
    first.await_logged("port lan: 10.7.0.2 serves the virtual IP 10.7.0.100")


@pytest.fixture(name="cluster")
def cluster_that_shares_an_address(lab):
    """Routers 1 and 2 share an address; router 3 has the sender."""
    cluster = Cluster(lab, 3)
    cluster.lan = Lan(lab)
    for number, priority in ((1, 200), (2, 100)):
        router = cluster.routers[number]
        cluster.lan.plug(cluster.spaces[number], "lan", f"r{number}")
        sections = [(header, keys) for header, keys in router.sections if header != "system"]
        router.configure([*sections, cluster.lan.shared_port(number, priority)])
    return cluster.start()


def away(sender, agent, fail):
    """Seconds for which `agent` does not answer after fail() has been called."""
    failed_at = 0.0
    answered_at = clock.now()
    longest = 0.0
    while not failed_at or clock.now() < failed_at + 5.0 or longest < 0.1:
        sender.send(agent, b"there?")
        if sender.receive(0.02) is not None:
            now = clock.now()
            longest = max(longest, now - answered_at) if failed_at else 0.0
            answered_at = now
            if not failed_at:
                failed_at = now
                fail()
        assert clock.now() < answered_at + 30.0, "the agent does not come back"
    return longest


@pytest.mark.timed
@pytest.mark.parametrize("number, program", [
    pytest.param(signal.SIGKILL, "package", marks=pytest.mark.smoke), (signal.SIGTERM, "package"),
    (signal.SIGKILL, "posthaste_client")])
def test_an_agent_goes_on_with_the_other_router(cluster, number, program):
    await_state(cluster.routers[1], "master")
    host = cluster.lan.host(50)
    agent = uuid.uuid4()
    command = (["-c", ECHO, SHARED, agent] if program == "package" else
               [CLIENT / "posthaste_client.py", "--router", SHARED, "--agent", agent, "listen",
                "--echo"])
    process = subprocess.Popen(host.command(sys.executable, *command), stdout=subprocess.PIPE,
                               text=True, env={**os.environ, "PYTHONPATH": str(CLIENT)})
    cluster.lab.processes.append(process)
    assert process.stdout is not None and process.stdout.readline()  # it is registered
    sender = cluster.agent(3)
    cluster.await_route(agent, 1, by=[3])
    seconds = away(sender, agent, lambda: cluster.routers[1].signal(number))
    print(f"{number.name}, {program}: the agent was away for {seconds:.2f} s")
    assert str(agent) in cluster.routers[2].agents()
    assert seconds < 4.0  # about 1 s on an idle machine
    assert process.poll() is None
