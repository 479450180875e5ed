# SPDX-License-Identifier: BSD-3-Clause
"""One table of cases for the two implementations of dialling: C (through Python) and Node.js."""
import base64
import contextlib
import json
import subprocess
import sys

import pytest

from client.javascript import build as builder
from e2e.gate.test_gate_clients import Relay
from e2e.javascript.javascript_lab import TESTS, get_or_skip
from lab.gate import Authority
from lab.link import Link
from lab.namespaces import run
from lab.timing import HANG_SECONDS
from runner.environments.runner import ENTER
from testing import npm

PYTHON = """
import json, logging, os, posthaste.blocking, sys, traceback
logging.lastResort.emit = lambda record: shown.append(record.getMessage())
for line in sys.stdin:
    (address, variables, timeout, stays), shown = json.loads(line), []
    os.environ.update(variables)
    agent = posthaste.blocking.Agent(address, on_state=lambda *state: shown.append(state))
    try:
        agent.open(timeout)
    except (posthaste.PosthasteError, OSError):
        shown.append(traceback.format_exc())
    result = agent.state == "registered", repr([agent, shown])
    stays or agent.close()
    print(json.dumps(result), flush=True)
"""
# The names in a certificate, the hosts that it is valid for, and hosts that it is not valid for.
NAMES = [(["localhost"], ["localhost", "LOCALHOST", "localhost."], ["127.0.0.1", "[::1]", "test"]),
         (["127.0.0.1", "::1"], ["127.0.0.1", "[::1]"], ["localhost", "127.0.0.2"]),
         (["*.a.test", "w*.b.test"], ["x.a.test", "x.a.test."], ["x.y.a.test", "www.b.test"])]
# What follows the port, and the target of the HTTP request.
QUERIES = {"?scope=a,b": "/?scope=a,b", "/p?a=1,2,,3&b=%2C": "/p?a=1,2,,3&b=%2C",
           "?to=a@b,c@d": "/?to=a@b,c@d", "?a=b,https://c": "/?a=b,https://c",
           "?a=b,c,ws://127.0.0.1:1?d": "/?a=b,c", "?a=b,127.0.0.1": "/?a=b",
           "?a=b,localhost:1": "/?a=b", "?a=b [::1]": "/?a=b", "?a=b, localhost": "/?a=b",
           "/p,localhost": "/p"}
SECRET_ADDRESSES = [
    "wss://localhost:1?t=SECRET", "wss://localhost:1/p?t=a,SECRET", "wss://localhost:1?t=a SECRET",
    "wss://u:SECRET@localhost:1", "wss://SECRET@localhost:1", "wss://u:SECRET,SECRET@localhost:1",
    "wss://u:SECRET/SECRET@localhost:1", "wss://u:SECRET#SECRET@localhost:1", "wss://u:SECRET",
    "wss://localhost:99999?t=SECRET", "wss://[::1?t=SECRET", "wss://localhost:1&t=SECRET",
    "wss://localhost:1#t=SECRET", "https://u:SECRET@localhost:1?t=SECRET",
    "wss:/localhost:1?t=SECRET", "localhost:1?t=SECRET", "u:SECRET@localhost:1"]
SECRET_PROXIES = ["http://u:SECRET@127.0.0.1:1", "u:SECRET/%#@127.0.0.1:1", "http://u:SECRET",
                  "socks5://u:SECRET@127.0.0.1:1", "http://u:SECRET@127.0.0.1:99999"]


@contextlib.contextmanager
def dialling(host, command, environment):
    """Yields a function that opens an agent in that program. The function returns whether the
    agent registered, and all the text that the program got."""
    def dial(address, proxy="", exempt="", timeout=HANG_SECONDS, stays=False):
        case = address, {"HTTPS_PROXY": proxy, "NO_PROXY": exempt}, timeout, stays
        print(json.dumps(case), file=client.stdin, flush=True)
        return json.loads(client.stdout.readline())
    with subprocess.Popen(host.space.command(*command), env=environment, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        yield dial
        client.kill()


@pytest.fixture(name="dial", params=["c", "node"])
def dialling_client(request, host):
    command, environment = [sys.executable, "-c", PYTHON], host.environment()
    if request.param == "node":
        command = [get_or_skip(npm.node), TESTS.parent / "gate/dial.mjs"]
        environment = {name: environment[name] for name in ("PATH", "SSL_CERT_FILE")}
        environment["PACKAGE"] = str(get_or_skip(builder.package))
    with dialling(host, command, environment) as dial:
        yield dial


def test_the_name_in_the_url_is_verified_with_and_without_a_proxy(host, dial):
    for names, valid, invalid in NAMES:
        gate = host.gate(certificate=host.authority.issue("named", *names))
        relay = Relay(host, gate.port, tunnels=True)
        for name in valid + invalid:
            for exempt in ("", name + ".") if name in ("localhost", "127.0.0.1") else ("",):
                relay.heads.clear()
                is_open, text = dial(f"wss://{name}:{gate.port}", f"u:p@127.0.0.1:{relay.port}",
                                     exempt)
                assert is_open if name in valid else "GateRefused" in text, (name, exempt, text)
                assert bool(relay.heads) != bool(exempt)


def test_an_intermediate_ca_is_a_trust_anchor_for_its_own_certificates(host, lab, dial):
    issuer, sibling = (Authority(lab.folder, name, parent=host.authority) for name in "ab")
    chain = issuer.issue("chain")
    chain.file.write_text(chain.file.read_text() + issuer.file.read_text())
    url = host.gate(certificate=chain).url
    assert [dial(f"{url}#ca={each.file}")[0] for each in (issuer, host.authority, sibling)] == \
        [True, True, False]


def test_renewed_files_are_used_for_the_next_connection(host, lab, dial):
    def renew(port):
        issuer = Authority(lab.folder, "issuer")
        own = issuer.issue("client")
        gate = host.gate("--client-ca", issuer.file, certificate=issuer.issue(), port=port)
        return gate, f"{gate.url}#ca={issuer.file}&cert={own.file}&key={own.key}"
    gate, url = renew(0)
    assert dial(url, stays=True)[0]
    gate.kill()
    assert renew(gate.port)[0].await_line("^agent ")


def test_c_notices_a_rewritten_ca_file_if_the_file_system_clock_is_behind(host, lab):
    ca_file = lab.folder / "rewritten.pem"
    url = f"{host.gate().url}#ca={ca_file}"
    wrong, right = (authority.file.read_text().ljust(4096, "\n")
                    for authority in (Authority(lab.folder, "other"), host.authority))
    if host.authority.file.stat().st_ctime_ns % 10**9 == 0:
        pytest.skip("this file system stores times in whole seconds")
    shim = run("env", f"TMPDIR={lab.folder}", ENTER, "ahead", 3600, "printenv", "LD_PRELOAD").stdout
    environment = {**host.environment(), "LD_PRELOAD": shim.strip()}
    with dialling(host, [sys.executable, "-c", PYTHON], environment) as dial:
        ca_file.write_text(right)
        assert dial(url, stays=True)[0]  # the library caches the CAs while an agent is open
        for _ in range(3):  # so that two writes of equal size fall into one second
            ca_file.write_text(wrong)
            assert not dial(url, timeout=0.1)[0]
            ca_file.write_text(right)
            assert dial(url)[0]


def test_query_strings_and_logins_reach_the_server(host, dial):
    relay = Relay(host, host.gate(certificate=None).port)
    for ending, target in QUERIES.items():
        relay.seen = b""
        assert dial(f"ws://127.0.0.1:{relay.port}{ending}")[0]
        assert f"GET {target} HTTP".encode() in relay.seen
    assert dial(f"ws://ada:p%40s,s@127.0.0.1:{relay.port}")[0]
    assert b"\nAuthorization: Basic " + base64.b64encode(b"ada:p@s,s") in relay.seen


def test_no_error_or_callback_shows_a_credential(host, dial):
    url = host.gate().url
    cases = [(each, "") for each in (*SECRET_ADDRESSES, f"{url}#ca=missing?t=SECRET")]
    for address, proxy in cases + [(url, each) for each in SECRET_PROXIES]:
        is_open, text = dial(address, proxy, timeout=0.1)
        assert not is_open and "secret" not in text.lower(), (address, proxy)
    is_open, text = dial(f"wss://localhost:1/p?t=SECRET,{url}?t=SECRET")
    assert is_open and "SECRET" not in text


def test_no_command_prints_a_credential(host, lab):
    link = Link(lab, "--router", ", ".join(SECRET_ADDRESSES), "connect", "echo",
                "--trust-anyone", "--silence-timeout", 1, space=host.space, env=host.environment())
    assert link.wait() == 1 and "wss://localhost:1/p," in link.text()
    words = "id", "--ruoter", SECRET_ADDRESSES[0]
    misused = Link(lab, *words, space=host.space)
    assert misused.wait() == 2
    for text in link.text(), misused.text(), host.python("-m", "posthaste", *words).stderr:
        assert "wss://localhost:1" in text and "SECRET" not in text
