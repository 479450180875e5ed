# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-gate, with a WebSocket client of the tests."""
import shutil
import signal
import ssl
import struct
import subprocess
import uuid

import pytest
from prometheus_client.parser import text_string_to_metric_families

from lab.gate import Authority, Gate
from lab.keyed import Prover
from lab.laboratory import client, program
from lab.link import await_offers
from lab.namespaces import run, wait_until
from testkit.gate_ends import BINARY, FINAL, OTHER_HOST, PING, PONG, TEXT, WebAgent, web_frame
from testkit.page import MANUAL, code_blocks
from testkit.terminal import Terminal

PAGE = MANUAL / "gate.md"
BOTH_KINDS = pytest.mark.parametrize("router", ["127.0.0.1", OTHER_HOST])
OFFERS_SHARING = 512


def passes(sender, receiver, payload=b"still there"):
    """All that the sender has sent before is done with, too."""
    sender.send(receiver.id, payload)
    return receiver.receive(10).payload == payload


def assert_conserved(gate):
    for to in ("router", "client"):
        wait_until(lambda: 0 < gate.metric("received_frames_total", to) ==
                   gate.metric("sent_frames_total", to) + gate.metric("dropped_frames_total", to))


def test_the_first_steps_of_the_page(lab):
    terminal = Terminal(lab, "laptop").install()
    terminal.type(f"PATH='{lab.build}/tools/gate':$PATH\nposthaste --listen 127.0.0.1:4747 &")
    assert "HELLO" in terminal.type(*code_blocks(PAGE, "try-it"))


@BOTH_KINDS
def test_frames_pass_however_a_client_divides_its_messages(host, router):
    gate = host.gate("--router", router)
    web, udp = host.agent(gate), host.udp_agent(router)
    web.request_flags = OFFERS_SHARING
    web.heartbeat()
    payloads = [bytes([size % 251]) * size for size in [*[1_400] * 70, 0, 1, 700, 700, 699, 700]]
    frames = b"".join(client.Message(udp.id, web.id, each).encode() for each in payloads)
    web.web.send(frames[:10], BINARY)
    web.web.send(b"are you there", FINAL | PING)
    assert web.web.receive() == (PONG, b"are you there")
    web.web.send(b"", 0)
    web.web.send(frames[10:], FINAL)
    assert [udp.receive(10).payload for _ in payloads] == payloads

    host.router.signal(signal.SIGSTOP)  # so that the frames share datagrams
    for each in payloads[-30:]:
        udp.send(web.id, each)
    host.router.signal(signal.SIGCONT)
    assert [web.receive(10).payload for _ in range(30)] == payloads[-30:]
    assert_conserved(gate)
    assert gate.metric("dropped_frames_total") == 0 and host.router.drops() == {}


@BOTH_KINDS
def test_no_client_sends_in_the_name_of_another(host, router):
    gate = host.gate("--router", router)
    victim, forger = host.agent(gate), host.agent(gate)
    neighbour, witness = host.udp_agent(router), host.udp_agent(router)
    before = {id: row["udp_port"] for id, row in host.router.agents().items()}
    for name in (victim.id, neighbour.id, uuid.uuid4()):
        forger.send_datagram(client.Message(witness.id, name, b"forged").encode())
        for kind in (client.HEARTBEAT, client.DEREGISTER, client.QUERY):
            forger.send_datagram(client.Message(client.ROUTER_ID, name, bytes(99), kind).encode())
    forger.send_datagram(
        client.Message(client.ROUTER_ID, victim.id, bytes(99), client.REGISTER).encode())
    # The router must not find a second frame in the payload of a permitted one.
    inner = client.Message(witness.id, victim.id, b"forged").encode()
    outer = bytearray(client.Message(witness.id, forger.id, inner).encode())
    outer[6] |= 4
    forger.send_datagram(outer)
    assert witness.receive(10).source == forger.id and passes(forger, witness)
    assert gate.metric("dropped_frames_total", "source") == 13
    gate.await_line(f"127.0.0.1 may not register {victim.id}: another connection has that id")
    assert {id: row["udp_port"] for id, row in host.router.agents().items()} == before
    assert passes(victim, witness) and passes(witness, victim)

    forger.deregister()
    forger.send(witness.id, b"too late")
    wait_until(lambda: gate.metric("dropped_frames_total", "source") == 14)
    assert gate.metric("agents") == 1
    assert_conserved(gate)


def test_a_connection_has_64_ids_at_most(host):
    gate = host.gate()
    web = host.web(gate)
    for _ in range(64):
        WebAgent(sock=web).register()
    web.send(client.Message(client.ROUTER_ID, uuid.uuid4(), bytes(99), client.REGISTER).encode())
    gate.await_line("a connection is limited to 64 ids")
    assert gate.metric("agents") == len(host.router.agents()) == 64


@pytest.mark.parametrize("words, seen", [
    ((), r"127.0.0.9:\d+"), (("--behind-proxy", "127.0.0.8/29"), "203.0.113.5")])
def test_the_operator_finds_the_real_address(host, words, seen):
    gate = host.gate(*words)
    agent = host.agent(gate, "127.0.0.9", **{"X-Forwarded-For": "10.9.9.9, 203.0.113.5"})
    row = host.router.agents()[str(agent.id)]
    source = f"{row['address']}:{row['udp_port']}"
    real = gate.await_line(f"^agent {agent.id} is at ({seen}); the router sees {source}$")[1]
    assert gate.connections() == [
        {"client": real, "certificate": None, "source": source, "agents": [str(agent.id)]}]
    assert gate.get("/connections", Host="rebound.example")[0] == 403
    if words:
        assert host.connect(gate.port).recv(1) == b""
        assert gate.metric("refused_total", "not_the_proxy") == 1
        assert host.web(gate, "127.0.0.9").status == 101
        gate.await_line("the proxy 127.0.0.9 sends no X-Forwarded-For")


@pytest.mark.timed
def test_a_closed_connection_ends_new_work_at_once_and_the_agent_later(host):
    gate = host.gate()
    caller, other = host.udp_agent(), host.udp_agent()
    provider = host.agent(gate, prover=Prover(), offers=["job"])
    other.register(capabilities=["job"])
    await_offers(host.router)
    provider.web.close()
    wait_until(lambda: gate.metric("connections") == 0)

    def state():
        caller.send(provider.id, b"lost")
        rows = host.router.command("show", "capability", "job", all=True)["providers"]
        return next(row["state"] for row in rows if row["agent"] == str(provider.id))
    wait_until(lambda: state() == "draining")
    host.router.await_logged("its connection to the gate is closed")
    await_offers(host.router)
    for number in range(2, 22):
        caller.call("job", b"new", conversation=number)
    assert [other.receive(10).payload for _ in range(20)] == [b"new"] * 20
    wait_until(lambda: state() == "stopped")


def test_no_foreign_origin_is_allowed_by_default(host):
    gate, named = host.gate(), host.gate("--origin", "HTTPS://App.Example:443/")
    plain, open_to_all = host.gate(certificate=None), host.gate("--origin", "*")
    for at, origin, status in [
            (gate, "https://app.example", 403), (gate, "null", 403), (gate, "", 403),
            (gate, f"https://localhost:{gate.port}", 101), (gate, "https://localhost", 403),
            (named, "https://app.example", 101), (named, "http://app.example", 403),
            (named, "https://app.example.evil", 403), (named, "https://app.example:444", 403),
            (plain, f"http://localhost:{plain.port}", 101), (open_to_all, "null", 101)]:
        assert host.web(at, Origin=origin).status == status, origin
    assert host.web(plain, Origin="http://evil.example", Host="evil.example").status == 403
    gate.await_line("the origin https://app.example is not allowed; the gate needs --origin")
    assert gate.metric("refused_total", "origin") == 4


def test_what_breaks_a_rule_ends_its_connection_with_the_reason(host):
    gate = host.gate()
    frame = client.Message(uuid.uuid4(), uuid.uuid4(), bytes(960)).encode()
    cases = [(web_frame(FINAL | TEXT, b"hello"), 1003),
             (web_frame(FINAL | BINARY, frame, masked=False), 1002),
             (web_frame(FINAL | 0x40 | BINARY, frame), 1002),
             (web_frame(FINAL, frame), 1002),
             (web_frame(FINAL | PING, bytes(126)), 1002),
             (web_frame(FINAL | BINARY, frame[:-1]), 1007),
             (web_frame(FINAL | BINARY, bytes(64)), 1007),
             (web_frame(FINAL | BINARY, frame[:10] + b"\xff\xff" + frame[12:]), 1009),
             (web_frame(BINARY, frame * 128) + web_frame(FINAL, frame), 1009),
             (b"\x82\xff" + struct.pack("!Q", 2**62) + bytes(5), 1009)]
    for data, code in cases:
        web = host.web(gate)
        web.socket.sendall(data)
        assert web.end()[0] == code, data[:20]
    assert gate.metric("refused_total", "protocol") == len(cases)
    assert host.web(gate, Upgrade="h2c").status == 426
    assert host.web(gate, **{"Sec-WebSocket-Version": 8}).status == 426
    assert host.web(gate, Cookie="x" * 17_000).status == 400
    assert gate.metric("refused_total", "request") == 3


def test_only_tls_spares_a_client_its_masks(host):
    offer = {"Sec-WebSocket-Extensions": "permessage-deflate; client_max_window_bits, no-masking"}
    hidden, plain = host.web(host.gate(), **offer), host.web(host.gate(certificate=None), **offer)
    for web in (hidden, plain):
        web.send(b"x", FINAL | PING, masked=False)
    assert "no-masking" in hidden.head and hidden.receive() == (PONG, b"x")
    assert "no-masking" not in plain.head and plain.end()[0] == 1002


def test_tls_below_1_3_is_refused(host):
    gate = host.gate()
    context = ssl.create_default_context(cafile=host.authority.file)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises(ssl.SSLError, match="PROTOCOL_VERSION"):
        context.wrap_socket(host.connect(gate.port), server_hostname="localhost")
    assert gate.metric("refused_total", "tls") == 1


def test_a_client_may_update_its_keys_a_hundred_times(host):
    gate = host.gate()
    command = host.space.command("openssl", "s_client", "-connect", f"127.0.0.1:{gate.port}")
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, bufsize=0) as peer:
        for _ in range(101):
            peer.stdin.write(b"k\n")
            assert b"KEYUPDATE\n" in iter(peer.stderr.readline, b"")
        peer.stdin.write(b"GET")
        peer.wait()
    assert gate.metric("refused_total", "timeout") == 0


def test_a_gate_may_demand_certificates_and_reads_all_again_at_sighup(host, lab):
    other = Authority(lab.folder, "other")
    trusted = shutil.copy(host.authority.file, lab.folder / "clients.pem")
    gate = host.gate("--client-ca", trusted)
    ours, theirs = host.authority.issue('a "b"'), other.issue("stranger")
    agent, witness = host.agent(gate, "127.0.0.1", ours), host.udp_agent()
    assert gate.connections()[0]["certificate"] == r'CN=a \"b\"'
    for shown, alert in ((None, "CERTIFICATE_REQUIRED"), (theirs, "UNKNOWN_CA")):
        with pytest.raises(ssl.SSLError, match=alert):
            host.web(gate, shows=shown)

    host.certificate.key.write_bytes(ours.key.read_bytes())
    gate.signal(signal.SIGHUP)
    gate.await_line("cannot use .*gate.key: .*; the previous certificates remain in use")
    assert gate.metric("failed_reloads_total") == 1 and host.web(gate, shows=ours).status == 101

    other.issue("gate")
    trusted.write_text(trusted.read_text() + other.file.read_text())
    gate.signal(signal.SIGHUP)
    gate.await_line("reloaded the certificates")
    with pytest.raises(ssl.SSLCertVerificationError):
        host.web(gate, shows=theirs)
    host.authority = other
    assert host.web(gate, shows=theirs).status == 101 and passes(agent, witness)


def test_an_address_that_has_most_connections_gives_way(host):
    gate = host.gate("--max-connections", 4)
    greedy = [host.agent(gate) for _ in range(4)]
    assert host.web(gate).status == 503
    others = [host.agent(gate, "127.0.0.2") for _ in range(2)]
    assert {agent.web.end()[0] for agent in greedy[2:]} == {1008}
    assert host.web(gate, "127.0.0.2").status == host.web(gate).status == 503
    assert passes(greedy[1], others[1]) and gate.metric("connections") == 4
    assert [gate.metric("refused_total", reason) for reason in ("full", "gave_way")] == [3, 2]


def test_the_limit_of_an_address_holds_for_a_network_of_ipv6(host):
    gate = host.gate("--max-per-address", 2, "--behind-proxy", "127.0.0.1", certificate=None)
    addresses = "2001:db8::1", "[2001:db8::2]:5000", "2001:db8::3", "2001:db8:0:1::1"
    assert [host.web(gate, **{"X-Forwarded-For": each}).status for each in addresses] == [
        101, 101, 429, 101]


@pytest.mark.slow
def test_silent_handshakes_keep_no_other_address_out(host):
    gate = host.gate(prefix=("prlimit", "--nofile=300"))
    gate.await_line("the limit of open files allows only 75 connections; raise it to")
    silent = [host.connect(gate.port) for _ in range(int(gate.metric("handshakes_max")))]
    assert host.connect(gate.port).recv(1) == b""
    assert host.web(gate, "127.0.0.2").status == 101 and silent[0].recv(1) == b""
    assert gate.metric("refused_total", "timeout") == 0
    assert silent[-1].recv(1) == b"" and gate.metric("refused_total", "timeout") > 0


def test_a_client_that_does_not_read_loses_only_its_own_frames(host):
    gate = host.gate()
    stuck, reader, sender = host.agent(gate), host.agent(gate), host.udp_agent()
    while not gate.metric("dropped_frames_total", "queue"):
        for _ in range(10):
            for _ in range(50):
                sender.send(stuck.id, bytes(1_400))
            assert passes(sender, reader)
    assert 2**22 <= gate.metric("queued_bytes") < 2**22 + 2**18
    assert stuck.heartbeat() == "running"
    wait_until(lambda: gate.metric("queued_bytes") == 0)
    assert_conserved(gate)


def test_it_is_ready_while_the_router_answers(host):
    gate = host.gate("--router", "localhost", host="")
    wait_until(lambda: gate.get("/readyz") == (200, "ok\n"))
    families = {each.name: each for each in text_string_to_metric_families(gate.get("/metrics")[1])}
    assert families["posthaste_gate_ready"].samples[0].value == 1
    assert families["posthaste_gate_certificate_expiry_timestamp_seconds"].samples[0].value > 1e9
    assert host.agent(gate) and gate.connections()[0]["client"].startswith("127.0.0.1:")
    host.router.stop()
    wait_until(lambda: gate.get("/readyz") == (503, "the router does not answer\n"))
    assert gate.get("/livez") == (200, "ok\n")
    assert gate.get("/")[0] == 404
    host.router.start()
    wait_until(lambda: gate.metric("ready") == 1)


@pytest.mark.timed
@pytest.mark.smoke
def test_it_drains_until_the_messages_cease(host):
    gate = host.gate("--drain-timeout", 100)
    busy, idle, witness = host.agent(gate), host.agent(gate), host.udp_agent()
    assert passes(busy, witness)
    gate.signal(signal.SIGTERM)
    gate.await_line("draining 2 connections")
    assert gate.get("/readyz") == (503, "the gate is draining\n")
    with pytest.raises(ConnectionRefusedError):
        host.connect(gate.port)
    assert passes(busy, idle)
    assert busy.web.end() == idle.web.end() == (1001, "the gate is shutting down")
    assert gate.wait() == 0


def test_wrong_options_and_files_are_named(lab):
    authority = Authority(lab.folder)
    own, other = authority.issue(), authority.issue("other")
    locked, missing = lab.folder / "locked.key", lab.folder / "missing"
    run("openssl", "pkey", "-in", own.key, "-aes256", "-passout", "pass:word", "-out", locked)
    files = "--cert", own.file, "--key", own.key
    for words, text in [
            (("--listen", ":4748"), "without TLS the gate listens only on loopback"),
            (("--listen", "wss://a:1"), "not a URL"),
            (("--origin", "app.example"), "is not a valid origin"),
            (("--behind-proxy", "nginx"), "is not a valid network"),
            (("--http-allow-from", "office"), "is not a valid network"),
            ((*files, "--close-revoked"), "always closes the connections of revoked certificates; "
             "delete it"),
            (("--key", own.key), "--cert"),
            (("--cert", missing), "No such file"),
            (("--cert", own.key), "the gate's certificate in PEM"),
            (("--cert", own.file), "the key of the first certificate"),
            (("--cert", own.file, "--key", other.key), "the key of the first certificate"),
            (("--cert", own.file, "--key", locked), "without a password"),
            ((*files, "--client-ca", own.key), "CA certificates")]:
        done = run(program(lab.build, "gate/posthaste-gate"), "--check", *words, check=False)
        assert done.returncode == 2 and text in done.stderr, words

    saved = lab.folder / "saved.pem"  # both in one file, by an editor of Windows
    saved.write_text("\ufeff" + own.key.read_text() + own.file.read_text(), newline="\r\n")
    assert Gate(lab, "--cert", saved, space=lab.namespace("a")).stop() == 0


@pytest.mark.parametrize("words", [
    ("--listen", "192.0.2.1:4748"), ("--listen", "[2001:db8::1]:4748"), ("--http", "192.0.2.1:80"),
    ("--listen", ":5000", "--http", "127.0.0.1:5000"), ("--http", "localhost:4748")])
def test_check_refuses_the_addresses_that_a_start_refuses(host, words):
    command = (program(host.lab.build, "gate/posthaste-gate"), "--cert", host.certificate.file,
               "--key", host.certificate.key, *words)
    checked, started = (host.space.run(*command, *more, check=False) for more in (["--check"], []))
    assert checked.returncode == started.returncode == 1
    assert "cannot listen" in checked.stderr and checked.stderr in started.stderr


def test_check_accepts_the_ports_of_a_running_gate(host):
    gate = host.gate(certificate=None)
    host.space.run(program(host.lab.build, "gate/posthaste-gate"), "--check", "--listen", gate.port,
                   "--http", gate.http_port)
