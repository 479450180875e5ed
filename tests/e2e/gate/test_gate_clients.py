# SPDX-License-Identifier: BSD-3-Clause
"""The C library, Python and posthaste-link through posthaste-gate."""
import base64
import contextlib
import datetime
import os
import select
import socket
import subprocess
import sys
import threading

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from lab import clock
from lab.gate import Authority
from lab.link import Link, await_offers
from lab.namespaces import run, wait_until
from lab.timing import HANG_SECONDS
from testkit.c_programs import CLIENT, compile_c, linked_with
from testkit.gate_ends import OTHER_HOST, GateHost

AGENT = "-m", "posthaste", "--timeout", HANG_SECONDS
ALL_CALLS = """
import asyncio, os, posthaste, sys
async def main():
    provider, heard = posthaste.Agent(sys.argv[1]), asyncio.Queue()
    provider.serve("echo", lambda message: message.data)
    provider.serve("news", lambda message: heard.put_nowait(message.data))
    @provider.serve("words")
    def words(message):
        yield from message.data.split()
    async with provider, posthaste.Agent(sys.argv[2]) as caller:
        for size in (0, 100, 1_400, 3_000, 10 * 2**20):
            data = os.urandom(size)
            assert (await caller.request("echo", data, wait_for_provider=True)).data == data
        sent = [os.urandom(size) for size in range(600)]
        assert [each.data for each in await asyncio.gather(
            *(caller.request("echo", each) for each in sent))] == sent
        assert [part.data async for part in caller.stream("words", b"a b")] == [b"a", b"b"]
        for each in sent:
            await caller.send("news", each, to_all=True)
        assert [await heard.get() for _ in sent] == sent
asyncio.run(main())
"""
NAMES_IT = """
import posthaste.blocking, sys
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    agent.request("echo", headers={"a request with headers": "has its capability's name"})
"""
COUNTS = """
with posthaste.blocking.Agent(*sys.argv[1:]) as agent:
    for number in range(10**9):
        data = number.to_bytes(8, "big") + bytes(number % 3 * 2_000)
        assert agent.request("echo", data, conversation="one", timeout=60).data == data
        say("done")
"""


def ask(host, *words, **options):
    """Returns the status of posthaste-agent, and all that it has printed."""
    done = host.python(*AGENT, *words, "request", "echo", "top secret", **options)
    return done.returncode, done.stdout + done.stderr


class Relay:
    """Passes connections to a port, and keeps their bytes. `tunnels`: as an HTTP proxy, which then
    keeps the heads too."""

    def __init__(self, host, port, tunnels=False):
        self.host, self.to, self.tunnels = host, port, tunnels
        self.seen, self.heads, self.cuts = b"", [], 0
        self.listener = host.space.socket(socket.AF_INET, socket.SOCK_STREAM)
        self.listener.bind(("127.0.0.1", 0))
        self.listener.listen()
        self.port = self.listener.getsockname()[1]
        host.lab.closing.append(self)
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.carry, args=self.listener.accept()[:1],
                                 daemon=True).start()

    def carry(self, near):
        cuts = self.cuts
        with contextlib.suppress(OSError, ValueError), near, self.host.connect(self.to) as far:
            if self.tunnels:
                self.heads.append(near.recv(4_096).decode())
                near.sendall(b"HTTP/1.0 407 Who Are You\r\n\r\n" if "Basic" not in self.heads[-1]
                             else b"HTTP/1.0 200 Connection established\r\n\r\n")
            while data := (ready := select.select([near, far], [], [])[0][0]).recv(65_536):
                self.seen += data
                if cuts == self.cuts:
                    (far if ready is near else near).sendall(data)


@pytest.mark.parametrize("router, udp", [("127.0.0.1", None), (OTHER_HOST, "127.0.0.1")])
def test_all_kinds_of_calls_pass(host, router, udp):
    gate = host.gate("--router", router)
    done = host.python("-c", ALL_CALLS, gate.url, udp or gate.url)
    assert done.returncode == 0, done.stderr
    assert gate.metric("refused_total") == 0 and host.router.agents() == {}


@pytest.mark.slow
def test_all_kinds_of_calls_pass_with_jumbo_datagrams(lab):
    host = GateHost(lab, mtu=9_000)
    gate = host.gate()
    done = host.python("-c", ALL_CALLS.replace("3_000,", "3_000, *[65_536] * 5,"), gate.url,
                       "127.0.0.1")
    assert done.returncode == 0, done.stderr
    assert gate.metric("refused_total") == host.router.drops("too_large") == 0


def test_the_way_to_the_gate_shows_neither_payload_nor_name(host):
    for gate in (host.gate(), host.gate(certificate=None)):
        relay = Relay(host, gate.port)
        url = gate.url.replace(str(gate.port), str(relay.port))
        provider = host.provider(url)
        assert ask(host, "--router", url) == (0, "top secret")
        assert host.python("-c", NAMES_IT, url).returncode == 0
        assert (b"top secret" in relay.seen, b"echo" in relay.seen) == (url[2] == ":",) * 2
        assert provider.stop() == 0


def test_tokens_tags_rules_and_policies_hold(lab):
    secrets = {name: lab.folder / name for name in ("shop", "bank")}
    for file in secrets.values():
        file.write_text(os.urandom(20).hex())
        file.chmod(0o600)
    host = GateHost(lab, [("tenant shop", {"secret_file": secrets["shop"]}),
                          ("tenant bank", {"secret_file": secrets["bank"], "accept_from": "bank"}),
                          ("policy words", {"expression": "password", "action": "drop"})],
                    identity="token", source_check="tag")
    gate = "--router", host.gate().url
    bank = *gate, "--secret-file", secrets["bank"]
    host.start_python("from posthaste.command import main; main()", *bank, "serve", "echo", "cat")
    wait_until(host.router.agents)
    await_offers(host.router)
    assert ask(host, *bank) == (0, "top secret")
    assert "unauthorised" in ask(host, *gate)[1]
    assert "forbidden" in ask(host, *gate, "--secret-file", secrets["shop"])[1]
    assert "unauthorised" in host.python(*AGENT, *bank, "request", "echo", "a password").stderr


def expired(authority):
    made = authority.issue("expired")
    valid = x509.load_pem_x509_certificate(made.file.read_bytes())
    builder = x509.CertificateBuilder(
        valid.issuer, valid.subject, valid.public_key(), 1, datetime.datetime(2020, 1, 1),
        datetime.datetime(2021, 1, 1), [*valid.extensions])
    key = serialization.load_pem_private_key(authority.key.read_bytes(), None)
    signed = builder.sign(key, hashes.SHA256())
    made.file.write_bytes(signed.public_bytes(serialization.Encoding.PEM))
    return made


def test_a_wrong_certificate_is_refused_with_the_cause(host, lab):
    host.provider("127.0.0.1")  # no client falls back to it
    elsewhere = host.authority.issue("elsewhere", "router.example")
    for certificate, name, cause in [
            (Authority(lab.folder, "other").issue("foreign"), "localhost", "unable to get local"),
            (elsewhere, "localhost", "hostname mismatch"),
            (elsewhere, "127.0.0.1", "IP address mismatch"),
            (expired(host.authority), "localhost", "certificate has expired")]:
        gate = host.gate(certificate=certificate)
        url = f"wss://{name}:{gate.port}"
        text = f"{url}: its certificate was rejected: {cause}"
        status, output = ask(host, "--router", url)
        assert status == 1 and output.startswith(f"posthaste-agent: {text}")
        link = Link(lab, "--router", url, "connect", "echo", "--trust-anyone", space=host.space,
                    env=host.environment())
        assert link.wait() == 1 and link.lines(text)
        assert gate.metric("opened_total") == 0
    gate.await_line("has expired, so clients refuse it")


def test_each_wrong_address_or_file_is_named(host, lab):
    tls, plain = host.gate(), host.gate(certificate=None)
    asking = host.gate("--client-ca", host.authority.file)
    cases = {f"wss://127.0.0.1:{plain.port}": "the peer does not use TLS",
             f"{tls.url}#ca={lab.folder}/missing": "missing: No such file",
             f"{tls.url}#ca={host.certificate.key}": "cannot read the CA certificates in",
             f"{tls.url}#cert={host.authority.file}&key={host.certificate.key}": "cannot use",
             f"{tls.url}#insecure": "the options after # are",
             f"{plain.url}#ca=x": "ws:// has no TLS",
             f"ws://127.0.0.1:{plain.http_port}": "404 Not Found",
             f"ws://127.0.0.1:{tls.port}": "400 This Port Needs wss://",
             asking.url: "certificate required",
             "tls://localhost": "wss://HOST:PORT for a gate",
             "wss://user@localhost": "invalid address",
             "wss://localhost:65536": "invalid address",
             "wss://": "invalid address"}
    done = host.python("-c", "import posthaste.blocking, sys\n"
                       "for url in sys.argv[1:]:\n"
                       "    try: posthaste.blocking.Agent(url).open(60)\n"
                       "    except posthaste.GateRefused as error: print(error)", *cases)
    for text, line in zip(cases.values(), done.stdout.splitlines(), strict=True):
        assert text in line


def test_c_and_the_link_take_files_with_any_name(host, lab):
    folder = lab.folder / "a, b & c #%20"
    folder.mkdir()
    clients = Authority(folder)
    gate = host.gate("--client-ca", clients.file)
    own = clients.issue("client")
    words = ("--router", gate.url, "--ca-file", host.authority.file, "--cert-file", own.file,
             "--cert-key-file", own.key)
    environment = host.environment(SSL_CERT_FILE="/dev/null")
    host.provider("127.0.0.1")
    assert ask(host, *words, SSL_CERT_FILE="/dev/null") == (0, "top secret")

    Link(lab, *words, "expose", "copy", "--allow-anyone", "--", "cat", space=host.space,
         env=environment).offering()
    await_offers(host.router)
    data = os.urandom(3_000_000)
    caller = Link(lab, *words, "connect", "copy", "--trust-anyone", space=host.space,
                  env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert caller.process.communicate(data, HANG_SECONDS)[0] == data


def test_the_examples_in_c_need_only_another_address(host, lab):
    gate = host.gate()
    greeter, hello = (compile_c(lab.folder / name, CLIENT / f"examples/{name}.c",
                                *linked_with(lab.build / "tools/client/c"))
                      for name in ("greeter", "hello"))
    Link(lab, gate.url, binary=greeter, space=host.space, env=host.environment())
    wait_until(host.router.agents)
    await_offers(host.router)
    for routers in (gate.url, f"{gate.url},127.0.0.1", f"wss://127.0.0.1:1,127.0.0.1,{gate.url}"):
        assert host.space.run(hello, routers, env=host.environment()).stdout == "hello\n"


def test_the_variables_for_proxies_are_obeyed(host):
    gate = host.gate(certificate=host.authority.issue("named", "router.example", "127.0.0.1"))
    proxy = Relay(host, gate.port, tunnels=True)
    host.provider("127.0.0.1")
    address = f"127.0.0.1:{proxy.port}"
    login = f"http://ada:p%40ss@{address}/"
    assert ask(host, "--router", "wss://router.example", HTTPS_PROXY=login,
               NO_PROXY="outer.example, router.example:1") == (0, "top secret")
    assert proxy.heads == ["CONNECT router.example:443 HTTP/1.1\r\nHost: router.example:443\r\n"
                           f"Proxy-Authorization: Basic {base64.b64encode(b'ada:p@ss').decode()}"
                           "\r\n\r\n"]
    assert b"top secret" not in proxy.seen
    assert "the proxy answers 407" in ask(host, "--router", gate.url, https_proxy=address)[1]
    assert "must begin with http://" in ask(host, "--router", gate.url,
                                            HTTPS_PROXY=f"socks5://{address}")[1]
    for exempt in ("*", "a.example,127.0.0.0/8", f"127.0.0.1:{gate.port}"):
        assert ask(host, "--router", gate.url, HTTPS_PROXY=login, NO_PROXY=exempt)[0] == 0
    assert "mismatch" in ask(host, "--router", f"wss://localhost:{gate.port}", HTTPS_PROXY=login,
                             no_proxy=".LOCALHOST")[1]
    assert len(proxy.heads) == 2


@pytest.fixture(name="hidden")
def command_prefix_that_hides_libwslay():
    file = next(line.split()[-1] for line in run("/sbin/ldconfig", "-p").stdout.splitlines()
                if "libwslay.so.1 " in line)
    return "unshare", "--mount", "sh", "-ec", f'mount --bind /dev/null {file}; exec "$@"', "sh"


def test_without_the_library_udp_works_and_the_error_names_the_package(host, hidden):
    gate = host.gate()
    host.provider("127.0.0.1")
    assert ask(host, "--router", "127.0.0.1", prefix=hidden) == (0, "top secret")
    status, output = ask(host, "--router", gate.url, prefix=hidden)
    assert status == 1 and "install the package libwslay1" in output
    status, output = ask(host, "--router", gate.url, "--router", "127.0.0.1", prefix=hidden)
    assert status == 0 and "install the package libwslay1" in output


def test_a_wheel_reaches_a_gate_without_the_library(host, lab, hidden):
    gate = host.gate()
    host.provider("127.0.0.1")
    wheel = lab.folder / host.python(CLIENT / "wheel_builder.py", lab.folder).stdout.strip()
    site = lab.folder / "site"
    run(sys.executable, "-m", "pip", "install", "--no-index", "--no-compile", "--target", site,
        wheel)
    for path in site, wheel:  # installed, and imported from the zip file
        assert ask(host, "--router", gate.url, prefix=hidden, PYTHONPATH=path,
                   POSTHASTE_LIBRARY="") == (0, "top secret")
    assert "Tatsuhiro Tsujikawa" in next(site.glob("*.dist-info/LICENSE.wslay")).read_text()
    maps = host.python("-c", "import posthaste; posthaste.native.functions(); "
                       "print(open('/proc/self/maps').read())", PYTHONPATH=site).stdout
    assert "libwslay" in maps and f"{site}/posthaste/libwslay" not in maps  # the system's is first
    (site / "posthaste/libwslay.so.1").write_text("damaged")
    assert ask(host, "--router", "127.0.0.1", prefix=hidden, PYTHONPATH=site) == (0, "top secret")


def test_a_wheel_that_is_built_without_the_library_names_the_package(host, lab, hidden):
    built = host.python(CLIENT / "wheel_builder.py", lab.folder, prefix=hidden)
    assert built.returncode == 0 and "install the package libwslay1" in built.stderr
    status, output = ask(host, "--router", host.gate().url, prefix=hidden,
                         PYTHONPATH=lab.folder / built.stdout.strip())
    assert status == 1 and "install the package libwslay1" in output


def goes_on(caller):
    caller.await_line("done", len(caller.lines("done")) + 20)


def assert_once_and_in_order(provider):
    got = [int(line[4:], 16) for line in provider.lines("^got ")]
    assert got == [*range(len(got))]


@pytest.mark.timed
@pytest.mark.parametrize("behind", [
    "caller", "provider", pytest.param("caller and provider", marks=pytest.mark.smoke)])
def test_the_contract_holds_across_restarts_of_gate_and_router(host, behind):
    gate = host.gate()
    provider = host.provider(gate.url if "provider" in behind else "127.0.0.1")
    caller = host.start_python(COUNTS, gate.url if "caller" in behind else "127.0.0.1")
    goes_on(caller)
    gate.kill()
    wait_until(lambda: "Connection refused" in provider.text() + caller.text())
    gate = host.gate("--drain-timeout", 0.1, port=gate.port)
    goes_on(caller)
    host.router.kill()
    host.router.start()
    goes_on(caller)
    assert gate.stop() == 0
    host.gate(port=gate.port)
    goes_on(caller)
    assert_once_and_in_order(provider)


@pytest.mark.timed
def test_a_conversation_waits_for_a_provider_whose_connection_is_closed(host):
    gate = host.gate()
    provider = host.provider(gate.url)
    caller = host.start_python(COUNTS, "127.0.0.1")
    goes_on(caller)
    other = host.provider("127.0.0.1")
    gate.kill()
    host.router.await_logged("its connection to the gate is closed")
    await_offers(host.router)
    assert ask(host, "--router", "127.0.0.1") == (0, "top secret")
    host.gate(port=gate.port)
    goes_on(caller)
    assert_once_and_in_order(provider)
    assert other.lines("^got ") == [f"got {b'top secr'.hex()}"]


@pytest.mark.timed
def test_an_agent_moves_through_a_mixed_list_and_returns(host):
    first, second = host.gate(), host.gate()
    provider = host.provider(first.url, second.url, "127.0.0.1")
    caller = host.start_python(COUNTS, "127.0.0.1")

    def address():
        goes_on(caller)
        return host.router.agents()[provider.id]["address"]
    assert address() != "127.0.0.1" and second.metric("opened_total") == 0
    first.kill()
    second.await_line(provider.id)
    second.kill()
    wait_until(lambda: address() == "127.0.0.1")
    host.gate(port=first.port).await_line(provider.id)
    assert address() != "127.0.0.1"
    assert_once_and_in_order(provider)


@pytest.mark.timed
def test_a_connection_that_falls_silent_is_replaced(host):
    gate = host.gate()
    relay = Relay(host, gate.port)
    provider = host.provider(f"wss://localhost:{relay.port}")
    caller = host.start_python(COUNTS, "127.0.0.1")
    goes_on(caller)
    relay.cuts += 1
    gate.await_line(provider.id, 2)
    goes_on(caller)
    assert_once_and_in_order(provider)


@pytest.mark.slow
def test_the_thread_of_the_library_connects_again_for_a_busy_program(host, check_time):
    gate = host.gate()
    host.start_python("with posthaste.blocking.Agent(sys.argv[1]): os.read(os.pipe()[0], 1)",
                      gate.url)
    for _ in range(5):
        gate.await_line("^agent ")
        gate.kill()
        gate = host.gate(port=gate.port)
        begun = clock.now()
        gate.await_line("^agent ")
        check_time(clock.now() - begun, 1, "the new connection")


def test_a_second_process_with_the_key_takes_over(host, lab):
    gate = host.gate()
    text = ("agent = posthaste.Agent(sys.argv[1], key_file=sys.argv[2], "
            "on_state=lambda state, _: say(state))\nasyncio.run(agent.run())")
    older = host.start_python(text, gate.url, lab.folder / "agent.pem")
    older.await_line("registered")
    newer = host.start_python(text, gate.url, lab.folder / "agent.pem")
    older.await_line("taken")
    assert newer.lines()[-1] == "registered" and gate.metric("agents") == 1


def test_a_child_neither_keeps_nor_disturbs_the_connection(host):
    gate = host.gate()
    host.provider("127.0.0.1")
    parent = host.start_python("""
agent = posthaste.blocking.Agent(sys.argv[1])
agent.open(60)
if os.fork() == 0:
    agent.close()
    say("child")
    os.read(os.pipe()[0], 1)
say(agent.request("echo", b"parent").data.decode())
agent.receive()""", gate.url)
    parent.await_line("child")
    parent.await_line("parent")
    parent.kill()
    try:
        wait_until(lambda: gate.metric("connections") == 0)
    finally:
        os.killpg(parent.process.pid, 9)
    assert gate.metric("opened_total") == 1
