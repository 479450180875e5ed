# SPDX-License-Identifier: BSD-3-Clause
"""Which router an agent asks first, in Python and in Node.js, and names that resolve late."""
import collections
import json
import sys

import pytest

from client.javascript import build as builder
from e2e.javascript.javascript_lab import get_or_skip
from lab.laboratory import ROOT
from lab.timing import HANG_SECONDS
from testing import npm

pytestmark = pytest.mark.namespaces

ADDRESSES = ["127.0.1.1", "127.0.1.2", "127.0.1.3"]
# Silent sockets stand for the routers. Prints the address that each host asks first.
FIRST_ASKED = """
import asyncio, json, select, socket, subprocess, sys
import posthaste
count, given, node, package, late = json.loads(sys.argv[1])
routers = [socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM)
           for address in ("127.0.1.1", "127.0.1.2", "127.0.1.3", "::1")]
for router, address in zip(routers, ("127.0.1.1", "127.0.1.2", "127.0.1.3", "::1")):
    router.bind((address, 4747))

def first_asked():
    if late:
        assert not select.select(routers, [], [], 1.0)[0]
        with open("/etc/hosts", "a") as hosts:
            hosts.write(late)
    return select.select(routers, [], [], 60)[0][0].getsockname()[0]

async def in_python():
    agent = posthaste.Agent(given["routers"], spread=given["spread"])
    opening = asyncio.ensure_future(agent.open(60))
    first = await asyncio.to_thread(first_asked)
    opening.cancel()
    await asyncio.wait([opening])
    return first

def in_node():
    with subprocess.Popen([node, "--input-type=module", "-e", f'''
            const {{ Agent }} = await import({json.dumps(package + "/dist/node.js")});
            const {{ routers, spread }} = {json.dumps(given)};
            console.log("opening");
            await Agent.open(routers, {{ spread, timeout: 60_000 }});'''],
            stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        first = first_asked()
        process.kill()
    return first

for number in range(count):
    socket.sethostname(f"app-{number:03}")
    print(in_node() if node else asyncio.run(in_python()))
    while ready := select.select(routers, [], [], 0)[0]:
        ready[0].recv(2048)
"""
UNRESOLVED = """
import socket, sys, posthaste.blocking
try:
    posthaste.blocking.Agent(sys.argv[1]).open(float(sys.argv[2]))
except socket.gaierror as error:
    print(error.errno == socket.EAI_NONAME, error.strerror)
"""
ENTER = """mount --bind "$0/hosts" /etc/hosts
mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf
exec "$@"
"""


@pytest.fixture(name="run")
def run_with_a_hosts_file(lab):
    space = lab.namespace("host")
    (lab.folder / "nsswitch.conf").write_text("hosts: files\n")

    def run(*command, addresses=ADDRESSES):
        (lab.folder / "hosts").write_text("".join(f"{each} routers\n" for each in addresses))
        return space.run("env", "RESOLV_MULTI=on", f"PYTHONPATH={ROOT}/tools/client", "unshare",
                         "--uts", "--mount", "sh", "-ec", ENTER, lab.folder, *command,
                         timeout=5 * HANG_SECONDS).stdout
    return run


def first_asked(run, count, routers="routers", spread=False, in_node=False, late="", **options):
    node = [str(get_or_skip(each)) if in_node else "" for each in (npm.node, builder.package)]
    given = json.dumps([count, {"routers": routers, "spread": spread}, *node, late])
    return run(sys.executable, "-c", FIRST_ASKED, given, **options).split()


@pytest.mark.parametrize("routers, spread", [("routers", False), (",".join(ADDRESSES), True)])
@pytest.mark.sampled
def test_hosts_spread_evenly_and_their_agents_agree(run, routers, spread):
    chosen = first_asked(run, 300, routers, spread)
    assert max(collections.Counter(chosen).values()) <= 0.45 * 300
    reordered = ",".join(routers.split(",")[::-1])
    assert first_asked(run, 20, reordered, spread, addresses=ADDRESSES[::-1]) == chosen[:20]
    assert len(set(chosen[:6])) > 1
    assert first_asked(run, 6, routers, spread, in_node=True) == chosen[:6]


def test_a_list_and_the_preferred_ip_family_come_before_the_hash(run):
    assert set(first_asked(run, 10, " 127.0.1.2\r\n,\t127.0.1.1\n")) == {"127.0.1.2"}
    assert set(first_asked(run, 10, addresses=[*ADDRESSES, "::1"])) == {"::1"}
    assert first_asked(run, 1, "127.0.1.2\r\n", in_node=True) == ["127.0.1.2"]


@pytest.mark.parametrize("in_node", [False, True], ids=["Python", "Node.js"])
def test_opening_waits_for_a_name(run, in_node):
    assert first_asked(run, 1, in_node=in_node, late="127.0.1.3 routers\n", addresses=[]) == [
        "127.0.1.3"]


@pytest.mark.parametrize("name, seconds", [("elsewhere", 3), ("routers/", 10 * HANG_SECONDS)])
def test_the_error_names_the_host_and_a_malformed_one_is_not_awaited(run, name, seconds):
    assert run(sys.executable, "-c", UNRESOLVED, name, seconds).startswith(
        f"True cannot resolve the router {name}: ")
