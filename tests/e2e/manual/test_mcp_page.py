# SPDX-License-Identifier: BSD-3-Clause
"""The commands and entries of mcp.md, as they stand. tests/appliance runs its service."""
from __future__ import annotations

import collections
import http.server
import json
import re
import shutil
import threading

import pytest

from lab.laboratory import ROOT, Laboratory
from lab.link import ID, link_program
from lab.link_site import Program
from lab.namespaces import link, wait_until
from lab.timing import HANG_SECONDS
from testing import npm
from testkit.page import MANUAL, code_blocks
from testkit.terminal import Terminal

PAGE = MANUAL / "mcp.md"


class McpTerminal(Terminal):
    """The page's section "Install" is done, and the npm packages are downloaded already."""

    def __init__(self, lab: Laboratory, name: str) -> None:
        try:
            self.node, packages = npm.node(), npm.packages()
        except npm.MissingProgram as missing:
            pytest.skip(str(missing))
        super().__init__(lab, name)
        self.sdk = shutil.copytree(npm.SDK, self.home / "sdk",
                                   ignore=shutil.ignore_patterns("node_modules"))
        (self.sdk / "node_modules").symlink_to(packages)
        self.run(f"PATH='{self.node.parent}':$PATH; npm() {{ ln -s '{packages}' node_modules; }}")
        self.type(*code_blocks(PAGE, "install"))

    def script(self, name: str, **settings: object) -> list[object]:
        return [self.node, self.sdk / f"{name}.mjs", json.dumps(settings)]

    def outcomes(self, name: str, **settings: object) -> object:
        return json.loads(
            self.space.run(*self.script(name, **settings), cwd="/", timeout=200).stdout)

    def use(self, way: dict[str, object]) -> object:
        """The outcome of a session of the official SDK's client."""
        return self.outcomes("mcp_clients", ways=[way])

    def use_entry(self, entry: str) -> object:
        """Puts in the paths of this machine, as the page asks."""
        entry = entry.replace("/path/to", str(self.home))
        entry = entry.replace("/usr/bin/posthaste-link", str(link_program(self.lab.build)))
        server, = json.loads(entry)["mcpServers"].values()
        return self.use({"command": [server["command"], *server["args"]]})


class Webhook(http.server.ThreadingHTTPServer):
    """Records the push notifications of A2A."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.server.events.append(
                json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    request_queue_size = 100

    def __init__(self, machine: Terminal, port: int) -> None:
        self.events: list[dict[str, object]] = []
        with machine.space.entered():
            super().__init__(("127.0.0.1", port), self.Handler)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


def two_machines(lab: Laboratory) -> tuple[McpTerminal, McpTerminal]:
    """The server and the client, after the commands of the section "Two machines"."""
    make_key, serve, trust, _ = code_blocks(PAGE, "two-machines")
    server, client = McpTerminal(lab, "server"), McpTerminal(lab, "client")
    link(server.space, "eth0", client.space, "eth0")
    server.space.address("eth0", "192.0.2.1/24")
    client.space.address("eth0", "192.0.2.2/24")
    server.type(code_blocks(PAGE, "a-first-call")[0])
    client_id, = re.findall(ID, client.type(make_key))
    server_id = re.findall(ID, server.type(serve.replace("CLIENT-ID", client_id)))[0]
    client.type(trust.replace("SERVER-ID", server_id))
    shutil.copy(server.home / "mcp/router.secret", client.home / "mcp")
    return server, client


def test_the_page_installs_the_tested_server() -> None:
    name, version = re.findall(r"npm install .* (\S+)@(\S+)", PAGE.read_text())[0]
    assert json.loads((npm.SDK / "package.json").read_text())["dependencies"][name] == version


def test_the_link_has_the_failure_lines_of_the_page() -> None:
    code = "".join(file.read_text() for file in (ROOT / "tools/link").rglob("*.cpp"))
    joined = re.sub(r'"\s+"', "", code)
    phrases = re.findall(r"^\| `(.*?)` \|", PAGE.read_text(), flags=re.M)
    assert phrases and [phrase for phrase in phrases if phrase not in joined] == []


@pytest.mark.slow
def test_a_first_call(lab: Laboratory) -> None:
    install, start, call, entry, stop = code_blocks(PAGE, "a-first-call")
    laptop = McpTerminal(lab, "laptop")
    laptop.type(install + start)
    assert "Echo: hello" in laptop.type(call)
    assert "mcp/everything" in laptop.run("posthastectl show capabilities")
    assert laptop.use_entry(entry) == ["ok"]
    laptop.type(stop + "wait")


@pytest.mark.slow
def test_two_machines_with_stdio_and_http(lab: Laboratory) -> None:
    server, client = two_machines(lab)
    entry = code_blocks(PAGE, "two-machines")[-1]
    assert client.use_entry(entry) == ["ok"]
    assert client.use_entry(entry.replace("client.pem", "stranger.pem")) != ["ok"]
    assert server.run('"${confined[@]}" ls').startswith("node_modules\n[status"), "no key"

    serve, connect = code_blocks(PAGE, "http-servers")
    web_id, = re.findall(rf"offering \S+ as ({ID})", server.type(serve))
    client.type(connect.replace("WEB-ID", web_id))
    url, = re.findall(r"the URL `(.*?)`", PAGE.read_text())
    assert client.use({"url": url}) == ["ok"]
    assert client.use_entry(entry) == ["ok"], "both share the client's key"


@pytest.mark.slow
def test_an_a2a_agent_is_called_at_the_url_of_its_card_and_calls_the_webhook(
        lab: Laboratory) -> None:
    fields, on_server, on_client = code_blocks(PAGE, "a2a")
    card, tasks = json.loads(f"{{{fields}}}"), 20
    webhook_url, = re.findall(r"webhook `(.*?)`", PAGE.read_text())
    server, client = two_machines(lab)
    Program(lab, server.space, *server.script("a2a_server", port=3003, card=card)).listening(3003)
    with Webhook(client, 3004) as webhook:
        server.type(on_server)
        client.type(on_client)
        assert client.outcomes("a2a_client", url="http://127.0.0.1:3003/", tasks=tasks,
                               webhook=webhook_url) == ["ok"] * tasks
        expected = {"task": tasks, "statusUpdate": 2 * tasks, "artifactUpdate": tasks}
        wait_until(lambda: len(webhook.events) >= sum(expected.values()), HANG_SECONDS,
                   lambda: f"all notifications: {webhook.events}")
    assert collections.Counter(kind for event in webhook.events for kind in event) == expected
    assert client.use_entry(code_blocks(PAGE, "two-machines")[-1]) == ["ok"], "the keys are shared"
