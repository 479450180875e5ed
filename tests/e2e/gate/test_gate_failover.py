# SPDX-License-Identifier: BSD-3-Clause
"""The gate with failing routers. sim/protocol/test_gate_router_choice.py covers the timers."""
import signal
import socket
import threading
import uuid

import pytest

from lab.keyed import COOKIE, HELLO
from lab.laboratory import client, program
from lab.namespaces import run, wait_until
from lab.socket_routers import socket_port
from testkit.gate_ends import CLOSE, FINAL

FIRST, THROUGH_GATE = "127.0.0.2", 1024
NO_MOVES, CUT_OFF, DRAINS = b"\x31\1\1", b"\x31\1\2", b"\x22\1\2"  # TLVs
MOVED = 1001, "the router has a new address"


class StandIn:
    """A router at FIRST that acknowledges everything, with these TLVs."""

    def __init__(self, host):
        self.in_cookie, self.in_ack, self.hellos, self.is_open = b"", b"", [], True
        self.socket = host.space.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((FIRST, 4747))
        self.socket.settimeout(0.1)
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()
        host.lab.closing.append(self)

    def close(self):
        self.is_open = False
        self.thread.join()
        self.socket.close()

    def serve(self):
        while self.is_open:
            try:
                data, peer = self.socket.recvfrom(2_000)
            except TimeoutError:
                continue
            asked = client.Message.decode(data)
            kind, tlvs = client.ACK, self.in_ack
            if data[3] == HELLO:
                kind, tlvs = COOKIE, self.in_cookie
                self.hellos.append(asked)
            answer = bytearray(client.Message(asked.source, client.ROUTER_ID, tlvs, kind).encode())
            answer[4], answer[48:64] = data[3], data[48:64]
            self.socket.sendto(answer, peer)


def gate_at_first(host):
    """Returns the gate, and a function that points its router's name at the host's router."""
    hosts = host.lab.folder / "hosts"
    hosts.write_text(f"{FIRST} routers\n")
    gate = host.gate("--router", "routers", prefix=(
        "unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"', hosts))
    gate.await_line(f"{FIRST}:4747 answers")
    return gate, lambda: hosts.write_text("127.0.0.1 routers\n")


@pytest.mark.parametrize("ending", [signal.SIGKILL, signal.SIGTERM], ids=["killed", "draining"])
def test_a_provider_follows_its_gate_to_another_router(host, lab, ending):
    first = lab.router("first", [socket_port("edge", "edge", [FIRST]),
                                 ("http", {"listen": f"{FIRST}:9747"})], host.space).start()
    gate, add_router = gate_at_first(host)
    provider = host.provider(gate.url)
    assert provider.id in first.agents()
    add_router()
    first.kill() if ending == signal.SIGKILL else first.stop()
    wait_until(lambda: provider.id in host.router.agents())
    assert gate.metric("failovers_total") == 1


@pytest.mark.parametrize("words", [[f"{FIRST}, 127.0.0.1:4747"], [FIRST, "--router", "localhost"]])
def test_it_fails_over_within_a_list_of_routers(host, lab, words):
    first = lab.router("first", [socket_port("edge", "edge", [FIRST]),
                                 ("http", {"listen": f"{FIRST}:9747"})], host.space).start()
    gate = host.gate("--router", *words)
    provider = host.provider(gate.url)
    assert provider.id in first.agents()
    first.kill()
    wait_until(lambda: provider.id in host.router.agents())


@pytest.mark.parametrize("routers", ["a,", "a,,b", "a,b:0", "a b"])
def test_check_refuses_a_malformed_list_of_routers(build, routers):
    done = run(program(build, "gate/posthaste-gate"), "--check", "--router", routers, check=False)
    assert done.returncode == 2 and done.stderr


def test_it_serves_through_a_cut_off_router_until_there_is_a_better_one(host):
    first = StandIn(host)
    first.in_cookie, first.in_ack = CUT_OFF, DRAINS + CUT_OFF
    gate, add_router = gate_at_first(host)
    agent = host.agent(gate)
    assert gate.metric("router_cut_off") == gate.metric("ready") == 1
    add_router()
    assert agent.web.end() == MOVED
    assert str(host.agent(gate).id) in host.router.agents() and gate.metric("router_cut_off") == 0


def test_it_leaves_a_draining_router_that_still_answers(host):
    first = StandIn(host)
    gate, add_router = gate_at_first(host)
    provider = host.provider(gate.url)
    add_router()
    first.in_cookie = NO_MOVES + DRAINS
    gate.await_line(f"failing over to 127.0.0.1:4747: {FIRST}:4747 is shutting down")
    wait_until(lambda: provider.id in host.router.agents())


def test_without_a_router_it_releases_and_refuses_clients(host):
    gate = host.gate()
    agent = host.agent(gate)
    host.router.kill()
    assert agent.web.end() == (1001, "no router answers")
    assert gate.get("/readyz")[0] == host.web(gate).status == 503
    assert gate.metric("refused_total", "no_router") == 1
    host.router.start()
    wait_until(lambda: gate.metric("ready"))
    assert str(host.agent(gate).id) in host.router.agents()


def test_only_a_final_close_frame_is_announced_to_the_router(host):
    router, gate = StandIn(host), host.gate("--router", FIRST)
    reset, reconnecting, forger, leaving = (host.agent(gate) for _ in range(4))
    reset.web.close()
    reconnecting.web.send((4000).to_bytes(2, "big"), FINAL | CLOSE)
    wait_until(lambda: gate.metric("connections") == 2)
    forger.web.send(client.Message(client.ROUTER_ID, forged := uuid.uuid4(), b"", HELLO,
                                   flags=THROUGH_GATE).encode())
    leaving.web.send(b"", FINAL | CLOSE)
    wait_until(lambda: {forged, leaving.id} <= {each.source for each in router.hellos})
    assert [each.source for each in router.hellos if each.flags & THROUGH_GATE] == [leaving.id]
