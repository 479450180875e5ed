# SPDX-License-Identifier: BSD-3-Clause
"""What other hosts get from a gate with default settings, before a router on loopback."""
import http.client
import socket
import uuid

import pytest

from lab.gate import Gate
from lab.laboratory import client
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.gate_ends import OTHER_HOST, GateHost, WebAgent

pytestmark = pytest.mark.product_defaults

TRUSTED_CLIENT = 2_048


@pytest.fixture(name="host")
def host_with_a_loopback_router(lab):
    return GateHost(lab, addresses=["127.0.0.1"])


def registers(host: GateHost, gate: Gate, *arguments, **headers) -> bool:
    agent = WebAgent(sock=host.web(gate, *arguments, **headers))
    agent.request_flags = TRUSTED_CLIENT
    try:
        agent.register()
    except client.Refused as refusal:
        assert "identity = open" in str(refusal)
        return False
    return True


@pytest.mark.parametrize("listen", ["0.0.0.0", ""])
def test_only_clients_on_loopback_register(host, listen):
    gate = host.gate(host=listen)
    assert registers(host, gate) and registers(host, gate, "127.0.0.9", Host="gate.example")
    assert not registers(host, gate, OTHER_HOST)
    assert not registers(host, gate, OTHER_HOST, **{"X-Forwarded-For": "127.0.0.1"})


def test_the_clients_of_a_proxy_are_strangers(host):
    plain = host.gate(certificate=None)
    assert registers(host, plain) and not registers(host, plain, Host="router.example")
    for header in ("Forwarded", "x-forwarded-for", "X-Forwarded-Host", "X-Forwarded-Proto",
                   "X-Real-IP", "Via"):
        for value in "127.0.0.1", "":
            assert not registers(host, plain, **{header: value}), header
    assert not registers(host, host.gate("--behind-proxy", "127.0.0.1"))


def test_a_certificate_admits_its_holder_but_not_the_clients_of_a_proxy(host):
    shown, words = host.authority.issue("client"), ("--client-ca", host.authority.file)
    gate = host.gate(*words)
    assert registers(host, gate, OTHER_HOST, shown)
    assert not registers(host, gate, OTHER_HOST, shown, **{"X-Forwarded-For": "203.0.113.5"})
    assert not registers(host, host.gate(*words, "--behind-proxy", OTHER_HOST), OTHER_HOST, shown)


def test_a_page_that_only_the_wildcard_admits_is_a_stranger(host):
    gate = host.gate("--origin", "*", "--origin", "http://localhost:5173", certificate=None)
    for origin, is_trusted in [("http://localhost:5173", True), ("https://any.example", False),
                               (f"http://localhost:{gate.port}", True), ("null", False)]:
        assert registers(host, gate, Origin=origin) == is_trusted, origin


def test_identity_open_admits_the_clients_of_a_proxy(lab):
    host = GateHost(lab, addresses=["127.0.0.1"], identity="open")
    assert registers(host, host.gate("--behind-proxy", OTHER_HOST), OTHER_HOST)


def test_a_refused_stranger_sends_and_learns_nothing(host):
    gate, local = host.gate(), host.udp_agent()
    stranger = WebAgent(sock=host.web(gate, OTHER_HOST))
    with pytest.raises(client.Refused):
        stranger.register()
    sent = gate.metric("sent_frames_total", "router")
    for source in stranger.id, local.id, uuid.uuid4():
        stranger.send_datagram(client.Message(local.id, source, b"unwanted").encode())
        for kind in client.QUERY, client.HEARTBEAT, client.DEREGISTER:
            stranger.send_datagram(
                client.Message(client.ROUTER_ID, source, bytes(99), kind).encode())
    wait_until(lambda: gate.metric("dropped_frames_total", "source") == 12)
    assert gate.metric("sent_frames_total", "router") == sent
    with pytest.raises(client.Refused):
        WebAgent(agent=local.id, sock=stranger.web).register()
    assert [*host.router.agents()] == [str(local.id)] and local.heartbeat() == "running"


def get(host: GateHost, gate: Gate, source: str, path: str, **headers) -> tuple[int, str]:
    connection = http.client.HTTPConnection(OTHER_HOST, gate.http_port)
    host.lab.closing.append(connection)
    connection.sock = host.space.socket(socket.AF_INET, socket.SOCK_STREAM)
    connection.sock.settimeout(HANG_SECONDS)
    connection.sock.bind((source, 0))
    connection.sock.connect((OTHER_HOST, gate.http_port))
    connection.request("GET", path, headers=headers)
    response = connection.getresponse()
    return response.status, response.read().decode()


@pytest.mark.parametrize("listen", ["0.0.0.0:0", ":0"])
def test_other_hosts_read_only_metrics_and_probes(host, listen):
    gate = host.gate("--http", listen, "--http-allow-from", "192.0.2.0/24")
    for path in "/metrics?a=b", "/livez", "/readyz":
        wait_until(lambda: get(host, gate, OTHER_HOST, path, Host="gate.example")[0] == 200)
    for path in "/connections", "/connections?/metrics", "/metrics/../connections", "/":
        status, text = get(host, gate, OTHER_HOST, path, Host="localhost")
        assert status == 403 and f"--http-allow-from {OTHER_HOST}" in text
    assert get(host, gate, "127.0.0.1", "/connections")[0] == 200
    for headers in {"Host": "rebound.example"}, {"X-Forwarded-For": "192.0.2.1"}:
        assert get(host, gate, "127.0.0.1", "/connections", **headers)[0] == 403


@pytest.mark.parametrize("network", [OTHER_HOST, "10.3.0.0/16", "::ffff:10.3.0.0/112"])
def test_a_listed_network_reads_the_connections(host, network):
    gate = host.gate("--http", ":0", "--http-allow-from", "fd00::/8", "--http-allow-from", network)
    assert get(host, gate, OTHER_HOST, "/connections", Host="gate.example") == (200, "[\n]\n")
