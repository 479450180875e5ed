# SPDX-License-Identifier: BSD-3-Clause
"""A plain gate behind nginx, with the file and commands of the manual."""
import json
import re

import pytest

from lab.gate import Authority
from lab.namespaces import link
from lab.timing import HANG_SECONDS
from testkit.page import MANUAL, code_blocks
from testkit.terminal import Terminal

pytestmark = pytest.mark.slow

# In place of Debian's nginx.conf. It has one process, which needs no other user.
NGINX = """\
daemon off;
master_process off;
pid nginx.pid;
error_log stderr notice;
events {}
http {
    access_log off;
    client_body_temp_path .;
    fastcgi_temp_path .;
    proxy_temp_path .;
    scgi_temp_path .;
    uwsgi_temp_path .;
    ssl_protocols TLSv1.2 TLSv1.3;
    include posthaste.conf;
}
"""


def test_agents_work_through_nginx_and_keep_their_address(lab):
    start_gate, site, show = code_blocks(MANUAL / "gate.md", "behind-nginx")
    server, laptop = Terminal(lab, "server").install(), Terminal(lab, "laptop").install()
    link(server.space, "eth0", laptop.space, "eth0")
    server.space.address("eth0", "192.0.2.1/24")
    laptop.space.address("eth0", "192.0.2.2/24")
    authority = Authority(server.home)
    authority.issue("gate", "router.example")
    (server.home / "nginx.conf").write_text(NGINX)
    (server.home / "posthaste.conf").write_text(site.replace("/etc/nginx/", ""))
    server.run("posthaste --listen 127.0.0.1:4747 --secret-file agents.secret &")
    server.run(start_gate.strip(), ready="listening on")
    server.run("/usr/sbin/nginx -e stderr -p $PWD -c nginx.conf &", ready="getrlimit")

    url, = re.findall(r"`(wss://router.*?)`", (MANUAL / "gate.md").read_text())
    agent = (f"posthaste-agent --router {url} --ca-file {authority.file} --timeout {HANG_SECONDS} "
             f"--secret-file {server.home}/agents.secret")
    laptop.run("echo 192.0.2.1 router.example >hosts && mount --bind hosts /etc/hosts")
    registered = laptop.run(f"{agent} serve text/upper -- tr a-z A-Z &")
    text = bytes(range(256)) * 4096
    (laptop.home / "request").write_bytes(text)
    laptop.run(f"{agent} request text/upper <request >answer")
    assert (laptop.home / "answer").read_bytes() == text.upper()

    server.run(f"{show.strip()} >connections")
    connections = json.loads((server.home / "connections").read_text())
    provider, = (each for each in connections if any(id in registered for id in each["agents"]))
    assert provider["client"].partition(":")[0] == "192.0.2.2"
