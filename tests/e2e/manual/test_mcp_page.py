# SPDX-License-Identifier: BSD-3-Clause
"""The commands and entries of mcp.md, as they stand. tests/appliance runs its service."""
from __future__ import annotations

import json
import re
import shutil

import pytest

from lab.laboratory import ROOT, Laboratory
from lab.link import ID, link_program
from lab.namespaces import link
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

    def use(self, way: dict[str, object]) -> object:
        """The outcome of a session of the official SDK's client."""
        return json.loads(self.space.run(self.node, self.sdk / "mcp_clients.mjs",
                                         json.dumps({"ways": [way]}), cwd="/", timeout=200).stdout)

    def use_entry(self, entry: str) -> object:
        """Puts in the paths of this machine, as the page asks."""
        entry = entry.replace("/path/to", str(self.home))
        entry = entry.replace("/usr/bin/posthaste-link", str(link_program(self.lab.build)))
        server, = json.loads(entry)["mcpServers"].values()
        return self.use({"command": [server["command"], *server["args"]]})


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
    make_key, serve, trust, entry = code_blocks(PAGE, "two-machines")
    server, client = McpTerminal(lab, "server"), McpTerminal(lab, "client")
    link(server.space, "eth0", client.space, "eth0")
    server.space.address("eth0", "192.0.2.1/24")
    client.space.address("eth0", "192.0.2.2/24")
    server.type(code_blocks(PAGE, "a-first-call")[0])
    client_id, = re.findall(ID, client.type(make_key))
    server_id = re.findall(ID, server.type(serve.replace("CLIENT-ID", client_id)))[0]
    client.type(trust.replace("SERVER-ID", server_id))
    assert client.use_entry(entry) == ["ok"]
    assert client.use_entry(entry.replace("client.pem", "stranger.pem")) != ["ok"]
    assert server.run('"${confined[@]}" ls').startswith("node_modules\n[status"), "no key"

    serve, connect = code_blocks(PAGE, "http-servers")
    web_id, = re.findall(rf"offering \S+ as ({ID})", server.type(serve))
    client.type(connect.replace("WEB-ID", web_id))
    url, = re.findall(r"the URL `(.*?)`", PAGE.read_text())
    assert client.use({"url": url}) == ["ok"]
    assert client.use_entry(entry) == ["ok"], "both share the client's key"
