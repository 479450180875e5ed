# SPDX-License-Identifier: BSD-3-Clause
"""Many agents at once: whom a change of rules touches, and where their signatures are verified."""
import dataclasses
import re
import signal
import uuid

import pytest

from e2e.security.test_identity import NEXT_SECRET, SECRET, site
from lab.keyed import COOKIE, HELLO, Prover, keyed, write_secrets
from lab.laboratory import client
from lab.metrics import RISES, moving
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS

EXTENDED, SESSION, HEARTBEAT_MS, RETRY_MS = 0x100, 41, 50, 51


def new_agent(network, host, secret=""):
    return keyed(network.agent(host, agent=uuid.uuid4()), Prover(secret))


def metric(router, name):
    return float(re.search(rf"^posthaste_{name} (\S+)", router.http("/metrics")[1], re.M)[1])


def change(router, *sections):
    router.configure([*router.sections, *sections])
    router.command("reload")


def await_asked_to_register(agent):
    with pytest.raises(client.Refused) as refused:
        wait_until(lambda: not agent.heartbeat())
    assert refused.value.name == "unauthorised"


def test_a_change_of_rules_touches_only_the_agents_that_it_concerns(lab):
    network = site(lab)
    west = network.west
    ocr, mail = (new_agent(network, "a1", SECRET) for _ in range(2))
    stranger, neighbour = (new_agent(network, host) for host in ("a1", "a2"))
    ocr.register(capabilities=["ocr"])
    mail.register(capabilities=["mail"])
    stranger.register()
    neighbour.register()
    other = {"secret_file": write_secrets(lab.folder / "other", NEXT_SECRET)}
    change(west, ("tenant other", other), ("tenant billing", {"agents_max": 2}))
    left = [ocr, stranger, neighbour, mail]
    for count, section in enumerate([("tenant billing", {"capabilities": "mail"}),
                                     ("tenant other", {"ids": stranger.id}),
                                     ("port edge2", {"identity": "token"})], 1):
        change(west, section)
        await_asked_to_register(left.pop(0))
        assert [agent.heartbeat() for agent in left] == ["running"] * len(left)
        assert metric(west, "ended_session_keys_total") == count


def test_only_an_agent_that_was_asked_needs_no_signature_whatever_its_epoch(lab):
    network = site(lab)
    agent = new_agent(network, "a1", SECRET)

    def signatures_after(epoch, *tlvs):
        session = (SESSION, bytes([0, 0, 0, epoch, 0]))
        agent.request(client.REGISTER, client.encode_tlvs([session, *tlvs]))
        return metric(network.west, "signatures_total")

    assert signatures_after(0) == 0
    write_secrets(lab.folder / "secrets", SECRET, NEXT_SECRET)
    network.west.command("reload")
    await_asked_to_register(agent)
    assert signatures_after(1) == 0
    assert signatures_after(2) == 1
    network.west.command("reload")
    await_asked_to_register(agent)
    assert signatures_after(3, (1, b"a-new-capability")) == 2


def test_being_asked_to_register_again_does_not_count_against_the_error_rate(lab):
    network = site(lab, error_rate=1)
    agent = new_agent(network, "a1", SECRET)
    agent.register()
    write_secrets(lab.folder / "secrets", SECRET, NEXT_SECRET)
    network.west.command("reload")
    for _ in range(10):
        await_asked_to_register(agent)


def test_signatures_of_a_burst_are_judged_rightly_by_other_threads(lab):
    network = site(lab)
    west = network.west
    agents = [keyed(network.agent("a1"), Prover(), key_id=True) for _ in range(60)]
    for forger in agents[::4]:
        forger.prover.key = Prover().key
    cookies = [agent.ask(agent.control(HELLO, bytes(60)).encode()) for agent in agents]
    assert {cookie.type for cookie in cookies} == {COOKIE}
    west.signal(signal.SIGSTOP)  # so that the requests come in one cycle
    for agent, cookie in zip(agents, cookies):
        given = dict(client.decode_tlvs(cookie.payload))[44]
        agent.send_datagram(agent.prover.prove(agent.control(client.REGISTER, b""), given))
    west.signal(signal.SIGCONT)
    wait_until(lambda: metric(west, "signatures_total") == len(agents))
    assert set(west.agents()) == {str(agent.id) for agent in agents if agent not in agents[::4]}
    assert [(row["cause"], row["count"]) for row in west.command("show", "refusals")["causes"]] == [
        ("wrong_signature", 15)]


def test_a_full_router_says_when_to_come_back(lab):
    network = site(lab)
    change(network.west, ("agents", {"agents_per_port_max": 1}))
    network.registered("a1")
    agent = network.agent("a1", agent=uuid.uuid4())
    request = client.Message(client.ROUTER_ID, agent.id, bytes(200), client.REGISTER)
    told = []
    for flags in (0, EXTENDED):
        agent.socket.settimeout(HANG_SECONDS)
        agent.send_datagram(dataclasses.replace(request, flags=flags).encode())
        told.append(dict(client.decode_tlvs(agent.socket.recv(2000)[64:])).get(RETRY_MS))
    assert told[0] is None
    assert 500 <= int.from_bytes(told[1], "big") <= 510


def test_the_longest_cycle_names_its_module(lab):
    west = site(lab).west
    west.command("show", "cycles", reset=True)
    west.command("show", "metrics")
    shown = west.command("show", "cycles")
    assert shown["longest_us"] == max(row["longest_us"] for row in shown["modules"]) > 0
    assert {row["module"]: row["longest_us"] for row in shown["modules"]}["commands"] > 0
    assert metric(west, 'longest_cycle_seconds{module="commands"}') > 0


def test_agents_and_rules_take_memory_and_time(lab):
    network = site(lab)
    west = network.west
    with moving(west, worker_busy_seconds_total=RISES):
        network.registered("a1")
    with moving(west, heap_bytes=RISES, resident_bytes=RISES):
        change(west, ("policy words", {"expression": "secret", "action": "count"}))
    west.command("show", "cycles", reset=True)
    with moving(west, longest_cycle_seconds=RISES):
        change(west, *((f"agent {uuid.uuid4()}", {"port": "edge1", "address": "10.1.1.2"})
                       for _ in range(500)))
