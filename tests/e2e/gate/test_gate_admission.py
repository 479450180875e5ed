# SPDX-License-Identifier: BSD-3-Clause
"""Whom the gate admits, under which address, for how long, and with how many agents."""
import datetime
import signal
import ssl
import uuid

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from lab.gate import Authority
from lab.keyed import Prover
from lab.laboratory import client
from lab.namespaces import wait_until
from testkit.gate_ends import GateHost, KeyedWebAgent

KEEPS_OPENING = """
while True:
    try:
        posthaste.blocking.Agent(sys.argv[1]).open(3)
        break
    except posthaste.PosthasteError as error:
        say(error)
say("admitted")
"""
STREAMS = """
async def main():
    provider, is_over = posthaste.Agent(sys.argv[1]), asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(10, is_over.set)
    @provider.serve("count")
    async def count(message):
        say("begun")
        number = 0
        while not is_over.is_set():
            yield b"%d" % number
            number += 1
            await provider.providers("count")  # a round trip paces the stream
    async with provider, posthaste.Agent(sys.argv[1]) as caller:
        parts = [int(part.data) async for part in caller.stream("count", b"", timeout=60)]
        assert parts and parts == [*range(len(parts))]
asyncio.run(main())
"""


def with_chain(authority, name):
    made = authority.issue(name)
    made.file.write_text(made.file.read_text() + authority.file.read_text())
    return made


def crl_of(authority, *revoked, since=2020, until=2099):
    def read(holder):
        return x509.load_pem_x509_certificate(holder.file.read_bytes())
    past = datetime.datetime(since, 1, 1)
    builder = x509.CertificateRevocationListBuilder(
        read(authority).subject, past, datetime.datetime(until, 1, 1), [],
        [x509.RevokedCertificateBuilder(read(each).serial_number, past).build()
         for each in revoked])
    key = serialization.load_pem_private_key(authority.key.read_bytes(), None)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def admits(host, gate, certificate):
    try:
        return host.web(gate, shows=certificate).status == 101
    except ssl.SSLError:
        return False


def test_an_issuing_ca_admits_exactly_its_clients(host, lab):
    root = host.authority
    agents, printers = (Authority(lab.folder, name, root) for name in ("agents", "printers"))
    clients = (agents.issue("bare"), with_chain(agents, "agent"), with_chain(printers, "printer"),
               with_chain(root, "direct"))
    chain, crls = lab.folder / "chain.pem", lab.folder / "crls.pem"
    chain.write_text(agents.file.read_text() + root.file.read_text())
    crls.write_bytes(crl_of(root, agents) + crl_of(agents))
    for words, admitted in [((agents.file,), [True, True, False, False]),
                            ((root.file,), [False, True, True, True]), ((chain,), [True] * 4),
                            ((root.file, "--client-crl", crls), [False, False, False, True])]:
        gate = host.gate("--client-ca", *words)
        assert [admits(host, gate, each) for each in clients] == admitted, words
        assert bool(gate.lines("an intermediate CA and its issuer")) == (chain in words)


def test_a_reload_closes_only_the_connections_that_a_current_crl_revokes(host, lab):
    root, crl = host.authority, lab.folder / "crl.pem"
    agents, printers = (Authority(lab.folder, name, root) for name in ("agents", "printers"))
    kept, lost, late = (with_chain(agents, name) for name in ("kept", "lost", "late"))
    (lab.folder / "other").mkdir()
    namesake = Authority(lab.folder / "other", "agents")
    crl.write_bytes(crl_of(agents) + crl_of(printers))
    gate = host.gate("--client-ca", root.file, "--client-crl", crl)
    stays, goes = (host.agent(gate, shows=each) for each in (kept, lost))
    printer = host.web(gate, shows=with_chain(printers, "printer"))

    def reload(text):
        count = len(gate.lines("reloaded the|remain in use"))
        crl.write_bytes(text)
        gate.signal(signal.SIGHUP)
        gate.await_line("reloaded the|remain in use", count + 1)
        return gate.metric("refused_total", "revoked")
    for harmless in (b"", crl_of(printers), crl_of(agents, lost, until=2021),
                     crl_of(namesake, lost)):
        assert reload(harmless) == 0
    assert reload(crl_of(agents, lost)) == 1
    assert goes.web.end() == (1008, "the certificate CN=lost is revoked")
    assert reload(crl_of(root, printers) + crl_of(agents)) == 2
    assert printer.end()[0] == 1008

    context = ssl.create_default_context(cafile=root.file)
    context.load_cert_chain(*late)
    with context.wrap_socket(host.connect(gate.port), server_hostname="localhost") as opening:
        reload(crl_of(agents, late))
        opening.sendall(b"GET / HTTP/1.1\r\n\r\n")
        gate.await_line("CN=late is revoked")
    stays.register()


def reload_files(gate):
    count = len(gate.lines("reloaded the certificates"))
    gate.signal(signal.SIGHUP)
    gate.await_line("reloaded the certificates", count + 1)


def test_a_reload_closes_the_connections_of_a_removed_ca(host, lab):
    root, file = host.authority, lab.folder / "cas.pem"
    agents, printers = (Authority(lab.folder, name, root) for name in ("agents", "printers"))
    other = Authority(lab.folder, "other")
    file.write_text(root.file.read_text() + other.file.read_text())
    gate = host.gate("--client-ca", file)
    agent, printer, guest = (host.agent(gate, shows=with_chain(each, f"of-{each.name}"))
                             for each in (agents, printers, other))
    for listed, closed in (root, guest), (agents, printer):
        file.write_text(listed.file.read_text())
        reload_files(gate)
        assert "is no longer trusted by --client-ca" in closed.web.end()[1]
        assert agent.heartbeat() == "running"


@pytest.mark.parametrize("lists_root", [False, True])
def test_a_crl_revokes_a_listed_intermediate_ca(host, lab, lists_root):
    root, cas, crl = host.authority, lab.folder / "cas.pem", lab.folder / "crl.pem"
    issuer = Authority(lab.folder, "issuer", root)
    shown = issuer.issue("client")
    cas.write_text(issuer.file.read_text() + root.file.read_text() * lists_root)
    crl.write_bytes(crl_of(root) + crl_of(issuer))
    gate = host.gate("--client-ca", cas, "--client-crl", crl)
    agent = host.agent(gate, shows=shown)
    for until in 2099, 2021:
        crl.write_bytes(crl_of(root, issuer, until=until) + crl_of(issuer))
        reload_files(gate)
        assert not admits(host, gate, shown)
    assert agent.web.end() == (1008, "the certificate CN=client is revoked")


def test_a_crl_from_a_ca_whose_clock_is_ahead_closes_connections(host, lab):
    crl, shown = lab.folder / "crl.pem", host.authority.issue("client")
    crl.write_bytes(crl_of(host.authority))
    gate = host.gate("--client-ca", host.authority.file, "--client-crl", crl)
    agent = host.agent(gate, shows=shown)
    crl.write_bytes(crl_of(host.authority, shown, since=2098))
    reload_files(gate)
    assert agent.web.end() == (1008, "the certificate CN=client is revoked")


def test_a_revoked_certificate_stays_locked_out(host, lab):
    issuer, crl = Authority(lab.folder, "issuer", host.authority), lab.folder / "crl.pem"
    kept, withdrawn = with_chain(issuer, "kept"), with_chain(issuer, "withdrawn")
    crl.write_bytes(crl_of(issuer))
    gate = host.gate("--client-ca", issuer.file, "--client-crl", crl)
    web = host.web(gate, shows=withdrawn)
    crl.write_bytes(crl_of(issuer, withdrawn))
    reload_files(gate)
    assert web.end() == (1008, "the certificate CN=withdrawn is revoked")
    assert not web.socket.session.has_ticket
    crl.write_text("damaged")
    gate.signal(signal.SIGHUP)
    gate.await_line("it must contain certificate revocation lists")
    with pytest.raises(ssl.SSLError, match="CERTIFICATE_REVOKED"):
        host.web(gate, shows=withdrawn)
    assert admits(host, gate, kept)


def test_a_connection_is_closed_at_the_age_limit(host):
    web = host.web(host.gate("--max-connection-age", 1))
    assert web.end() == (1001, "the connection has reached its maximum age")


def test_a_stream_and_its_provider_survive_the_age_limit(host):
    gate = host.gate("--max-connection-age", 1, "--max-agents-per-address", 2)
    program = host.start_python(STREAMS, gate.url)
    program.await_line("begun")
    gate.await_line("^agent ", len(gate.lines("^agent ")) + 4)
    program.signal(signal.SIGUSR1)
    assert program.wait() == 0 and program.lines() == ["begun"], program.text()
    assert gate.metric("expired_total") >= 4 and gate.metric("refused_registrations_total") == 0


def test_the_client_is_the_last_address_that_is_not_a_proxy(host):
    chain = host.gate(*(f"--behind-proxy={each}" for each in
                        ("127.0.0.1", "10.1.0.0/24", "fd00::/64")), certificate=None)
    anyone = host.gate("--behind-proxy", "0.0.0.0/0", certificate=None)
    for gate, header, seen in [
            (chain, "203.0.113.5, 10.1.0.7,10.1.0.8", "203.0.113.5"),
            (chain, "192.0.2.66, 10.1.0.9, nonsense, 203.0.113.5:80, , 10.1.0.7", "203.0.113.5"),
            (chain, "192.0.2.66\r\nx-forwarded-for: 203.0.113.5\r\nX-Forwarded-For: 10.1.0.7",
             "203.0.113.5"),
            (chain, "::1, [2001:db8::5]:443, fd00::1, ::ffff:10.1.0.7", "2001:db8::5"),
            (chain, "192.0.2.66, unknown, 10.1.0.7", "10.1.0.7"),
            (chain, "10.1.0.9, 10.1.0.7", "10.1.0.9"),
            (anyone, "192.0.2.66, 203.0.113.5", "203.0.113.5")]:
        agent = host.agent(gate, **{"X-Forwarded-For": header})
        assert gate.await_line(f"^agent {agent.id} is at (.*);")[1] == seen, header


@pytest.mark.parametrize("options", [{}, {"certificate": None}], ids=["tls", "plain"])
def test_a_proxy_protocol_header_is_named(host, options):
    gate = host.gate(**options)
    for version, header in [("v1", b"PROXY TCP4 192.0.2.1 192.0.2.2 5000 443\r\n"),
                            ("v2", b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + bytes(12))]:
        for split in (0, 2):
            peer = host.connect(gate.port)
            peer.sendall(header[:split])
            assert host.web(gate).status == 101  # the gate has read the first bytes by now
            peer.sendall(header[split:])
            assert peer.recv(999).startswith(b"HTTP/1.1 400 PROXY Protocol Not Supported")
        gate.await_line(f"refused 127.0.0.1: .* PROXY protocol {version} header")
    assert gate.metric("refused_total") == gate.metric("refused_total", "proxy_protocol") == 4


def test_registrations_count_beyond_their_connections(host):
    gate = host.gate("--max-agents-per-address", 2)
    prover = Prover()
    first = host.agent(gate, prover=prover)
    for agent in (first, host.agent(gate, prover=Prover())):
        agent.web.close()
    wait_until(lambda: gate.metric("connections") == 0)
    with pytest.raises(client.Refused, match="overloaded: .* limit of 2 agents"):
        host.agent(gate)
    assert gate.metric("registrations") == 2 and gate.metric("refused_registrations_total") == 1
    gate.await_line("refused a registration of 127.0.0.1: .*--max-agents-per-address")
    waiting = host.start_python(KEEPS_OPENING, gate.url)
    waiting.await_line("--max-agents-per-address")
    assert str(host.agent(gate, "127.0.0.2").id) in host.router.agents()

    again = KeyedWebAgent("127.0.0.1", host.web(gate), prover)
    again.register()
    assert again.id == first.id
    again.deregister()
    waiting.await_line("^admitted")


def test_registers_count_before_their_responses_and_per_ipv6_network(host):
    gate = host.gate("--max-agents-per-address", 3, "--behind-proxy", "127.0.0.1")
    for number in range(4):
        web = host.web(gate, **{"X-Forwarded-For": f"2001:db8::{number}"})
        web.send(client.Message(client.ROUTER_ID, uuid.uuid4(), bytes(99),
                                client.REGISTER).encode())
        web.close()
    wait_until(lambda: gate.metric("refused_registrations_total") == 1)
    assert gate.metric("sent_frames_total", "router") == 3


def test_a_registration_that_the_router_refuses_does_not_count(lab):
    host = GateHost(lab, identity="key")
    gate = host.gate("--max-agents-per-address", 1)
    for _ in range(2):
        with pytest.raises(client.Refused, match="unauthorised"):
            host.agent(gate)
    assert gate.metric("registrations") == 0
