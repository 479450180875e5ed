# SPDX-License-Identifier: BSD-3-Clause
"""The package for JavaScript, in Node.js and in Chromium. javascript/ has its programs."""
import gzip
import json
import os
import shutil
import subprocess
import sys

import pytest

import suite
from client.javascript import build as builder
from e2e.javascript.javascript_lab import FILE_SERVER, SITE, TESTS, Host, get_or_skip
from fields import DEREGISTER, REGISTER
from lab.gate import Gate
from lab.keyed import write_secrets
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS, assert_in_time
from posthaste.version import VERSION
from testing import npm
from testkit.c_programs import CLIENT, RouterInOutage
from testkit.incomplete_router import IncompleteRouter
from testkit.page import code_blocks

GUIDE = builder.HERE / "README.md"
BASIC_RECEIVER = """
import sys
sys.path.insert(0, sys.argv[1])
import posthaste_client
with posthaste_client.Agent("127.0.0.1") as agent:
    agent.register()
    print(agent.id)
    while data := agent.receive().payload:
        print(data.decode())
"""
SENDER = """
const { Agent } = await import(process.env.PACKAGE + "/dist/node.js");
const agent = await Agent.open(process.env.ROUTER);
for (const text of "abc") await agent.send("RECEIVER", text);
await agent.flush();
await agent.send("RECEIVER", "");
await agent.close();
"""


@pytest.fixture(name="node", scope="module")
def node_program():
    return get_or_skip(npm.node)


@pytest.fixture(name="package", scope="module")
def built_package():
    return get_or_skip(builder.package)


@pytest.fixture(name="host")
def host_with_node(lab, node, package):
    return Host(lab, node, package)


@pytest.mark.parametrize("way", ["udp", "gate"])
def test_the_calls_of_an_agent(host, way):
    host.start_router()
    host.start_gate()
    host.passes("calls.mjs", way)


@pytest.mark.parametrize("way", ["udp", pytest.param("gate", marks=pytest.mark.slow)])
@pytest.mark.parametrize("program", ["closing.mjs", "subscribing.mjs"])
def test_accepted_messages_reach_their_handlers_and_subscribers(host, program, way):
    host.start_router()
    if way == "gate":
        host.start_gate()
    host.passes(program, way)


@pytest.mark.slow
def test_a_sent_message_arrives_once_or_is_reported(host):
    host.start_router(("agent 11111111-1111-4111-8111-111111111111",
                       {"port": "local", "address": "127.0.0.1", "udp_port": 5000}))
    host.passes("sending.mjs")


def test_a_basic_client_handles_a_sent_message_once(host):
    host.start_router()
    with host.running(sys.executable, "-uc", BASIC_RECEIVER, CLIENT) as receiver:
        program = SENDER.replace("RECEIVER", receiver.stdout.readline().strip())
        with host.running(host.node, "--input-type=module", "-e", program) as sender:
            assert sender.wait(HANG_SECONDS) == 0
        assert sorted(receiver.communicate(timeout=HANG_SECONDS)[0].split()) == [*"abc"]


@pytest.mark.slow
def test_a_request_runs_at_most_once_when_its_provider_crashes(host):
    host.start_router()
    host.passes("crashes.mjs")


@pytest.mark.slow
def test_a_request_runs_at_most_once_when_the_router_crashes(host):
    host.start_router()
    crashing = host.router.process
    with host.running(host.node, TESTS / "router_crash.mjs", str(crashing.pid)) as program:
        crashing.wait(HANG_SECONDS)
        host.router.start()
        output = program.communicate(timeout=3 * HANG_SECONDS)[0]
    assert program.returncode == 0, output


def test_a_publisher_learns_of_its_losses(host):
    def tenant(name, **keys):
        secret = write_secrets(host.lab.folder / f"{name}.secret", name * 10)
        return f"tenant {name}", {"secret_file": secret, **keys}
    host.start_router(tenant("billing"), tenant("audit", accept_from="billing"),
                      tenant("shop", capabilities="shared/*", exclusive=False),
                      ("capabilities", {"fan_out_max": 2}), identity="token")
    host.passes("publishing.mjs")


@pytest.mark.parametrize("kind", [REGISTER, DEREGISTER])
def test_a_subscriber_that_closes_in_an_outage(node, package, kind):
    with RouterInOutage(kind) as router:
        subprocess.run([node, TESTS / "outage.mjs"], check=True, timeout=HANG_SECONDS,
                       env={"PACKAGE": str(package), "ROUTER": f"127.0.0.1:{router.port}"})


def test_a_router_that_may_not_know_all_providers(node, package):
    with IncompleteRouter() as router:
        subprocess.run([node, TESTS / "incomplete.mjs"], check=True, timeout=HANG_SECONDS,
                       env={"PACKAGE": str(package), "ROUTER": f"127.0.0.1:{router.port}"})


def test_batching_survives_a_change_of_destination(host):
    host.start_router()
    host.passes("batching.mjs")


def test_the_examples_of_the_guide(host):
    host.start_router()
    Gate(host.lab, port=4748, space=host.space)
    (start,), (streaming,), (pubsub,), (tickets,) = (
        code_blocks(GUIDE, name) for name in ("quick-start", "streaming", "pubsub", "tickets"))
    (host.lab.folder / "node_modules").mkdir()
    (host.lab.folder / "node_modules/posthaste").symlink_to(host.package)
    (host.lab.folder / "guide.mjs").write_text(
        start.replace("await Promise.all", f"{streaming}{pubsub}await Promise.all")
        + "const fetch = async (path) => ({ text: () => (console.log(path), 'abc') });\n"
        + tickets.replace("wss://app.example", "ws://127.0.0.1:4748")
        + "console.log(agent.state);\nawait agent.close();\n")
    with host.running(host.node, "guide.mjs") as guide:
        printed = guide.communicate(timeout=HANG_SECONDS)[0]
    assert printed.splitlines() == [
        "hello Ada", "one", "two", "three", "prices/tea 4.20", "/ticket", "registered"]
    assert guide.returncode == 0


def test_errors_name_their_location_and_nested_calls_inherit_the_trace(host):
    host.start_router()
    host.passes("nested.mjs")


DELIVERED = [
    ["handler failure", "Failed", True],
    ["urgent handler failure", "Failed", True],
    ["queue timeout", "Failed", False],
    ["no provider", "NoProvider", False],
    ["timeout", "NoAnswer", None],
    ["part timeout", "NoAnswer", None],
    ["timeout after a part", "NoAnswer", True],
    ["part timeout after a part", "NoAnswer", True],
    ["closed while running", "Closed", None],
    ["closed before", "Closed", False]]


@pytest.mark.parametrize("language", ["javascript", "python"])
def test_both_bindings_report_the_same_errors(host, language, build):
    host.start_router()
    command = (host.node, TESTS / "delivered.mjs") if language == "javascript" else (
        "env", f"PYTHONPATH={CLIENT}", f"POSTHASTE_LIBRARY={build}/tools/client/c/libposthaste.so",
        sys.executable, TESTS / "delivered_in_python.py")
    with host.running(*command) as program:
        printed = program.communicate(timeout=HANG_SECONDS)[0]
    assert [*map(json.loads, printed.splitlines())] == DELIVERED


@pytest.mark.slow
@pytest.mark.timed
@pytest.mark.parametrize("way", ["udp", "gate"])
def test_slow_workers_share_and_hand_over_their_requests(host, way):
    host.start_router()
    host.start_gate()
    host.passes("pool.mjs", way)


def start_router_with_tenant(host):
    secret = host.lab.folder / "secret"
    secret.touch(0o600)
    secret.write_text("s" * 40)
    host.start_router(("tenant blue", {"secret_file": secret}), identity="token",
                      source_check="tag")
    return secret.read_text()


def test_keys_and_secrets_are_those_of_the_c_library(host):
    start_router_with_tenant(host)
    host.passes("identity.mjs", "ipv6")
    shown = subprocess.check_output([sys.executable, "-m", "posthaste", "--key-file",
                                     host.lab.folder / "agent.pem", "id"], cwd=CLIENT, text=True)
    assert (host.lab.folder / "id").read_text() in shown


def test_certificates_are_verified_and_proxies_are_obeyed(host):
    host.start_router()
    host.authority.issue("client")
    host.start_gate("--client-ca", host.authority.file)
    host.passes("tls.mjs")


@pytest.mark.slow
def test_a_function_supplies_the_ticket_of_each_connection(host):
    host.start_router()
    Gate(host.lab, port=4748, space=host.space)
    host.passes("tickets.mjs")


@pytest.mark.timed
@pytest.mark.parametrize("way", ["udp", pytest.param("gate", marks=pytest.mark.smoke)])
def test_requests_outlive_a_killed_gate_and_router(host, way):
    def longest_wait():
        print("longest", file=agents.stdin, flush=True)
        return float(agents.stdout.readline().split()[1]) / 1000
    host.start_router()
    gate = host.start_gate()
    with host.running(host.node, TESTS / "steady.mjs", way=way) as agents:
        longest_wait()
        gate.kill()
        host.start_gate()
        without_gate = longest_wait()
        host.router.kill()
        host.router.start()
        without_router = longest_wait()
        agents.communicate(timeout=HANG_SECONDS)
    assert agents.returncode == 0
    print(f"longest waits: {without_gate:.2f} s, {without_router:.2f} s")
    assert_in_time(max(without_gate, without_router), 5, "the longest wait")


@pytest.fixture(name="adapter")
def command_of_the_adapter(node, package):
    return [str(node), str(CLIENT / "conformance/adapter.mjs"), str(package)]


def test_garbage_is_ignored(adapter, monkeypatch):
    monkeypatch.setattr("stage.PATIENCE", HANG_SECONDS)
    assert [*suite.run(adapter, only="garbage_is_ignored").values()] == [""]


@pytest.mark.timed
@pytest.mark.smoke
def test_the_package_keeps_to_the_protocol(adapter):
    results = suite.run(adapter)
    assert results
    assert not {name: reason for name, reason in results.items() if reason}


def test_the_browser_bundle_stays_within_its_size_budget(package):
    assert len(gzip.compress((package / "dist/browser.js").read_bytes())) <= 153_000


def test_the_manifests_have_the_version_of_the_project_and_no_registry():
    assert json.loads((builder.HERE / "package.json").read_text())["version"] == VERSION
    for project in builder.HERE, npm.JAVASCRIPT_HOSTS:
        assert '"resolved"' not in (project / "package-lock.json").read_text()


# The page serves a name, and asks Python. It returns what it has got.
IN_THE_PAGE = """
const [secret, done] = arguments;
import("/dist/browser.js").then(async ({ Agent }) => {
  const udp = await Agent.open("localhost").catch(String);
  const foreign = Agent.open("ws://127.0.0.1:4749", { timeout: 2000 }).catch(String);
  const agent = await Agent.open("wss://localhost:4748", { secret });
  await agent.serve("page/upper", (message) => message.text().toUpperCase());
  const long = await agent.request("python/echo", "x".repeat(2 ** 20), { waitForProvider: true });
  const error = await agent.request("no/body").catch(String);
  return [udp, await foreign, long.text() === "x".repeat(2 ** 20), error];
}).catch(String).then(done);
"""


def example_page(host):
    shutil.copytree(host.package / "dist", host.lab.folder / "site/dist")
    shutil.copytree(builder.HERE / "examples", host.lab.folder / "site/examples")
    return host.page("examples/stream.html", *FILE_SERVER, "site")


@pytest.mark.slow
def test_the_example_page_streams_an_answer(host):
    host.start_router()
    Gate(host.lab, "--origin", SITE, port=4748, space=host.space)
    shutil.copy(builder.HERE / "examples/words.mjs", host.package)  # it imports the package there
    with host.running(host.node, host.package / "words.mjs") as words, example_page(host) as page:
        assert words.stdout.readline() == "serving text/words\n"
        page.find_element("css selector", "button").click()
        status = page.find_element("css selector", "p")
        wait_until(lambda: status.text not in ("", "asking"), what="the page's answer")
        assert status.text == "complete"
        assert [item.text for item in page.find_elements("css selector", "li")] == \
            "one word after the other".split()


@pytest.mark.slow
def test_a_page_and_python_call_each_other_with_tokens_and_tags_also_after_a_restart(host):
    secret = start_router_with_tenant(host)
    gate = host.start_gate("--origin", SITE)
    Gate(host.lab, port=4749, space=host.space)  # it refuses the page's origin
    python = ("env", f"PYTHONPATH={CLIENT}", f"POSTHASTE_LIBRARY={os.environ['POSTHASTE_LIBRARY']}",
              sys.executable, "-m", "posthaste", "--router", "127.0.0.1", "--secret-file", "secret")
    with host.running(*python, "serve", "python/echo", "--", "cat"), example_page(host) as page:
        udp, foreign, is_equal, error = page.execute_async_script(IN_THE_PAGE, secret)
        assert "browsers have no UDP" in udp and is_equal is True and error.startswith("NoProvider")
        assert foreign.startswith("NoAnswer: not registered in time: ws://127.0.0.1:4749: ")
        gate.kill()
        gate = host.start_gate("--origin", SITE)
        wait_until(lambda: any(each["agents"] for each in gate.connections()), what="the page")
        with host.running(*python, "request", "page/upper") as caller:
            assert caller.communicate("hello", timeout=HANG_SECONDS)[0] == "HELLO"
