# SPDX-License-Identifier: BSD-3-Clause
"""Both client libraries, with their sockets and threads, at a router that is crowded or full."""
import socket
import struct

import pytest

from frames import Frame
from lab import clock
from lab.laboratory import client
from lab.namespaces import wait_until
from testkit.agents.driver import PATIENCE, Agent

LANGUAGES = ("python", "c")
LEASE_MS = 30_000  # the default
OVERLOADED, EXTENDED, TLV_RETRY = 10, 256, 51


def set_keys(router, **keys):
    router.configure([*router.sections, ("agents", keys)])
    router.command("reload")


def bystander(hosts):
    return hosts.lab.agent(hosts.hosts["a"], "10.61.0.2", hosts.addresses["a"])


@pytest.mark.timed
def test_idle_agents_rest_at_a_crowded_router_until_they_have_work(hosts):
    def silence_ms(agent):
        return LEASE_MS - hosts.router.command("show", "agent", agent.id)["expires_in_ms"]

    set_keys(hosts.router, heartbeats_per_second=1)
    for _ in range(10):
        bystander(hosts).register(lease_ms=600_000)
    one, other = agents = [Agent(hosts, "a", language).registered() for language in LANGUAGES]
    awake = set(agents)

    def all_have_rested():
        awake.difference_update([agent for agent in awake if silence_ms(agent) > 4_000])
        return not awake
    wait_until(all_have_rested, PATIENCE, "each agent has skipped heartbeats", pause=0.1)

    renewals = {agent: [] for agent in agents}

    def all_beat():
        """Those of an idle agent would be 10 s apart."""
        assert one.reaches(other.id)
        for agent, times in renewals.items():
            if (at := clock.now() - silence_ms(agent) / 1_000) > max(times, default=0) + 0.7:
                times.append(at)
        return all(len(times) > 4 for times in renewals.values())
    wait_until(all_beat, 18, "each agent with work beats every second", pause=0.1)


@pytest.mark.timed
def test_agents_come_back_at_the_time_that_a_busy_router_names(hosts):
    one, other = agents = [Agent(hosts, "a", language).registered() for language in LANGUAGES]
    echo = Agent(hosts, "b", "c").registered()
    set_keys(hosts.router, registrations_per_second=2)
    herd = bystander(hosts)
    began = clock.now()
    for _ in range(10):
        herd.send(client.ROUTER_ID, bytes(client.REASON_ROOM), type=client.REGISTER,
                  flags=EXTENDED)
    answers = [dict(client.decode_tlvs(herd.receive(2.0).payload)) for _ in range(10)]
    wait_ms = max(int.from_bytes(told.get(TLV_RETRY, b""), "big") for told in answers)
    for agent in agents:
        hosts.router.command("agent", "remove", agent.id)
    for agent in agents:
        agent.ask(echo.id)  # its refusal makes the agent register
    wait_until(lambda: {one.id, other.id} & set(hosts.router.agents()), PATIENCE)
    waited = clock.now() - began
    wait_until(lambda: {one.id, other.id} <= set(hosts.router.agents()), PATIENCE)
    assert all(agent.is_echoed() for agent in agents)
    assert waited * 1_000 >= wait_ms > 3_000


@pytest.mark.slow
def test_opening_ends_by_its_timeout_and_names_the_full_router(hosts):
    """A socket on the agents' own host plays the router."""
    hosts.addresses["a"] = "127.0.0.1"
    with hosts.hosts["a"].entered():
        router = socket.socket(type=socket.SOCK_DGRAM)
    with router:
        router.bind(("127.0.0.1", client.PORT))
        router.settimeout(0.05)
        agents = [Agent(hosts, "a", language) for language in LANGUAGES]

        def have_ended():
            try:
                datagram, origin = router.recvfrom(2_000)
            except TimeoutError:
                return all(agent.process.poll() for agent in agents)
            request = Frame.decode(datagram)
            error = Frame(client.ERROR, OVERLOADED, 0, EXTENDED, request.source,
                          request.destination, *request.ids,
                          data=struct.pack("!BBIBBB", TLV_RETRY, 4, 20_000, 5, 1, OVERLOADED))
            router.sendto(error.encode(), origin)
            return False
        wait_until(have_ended, PATIENCE, "both agents have given up", pause=0)
    for agent in agents:
        cause = agent.failure("NoAnswer")
        assert "in time" in cause and "overloaded" in cause
