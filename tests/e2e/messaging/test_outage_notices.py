# SPDX-License-Identifier: BSD-3-Clause
"""What subscribers and publishers learn about a subscriber's outage."""
import asyncio
import itertools
import os
import subprocess
import sys
import uuid

import pytest

from lab.cluster import Cluster
from lab.laboratory import PatientAgent, client
from lab.link import Link
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.c_programs import RouterInOutage, compile_c, linked_with, output_of
from testkit.gate_ends import GateHost
from testkit.hosts import CLIENT

import posthaste.blocking

EXTENDED_FRAME, UNREACHABLE = 256, 512
TLV_OUTAGES, TLV_SUBSCRIBERS_AFTER, TLV_SUBSCRIBER = 55, 69, 70
EXTENDED, SILENT, DRAINING, REPORTS_OUTAGES = 1, 8, 16, 64
TOPIC = client.TLV_CAPABILITY, b"news"
QUERY = client.encode_tlvs([TOPIC, (TLV_SUBSCRIBERS_AFTER, bytes(16))]).ljust(1_024, b"\0")
NUMBERS = itertools.count(1)
SUBSCRIBER = """
agent = posthaste.Agent("127.0.0.1", on_state=lambda state, _: say(state, agent.id),
                        on_missed=lambda _: say("outages", agent.outages))
agent.serve("news", lambda _: None)
asyncio.run(agent.run())
"""
SUSPENDED_CLOCK = """
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec* now) {
    const long result = syscall(SYS_clock_gettime, clock, now);
    now->tv_sec += clock == CLOCK_BOOTTIME && access(MARKER, F_OK) == 0 ? 10 : 0;
    return (int)result;
}
"""
CLOSING_SUBSCRIBER = """
#include <posthaste.h>
#include <stdio.h>
int main(int, char** words) {
    const char* const offers[] = {"news", NULL};
    ph_agent* const agent = ph_open(words[1], &(ph_options){.capabilities = offers});
    ph_end(agent);
    printf("%d", (int)ph_agent_outages(agent));
    ph_close(agent);
}
"""


@pytest.fixture(name="isolated", params=[client.REGISTER, client.DEREGISTER],
                ids=["register", "deregister"])
def address_of_a_router_in_an_outage(request):
    with RouterInOutage(request.param) as router:
        yield f"127.0.0.1:{router.port}"


def subscribe(agent: PatientAgent, *tlvs: tuple[int, bytes]) -> dict[int, bytes]:
    """Registers an extended client that sends no heartbeats. Returns the TLVs of the ACK."""
    agent.send_datagram(client.Message(
        client.ROUTER_ID, agent.id, client.encode_tlvs([TOPIC, *tlvs]) + bytes(64),
        client.REGISTER, flags=EXTENDED_FRAME, message=next(NUMBERS)).encode())
    while (ack := agent.receive(HANG_SECONDS)).type != client.ACK:
        pass
    return dict(client.decode_tlvs(ack.payload))


def listed_flags(publisher: PatientAgent) -> dict[uuid.UUID, int]:
    """Asks again like a client library, while a router that has just joined installs its routes."""
    def reply():
        try:
            return publisher.request(client.QUERY, QUERY)
        except client.Refused as refusal:
            if not str(refusal).startswith("overloaded"):
                raise
            return None
    tlvs = client.decode_tlvs(wait_until(reply).payload)
    return {uuid.UUID(bytes=value[:16]): value[16]
            for kind, value in tlvs if kind == TLV_SUBSCRIBER}


def start_subscriber(host: GateHost) -> tuple[Link, str]:
    subscriber = host.start_python(SUBSCRIBER)
    return subscriber, subscriber.await_line("^registered (.*)")[1]


def test_a_topic_without_subscribers_has_an_empty_list(lab) -> None:
    assert not listed_flags(GateHost(lab).udp_agent())


def test_a_removed_subscriber_gets_a_notice(lab) -> None:
    host = GateHost(lab)
    subscriber, agent_id = start_subscriber(host)
    host.router.command("agent", "remove", agent_id)
    subscriber.await_line("^outages 1")


def test_each_ack_of_a_session_repeats_its_start(lab) -> None:
    agent = GateHost(lab).udp_agent()
    assert subscribe(agent)[TLV_OUTAGES] == subscribe(agent)[TLV_OUTAGES]


def test_an_agent_gets_its_notice_before_close_returns(isolated) -> None:
    async def main():
        notices = []
        agent = posthaste.Agent(isolated, on_missed=notices.append)
        agent.serve("news", print)
        async with agent:
            assert not notices
        assert [notice.messages for notice in notices] == [0] and agent.outages == 1
    asyncio.run(main())


def test_a_blocking_agent_gets_its_notice_before_close_returns(isolated) -> None:
    notices = []
    agent = posthaste.blocking.Agent(isolated, on_missed=notices.append)
    agent.serve("news", print)
    with agent:
        assert not notices
    assert len(notices) == agent.outages == 1


def test_a_c_agent_counts_an_outage_in_which_it_ends(isolated, build, tmp_path) -> None:
    (source := tmp_path / "closing.c").write_text(CLOSING_SUBSCRIBER)
    library = linked_with(build.resolve() / "tools/client/c")
    assert output_of(compile_c(tmp_path / "closing", source, *library), isolated) == "1"


@pytest.mark.parametrize("words, lines", [(["listen", "news"], 1),
                                          (["serve", "news", "--", "cat"], 0)])
def test_only_the_listening_command_prints_a_notice_at_its_end(isolated, words, lines) -> None:
    with subprocess.Popen([sys.executable, "-m", "posthaste", "--router", isolated, *words],
                          env={**os.environ, "PYTHONPATH": str(CLIENT)}, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as command:
        assert "registered" in command.stdout.readline()
        command.terminate()
        errors = command.communicate(timeout=HANG_SECONDS)[1].splitlines()
    assert len(errors) == lines and all("may have missed" in line for line in errors), errors


def test_a_subscriber_counts_suspended_time(lab, monkeypatch) -> None:
    host, source, marker = GateHost(lab), lab.folder / "clock.c", lab.folder / "resumed"
    source.write_text(SUSPENDED_CLOCK)
    library = compile_c(lab.folder / "clock.so", "-shared", "-fPIC", f'-DMARKER="{marker}"', source)
    monkeypatch.setenv("LD_PRELOAD", f"{host.environment().get('LD_PRELOAD', '')} {library}")
    subscriber, _ = start_subscriber(host)
    marker.touch()
    subscriber.await_line("^outages 1")


@pytest.mark.slow
def test_a_router_that_is_not_busy_reports_a_silence(lab) -> None:
    host = GateHost(lab)
    publisher, subscriber = host.udp_agent(), host.udp_agent()
    subscribe(subscriber)
    wait_until(lambda: listed_flags(publisher) == {subscriber.id: EXTENDED | SILENT})
    subscriber.heartbeat()
    notice = subscriber.receive(HANG_SECONDS)
    assert notice and (notice.type, notice.flags) == (client.ERROR, EXTENDED_FRAME | UNREACHABLE)


def agent_at(cluster: Cluster, router: int) -> PatientAgent:
    agent = cluster.lab.agent(cluster.hosts[router], f"10.{router}.1.2", f"10.{router}.1.1")
    agent.register()
    return agent


@pytest.mark.slow
@pytest.mark.parametrize("router", [1, 2], ids=["local", "remote"])
def test_a_silent_subscriber_is_never_listed_as_draining(lab, router: int) -> None:
    cluster = Cluster(lab, 2).start()
    publisher, subscribers = agent_at(cluster, router), [agent_at(cluster, 1) for _ in range(40)]

    def poll_until(agent: PatientAgent, wanted: int) -> None:
        for _ in range(1_000_000):  # without a pause, because a wrong state may last for one cycle
            flags = listed_flags(publisher)
            assert not any(each & DRAINING for each in flags.values())
            if flags.get(agent.id) == wanted:
                return
        pytest.fail(f"the flags never became {wanted}")

    for each in subscribers:
        subscribe(each)
    for each in subscribers:
        poll_until(each, EXTENDED | SILENT)
    for each in subscribers:
        each.heartbeat(load=0)
        poll_until(each, EXTENDED)
    subscribe(last := subscribers[-1], (client.TLV_STATE, b"\2"))
    wait_until(lambda: listed_flags(publisher)[last.id] == EXTENDED | DRAINING)


@pytest.mark.slow
def test_all_routers_list_which_subscribers_report_outages(lab) -> None:
    cluster = Cluster(lab, 2).start()
    old, new = agent_at(cluster, 1), agent_at(cluster, 1)
    subscribe(old)
    subscribe(new, (TLV_OUTAGES, b""))
    publishers = old, agent_at(cluster, 2)
    wait_until(lambda: all(len(listed_flags(each)) == 2 for each in publishers))
    for flags in map(listed_flags, publishers):
        assert flags[new.id] & REPORTS_OUTAGES and not flags[old.id] & REPORTS_OUTAGES
