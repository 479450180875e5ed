# SPDX-License-Identifier: BSD-3-Clause
"""The unmodified files of configs/web, started with the manual's commands and used in Chromium."""
import re
import shutil
import types

import pytest

from client.javascript import build as builder
from e2e.javascript.javascript_lab import get_or_skip
from lab.browser import page_of
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.page import MANUAL, code_blocks
from testkit.terminal import Terminal

pytestmark = pytest.mark.slow

SITE = "https://localhost:8443"
OFFERS = """
const [names, done] = arguments;
import("/browser.js").then(async ({ Agent }) => {
  const { secret } = await (await fetch("/session")).json();
  const agent = await Agent.open(`wss://${location.host}/posthaste`, { secret });
  const results = [];
  for (const name of names) {
    results.push(await agent.serve(name, () => "stolen").then(() => "served", (e) => e.name));
  }
  for (let i = 0; i < 20; i++) {
    for await (const part of agent.stream("app/words", "mine")) results.push(part.text());
  }
  await agent.close();
  return results;
}).catch(String).then(done);
"""


def start_example(lab):
    server = Terminal(lab, "server").install()
    server.run("mkdir srv node_modules && mount --bind srv /srv && "
               f"ln -s '{get_or_skip(builder.package)}' node_modules/posthaste")
    # A user namespace has no other user for nginx's workers.
    server.run("/usr/sbin/nginx() { command /usr/sbin/nginx "
               "-g 'user root; master_process off;' \"$@\"; }")
    block, = code_blocks(MANUAL / "gate.md", "browsers")
    *before, gate, backend, nginx = block.splitlines()
    server.type("\n".join(before))
    for command, ready in (gate, " answers"), (backend, "registered"), (nginx, "getrlimit"):
        server.run(command, ready=ready)
    return server


def upgrade_status(server, cookie, origin=SITE):
    """426 comes from the gate, which curl reaches only with a login."""
    headers = f"-H 'Cookie: __Host-session={cookie}' -H 'Origin: {origin}'"
    if origin != SITE:
        headers += (" -H 'Upgrade: websocket' -H 'Sec-WebSocket-Version: 13'"
                    f" -H 'Sec-WebSocket-Key: {'A' * 22}=='")
    output = server.run(f"curl -s -m {HANG_SECONDS} --cacert site.pem -o /dev/null {headers} "
                        f"-w '<%{{http_code}}>' {SITE}/posthaste")
    return int(re.search(r"<(\d+)>", output)[1])


def test_only_a_logged_in_visitor_streams_and_none_takes_requests(lab):
    if not shutil.which("chromedriver"):
        pytest.skip("chromium-driver is not installed")
    server = start_example(lab)
    password = (server.home / "srv/posthaste-web/login.secret").read_text().strip()
    with page_of(types.SimpleNamespace(namespace=server.space), SITE,
                 "ignore-certificate-errors") as page:
        page.set_script_timeout(HANG_SECONDS)

        def element(selector):
            return page.find_element("css selector", selector)

        def status():
            wait_until(lambda: element("p").text not in ("", "working"))
            return element("p").text
        assert status() == "logged out" and upgrade_status(server, "guessed") == 401
        for given, outcome in ("wrong", "login failed"), (password, "connected"):
            element("[name=password]").send_keys(given + "\n")
            assert status() == outcome
        cookie = page.get_cookie("__Host-session")["value"]
        assert upgrade_status(server, cookie) == 426
        assert upgrade_status(server, cookie, "https://other.example") == 403

        names = ["app/words", "app/*", "*", "another/name"]
        assert page.execute_async_script(OFFERS, names) == ["Refused"] * 4 + ["mine"] * 20
        element("[name=send]").click()
        assert status() == "complete" and element("output").text == "one word after the other"
        checked = server.run("posthastectl --json check", status=None)
        assert "cannot reach" not in checked and "gate_agents_unrestricted" not in checked

        element("[name=logout]").click()
        assert status() == "logged out" and upgrade_status(server, cookie) == 401
