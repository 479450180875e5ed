# SPDX-License-Identifier: BSD-3-Clause
"""Rate limits, with single frames and with the client libraries. No test judges how fast a sender
is, only that it is not too fast; measure_rate_limits.py does the former."""
import socket
import struct
import uuid

import pytest

from e2e.operations.test_trace import recorder  # noqa: F401
from e2e.security.test_identity import NEXT_SECRET, SECRET
from e2e.security.test_secrets import both_clients_of_both_releases, change  # noqa: F401
from lab import clock
from lab.keyed import Prover, keyed, write_secrets
from lab.laboratory import client
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.agents.driver import PATIENCE, Agent

FRAGMENT, PACKED, ACKNOWLEDGE, REPORT = (client.EXTENDED | flag for flag in (16, 32, 64, 128))
MESSAGES, BYTES = "agent_messages_per_second", "agent_bytes_per_second"


def plain(hosts, host, secret=""):
    """An agent that sends single frames."""
    address = hosts.addresses[host]
    agent = hosts.lab.agent(hosts.hosts[host], address[:-1] + "2", address)
    if hosts.lab.clock.is_real:
        agent.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2**21)
    agent = keyed(agent, Prover(secret)) if secret else agent
    agent.register()
    return agent


def shown(router):
    return router.command("show", "rate-limits")


def passing(router, receiver, send, count):
    """Calls send() so often. Returns how many frames have arrived, and the seconds of the limit
    that they may have used: those that have passed, and the first one."""
    before, began = router.drops("rate_limited"), clock.now()
    for number in range(count):
        send(number)
    arrived = []

    def is_settled():
        arrived.extend(iter(lambda: receiver.receive(0), None))
        return len(arrived) + router.drops("rate_limited") - before == count
    wait_until(is_settled, what="each frame has arrived or is dropped")
    return len(arrived), 1 + clock.now() - began


def fragment(index, count):
    return {"flags": FRAGMENT, "tlvs": [(2, struct.pack("!HH", index, count))]}


def test_an_agent_gets_its_limit_whatever_it_calls_its_frames(hosts):
    change(hosts.router, ("port edge0", {MESSAGES: 3}))
    receiver = plain(hosts, "b")
    for payload, fields in (
            (b"plain", {}), (bytes(22), {"flags": REPORT}), (bytes(300), fragment(1, 3)),
            (b"last", {**fragment(9, 10), "message": 1}), (b"no TLV", {"flags": FRAGMENT}),
            (b"short", {**fragment(1, 999), "message": 1})):
        sender = plain(hosts, "a")
        passed, seconds = passing(hosts.router, receiver,
                                  lambda _: sender.send(receiver.id, payload, **fields), 60)
        assert 3 <= passed <= 3 * seconds + 1, payload
        assert sender.heartbeat() == "running"


def test_a_pack_counts_as_its_messages_and_fragments_as_one(hosts):
    change(hosts.router, ("port edge0", {MESSAGES: 1}))
    sender, receiver = plain(hosts, "a"), plain(hosts, "b")
    assert passing(hosts.router, receiver, lambda index: sender.send(
        receiver.id, bytes(300), message=7, **fragment(39 - index, 40)), 40)[0] == 40
    sender = plain(hosts, "a")
    assert passing(hosts.router, receiver,
                   lambda _: sender.send(receiver.id, bytes(1_000), flags=PACKED), 5)[0] == 1
    sender.deregister()
    sender.register()
    sender.send(receiver.id, bytes(6), want_error=True)
    error = sender.receive(HANG_SECONDS)
    assert error.performative == client.ERROR_NAMES.index("rate-limited")
    assert 400_000 < int.from_bytes(dict(client.decode_tlvs(error.payload))[51], "big") <= 500_000
    # In its debt, it may report what it gets, but no more.
    for _ in range(10):
        receiver.send(sender.id, flags=ACKNOWLEDGE)
        assert sender.receive(HANG_SECONDS).source == receiver.id
    assert passing(hosts.router, receiver,
                   lambda _: sender.send(receiver.id, bytes(22), flags=REPORT), 50)[0] == 20
    change(hosts.router, ("port edge0", {MESSAGES: 1_000}))
    wait_until(lambda: sender.send(receiver.id) and receiver.receive(0.01))


def test_a_message_to_all_counts_once_for_each_64_listeners(hosts):
    change(hosts.router, ("port edge0", {BYTES: 1}))
    listeners = [plain(hosts, "b") for _ in range(129)]
    for count, charges in ((64, 1), (129, 3)):
        for each in listeners[:count]:
            each.register(capabilities=["news"], lease_ms=600_000)
        wait_until(lambda: hosts.router.command("show", "capability", "news")["total"] == count)
        sender = plain(hosts, "a")
        sent = len(sender.call("news", bytes(500), to_all=True).encode())
        assert listeners[count - 1].receive(HANG_SECONDS).source == sender.id
        sender.send(listeners[0].id, bytes(6), want_error=True)
        wait_ms = dict(client.decode_tlvs(sender.receive(HANG_SECONDS).payload))[51]
        assert round(int.from_bytes(wait_ms, "big") / 1_000 / sent) == charges


def test_a_tenant_is_limited_as_a_whole_and_shown_by_its_line(hosts, tmp_path, record):
    router = hosts.router
    change(router, ("tenant shop", {"secret_file": write_secrets(tmp_path / "shop", SECRET),
                                    "bytes_per_second": 10, "enforce": False}),
           ("tenant free", {"secret_file": write_secrets(tmp_path / "free", NEXT_SECRET)}))
    first, second = plain(hosts, "a", SECRET), plain(hosts, "b", SECRET)
    receiver = plain(hosts, "b")

    def passes(sender):
        return passing(router, receiver, lambda _: sender.send(receiver.id, bytes(1_000)), 5)[0]

    assert passes(first) == 5
    change(router, ("tenant shop", {"enforce": True}))
    trace = record(router, "--json", "trace", "--agent", second.id, "--count", 1)
    assert [passes(each) for each in (second, plain(hosts, "a", NEXT_SECRET))] == [0, 5]
    where = f"{router.ini}:{router.ini.read_text().splitlines().index('bytes_per_second = 10') + 1}"
    assert trace.lines()[0]["hops"][0]["stages"]["rate_limit"] == \
        f"dropped: rate_limited by [tenant shop] bytes_per_second = 10 ({where})"
    limits = shown(router)
    assert limits["limits"] == [{"section": "tenant shop", "key": "bytes_per_second", "value": 10,
                                 "enforced": True, "refused": 5, "counted": 4, "where": where}]
    assert {row["agent"]: (row["tenant"], row["port"], row["refused"], row["counted"])
            for row in limits["agents"]} == {str(first.id): ("shop", "edge0", 0, 4),
                                             str(second.id): ("shop", "edge1", 5, 0)}
    assert 'posthaste_tenant_rate_refused_total{tenant="shop",key="bytes_per_second"} 5\n' in \
        router.http("/metrics")[1]
    change(router, ("tenant shop", {"bytes_per_second": 0}))
    assert passes(second) == 5


@pytest.mark.virtual
def test_a_flood_leaves_its_neighbour_the_errors_of_the_port(hosts):
    change(hosts.router, ("port edge0", {BYTES: 1, "error_rate": 2}))
    flooder, neighbour, receiver = plain(hosts, "a"), plain(hosts, "a"), plain(hosts, "b")
    assert passing(hosts.router, receiver,
                   lambda _: flooder.send(receiver.id, want_error=True), 50)[0] == 1
    neighbour.send(uuid.uuid4(), want_error=True)
    assert neighbour.receive(PATIENCE).performative == client.ERROR_NAMES.index("unknown-agent")


def test_senders_that_are_not_checked_share_one_limit(hosts):
    change(hosts.router, ("port edge0", {BYTES: 1, "source_check": "off"}))
    sender, receiver = plain(hosts, "a"), plain(hosts, "b")
    assert passing(hosts.router, receiver, lambda _: sender.send_datagram(
        client.Message(receiver.id, uuid.uuid4()).encode()), 20)[0] == 1
    assert passing(hosts.router, receiver, lambda _: sender.send(receiver.id), 20)[0] == 1


def test_two_workers_share_the_limit_of_an_agent(lab):
    space = lab.namespace("r")
    space.set_up("lo")
    router = lab.router("r", [("dataplane", {"workers": 2}), ("port edge0", {
        "device": "socket", "role": "edge", "addresses": "127.0.0.1", "queues": 2, BYTES: 1})],
        space).start()
    sender, receiver = (lab.agent(space, "127.0.0.1", "127.0.0.1") for _ in range(2))
    sender.register()
    receiver.register()

    def from_a_new_port(_):
        with space.udp("127.0.0.1") as sock:
            sock.sendto(client.Message(receiver.id, sender.id).encode(), sender.router)
    assert passing(router, receiver, from_a_new_port, 1)[0] == 1
    assert passing(router, receiver, from_a_new_port, 60)[0] == 0


@pytest.mark.parametrize("key, limit, count, size", [
    (MESSAGES, 200, 500, 8), (BYTES, 50_000, 1, 120_000)], ids=["short", "long"])
def test_clients_slow_down_and_lose_nothing(hosts, clients, key, limit, count, size):
    change(hosts.router, ("port edge0", {key: limit}))
    pairs = [(Agent(hosts, "a", *kind), Agent(hosts, "a", *kind)) for kind in clients]
    for sender, receiver in pairs:
        sender.registered()
        receiver.registered()
    began = clock.now()
    for sender, receiver in pairs:
        sender.burst(receiver.id, count, size)
    for sender, receiver in pairs:
        assert sender.outcome().name == "ok"
        assert receiver.has_got(count)
    assert clock.now() - began > 0.7  # a second's worth and one frame pass at once
    assert {row["agent"] for row in shown(hosts.router)["agents"]} >= {
        sender.id for sender, _ in pairs}


def test_a_limit_holds_beside_tags_access_rules_and_policies(hosts, tmp_path):
    secret = write_secrets(tmp_path / "shop", SECRET)
    change(hosts.router, ("port edge0", {"source_check": "tag"}),
           ("tenant shop", {"secret_file": secret, "accept_from": "shop", MESSAGES: 20}),
           ("policy words", {"expression": "forbidden", "action": "drop", "ports": "edge1",
                             "direction": "out"}))
    sender = Agent(hosts, "a", "c", secret_file=secret).registered()
    receiver = Agent(hosts, "b", "python", secret_file=secret, capabilities=["sink"])
    receiver.registered()
    hosts.await_capability("sink")
    began = clock.now()
    sender.burst("sink", 40, 5_000)
    assert sender.outcome().name == "ok"
    assert clock.now() - began > 0.9 and receiver.has_got(40)


@pytest.mark.slow
@pytest.mark.parametrize("language", ["python", "c"])
def test_a_call_that_times_out_says_that_it_was_limited(hosts, language):
    change(hosts.router, ("port edge0", {BYTES: 1}))
    sender, receiver = Agent(hosts, "a", language), Agent(hosts, "b", language)
    assert sender.registered().reaches(receiver.registered().id, 500)
    # A process that stands still may reach its timeout before it reads the error.
    wait_until(lambda: sender.request(receiver.id, "?", timeout=0.3).name == "RateLimited")


WITHOUT_ROOM = """
import os, posthaste, sys
agent = posthaste.blocking.Agent(sys.argv[1])
agent.open()
print("ready", flush=True)
agent.request(sys.argv[2], b"?" * 500)
while True:
    try:
        agent.send(sys.argv[2], bytes(10_000_000), timeout=0)
    except posthaste.NoAnswer as error:
        if isinstance(error, posthaste.RateLimited):
            print(error, error.delivered, flush=True)
            os._exit(0)
    else:
        agent.post(sys.argv[2], bytes(10_000_000))
    agent.wait(lambda: False, 0.05)
"""


@pytest.mark.slow
def test_a_wait_for_room_says_that_it_was_limited(hosts):
    change(hosts.router, ("port edge0", {BYTES: 1}))
    receiver = Agent(hosts, "b", "c").registered()
    sender = hosts.script("a", WITHOUT_ROOM, receiver.id)
    assert sender.communicate(timeout=PATIENCE)[0] == \
        "not sent: blocked by backpressure for 0 s: rate-limited by the router False\n"
