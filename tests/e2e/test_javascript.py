# SPDX-License-Identifier: BSD-3-Clause
"""The package for JavaScript, in Node.js and in Chromium. javascript/ has its programs."""
import contextlib
import gzip
import json
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from c_programs import CLIENT, PatientBench, suite
from client.javascript import build as builder
from lab.browser import page_of
from lab.gate import Authority, Gate
from lab.namespaces import wait_until
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS, assert_in_time
from posthaste.version import VERSION
from testing import npm

TESTS = pathlib.Path(__file__).resolve().parent / "javascript"
SITE = "http://127.0.0.1:8000"


@pytest.fixture(name="node", scope="module")
def node_program():
    try:
        return npm.node(20)
    except npm.MissingProgram as missing:
        pytest.skip(str(missing))


@pytest.fixture(name="package", scope="module")
def built_package():
    try:
        return builder.package()
    except npm.MissingProgram as missing:
        pytest.skip(str(missing))


class Host:
    """A namespace with a router on its loopback."""

    def __init__(self, lab, node, package):
        self.lab, self.node, self.package = lab, node, package
        self.space = lab.namespace("host")
        self.space.ip("link", "set", "lo", "up")
        self.authority = Authority(lab.folder)
        self.certificate = self.authority.issue("gate", "localhost")
        self.router = None

    def start_router(self, *sections, **keys):
        port = socket_port("local", "edge", ["127.0.0.1", "::1"], **keys)
        self.router = self.lab.router("router", [port, *sections], self.space).start()

    def start_gate(self, *words):
        return Gate(self.lab, *words, certificate=self.certificate, port=4748, space=self.space)

    def address(self, way):
        return {"udp": "localhost", "ipv6": "[::1]:4747",
                "gate": f"wss://localhost:4748#ca={self.authority.file}"}[way]

    @contextlib.contextmanager
    def running(self, *command, way="udp"):
        environment = {"PATH": os.environ["PATH"], "PACKAGE": str(self.package),
                       "ROUTER": self.address(way)}
        with subprocess.Popen(self.space.command(*command), cwd=self.lab.folder, env=environment,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def passes(self, name, way="udp"):
        """The program must also end by itself, which shows that its agents leave nothing open."""
        with self.running(self.node, "--test-reporter=tap", TESTS / name, way=way) as process:
            try:
                output = process.communicate(timeout=3 * HANG_SECONDS)[0]
            except subprocess.TimeoutExpired as hang:
                pytest.fail(f"it hangs after this:\n{(hang.stdout or b'').decode()}")
        assert process.returncode == 0 and "\nok 1 " in output, output


@pytest.fixture(name="host")
def host_with_node(lab, node, package):
    return Host(lab, node, package)


@pytest.mark.parametrize("way", ["udp", "gate"])
def test_the_calls_of_an_agent(host, way):
    host.start_router()
    host.start_gate()
    host.passes("calls.mjs", way)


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


@pytest.mark.timed
@pytest.mark.parametrize("way", ["udp", "gate"])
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


def test_garbage_is_ignored(adapter):
    with contextlib.closing(PatientBench(adapter)) as bench:
        suite.garbage_is_ignored(bench)


@pytest.mark.timed
def test_the_package_keeps_to_the_protocol(adapter):
    results = suite.run(adapter)
    assert results
    assert not {name: reason for name, reason in results.items() if reason}


def test_a_browser_loads_at_most_150_kb(package):
    files = [(package / "dist" / name).read_bytes() for name in ("browser.js", "core.wasm")]
    assert sum(len(gzip.compress(file)) for file in files) <= 150_000


def test_the_manifests_have_the_version_of_the_project_and_no_registry():
    assert json.loads((builder.HERE / "package.json").read_text())["version"] == VERSION
    assert '"resolved"' not in (builder.HERE / "package-lock.json").read_text()


TYPED_PROGRAM = """
import { Agent, NoProvider, type Message } from "posthaste";
const agent = await Agent.open("localhost");
const answer: Message = await agent.request("text/words", "a b", { waitForProvider: true });
// @ts-expect-error
const wrong = () => agent.request("text/words", 5);
console.log(answer.text(), await agent.request("no/body").catch((e) => e instanceof NoProvider));
await agent.close();
"""


@pytest.mark.slow
def test_the_packed_file_installs_with_its_types_and_its_example(host, tmp_path):
    def run(*command, folder=tmp_path):
        done = subprocess.run(command, cwd=folder, text=True, capture_output=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
    run("npm", "pack", "--pack-destination", tmp_path, folder=builder.HERE)
    (tmp_path / "package.json").write_text('{"type": "module"}')
    run("npm", "install", "--prefer-offline", "--no-audit", "--ignore-scripts",
        tmp_path / f"posthaste-{VERSION}.tgz")
    (tmp_path / "main.ts").write_text(TYPED_PROGRAM)
    tsc = host.node, npm.packages(builder.HERE) / "typescript/bin/tsc", "--strict", "main.ts"
    run(*tsc, "--target", "es2022", "--module", "preserve", "--noEmit")  # as for a browser
    run(*tsc, "--target", "es2022", "--module", "nodenext")
    host.start_router()
    with host.running(host.node, tmp_path / "node_modules/posthaste/examples/words.mjs") as words:
        with host.running(host.node, tmp_path / "main.js") as main:
            assert main.communicate(timeout=HANG_SECONDS)[0] == "ab true\n"
        words.terminate()
        assert words.wait(HANG_SECONDS) == 0
    assert host.router.agents() == {}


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


@contextlib.contextmanager
def example_page(host):
    if not shutil.which("chromedriver"):
        pytest.skip("chromium-driver is not installed")
    shutil.copytree(host.package / "dist", host.lab.folder / "site/dist")
    shutil.copytree(builder.HERE / "examples", host.lab.folder / "site/examples")
    with host.running(sys.executable, "-um", "http.server", "-b", "127.0.0.1", "-d", "site") as web:
        assert "Serving" in web.stdout.readline()
        with page_of(host.router, f"{SITE}/examples/stream.html",
                     "ignore-certificate-errors") as page:
            page.set_script_timeout(HANG_SECONDS)
            yield page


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
